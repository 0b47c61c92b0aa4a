package remedies

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
)

// Cluster has the remedies for the reasons that the operator reports on an EtcdCluster.
var Cluster = Table{
	etcdv1alpha2.ReasonQuorumLost: {
		Text: RegainQuorum + ". See \"Quorum lost\" at " + manual.QuorumLost,
	},
}

// Request has the remedies for the reasons of EtcdOpsRequests.
var Request = Table{
	backupsv1alpha1.ReasonRetrying: Job[backupsv1alpha1.ReasonRetrying],
	opsv1alpha1.ReasonDowntimeNotAllowed: {
		Text:    "Scale to three members, or accept that etcd is unavailable meanwhile",
		AddFlag: "--allow-downtime",
		NoRetry: true,
	},
	opsv1alpha1.ReasonMemberNotFound: {
		Text:    "Use the name of a current member",
		Command: showStatus,
		NoRetry: true,
	},
	opsv1alpha1.ReasonRevisionAhead: {
		Text:    "Give an earlier revision, or none for the current one",
		NoRetry: true,
	},
	opsv1alpha1.ReasonClusterNotFound: noSuchEtcd,
	opsv1alpha1.ReasonClusterParked:   scaleUpCluster,
	opsv1alpha1.ReasonOnlyMember: {
		Text:        "Set the chart value replicas to 3 first",
		OwnEtcdText: "Set " + ReplicasValue(anyOwnEtcd) + " to 3 first",
	},
	opsv1alpha1.ReasonStorageInMemory: {
		Text:    "Replace each member with 'ops replace-member'",
		Command: showStatus,
		NoRetry: true,
	},
	opsv1alpha1.ReasonDatabaseFull:  DatabaseFull,
	opsv1alpha1.ReasonMemberCorrupt: ReplaceCorruptMember,
	opsv1alpha1.ReasonNodeUnavailable: {
		Text: "Uncordon or add a node, or replace the member with 'ops replace-member'",
	},
	opsv1alpha1.ReasonMembersNotAdmitted: notAdmitted,
	opsv1alpha1.ReasonNotEnoughSpace: {
		Text:        "Raise the chart value size above what the message names",
		OwnEtcdText: "Raise spec.storage.size above what the message names" + byAdministrator,
	},
	opsv1alpha1.ReasonFollowsGit: {
		Text:    "Commit the change instead. If you have",
		Command: "cozy-etcd why etcd/ETCD",
		NoRetry: true,
	},
	opsv1alpha1.ReasonPodsEnded: {
		Text:    "Restart the members. No data is lost",
		Command: "cozy-etcd ops restart --etcd=ETCD",
	},
	opsv1alpha1.ReasonControllerLeaves: {
		Text: "Install the controller again. The request then continues",
	},
	opsv1alpha1.ReasonStopped: {
		Text:    "The request was stopped on purpose. Check the members",
		Command: showStatus,
	},
}

// GitOps has the remedies for the reasons of an Etcd in GitOps mode.
var GitOps = Table{
	gitopsv1alpha1.ReasonSpecRefused: {
		Text: "Commit a spec that corrects what the message names",
	},
	gitopsv1alpha1.ReasonVolumeShrinks: {
		Text: "Commit the size of the EtcdCluster, or lower that with a StorageMigration request",
	},
	gitopsv1alpha1.ReasonRequestFailed: {
		Text: "Commit another value, or delete the failed request to retry it",
	},
	gitopsv1alpha1.ReasonDataStoreInUse: {
		Text: "Delete or migrate the control planes that use the etcd",
	},
	gitopsv1alpha1.ReasonClusterDeleted: {
		Text:    "Recreate the Etcd to get an empty cluster, or restore its newest state. To get that command",
		Command: showStatus,
	},
	gitopsv1alpha1.ReasonBootstrapFailed: {
		Text: "Fix what kept the first member from starting, and then delete the EtcdCluster",
	},
}
