package remedies

import (
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// These sentences are part of the tables, and of the messages of the controllers and of the command "status". They have
// no punctuation at their end, so that a message can continue them.
const (
	// SnapshotPodNeedsLimitRange is the remedy for the most common refusal of a snapshot's Pod.
	SnapshotPodNeedsLimitRange = "The Pod has no CPU limit, so a ResourceQuota on limits.cpu needs a LimitRange " +
		"for containers with default.cpu"

	// OverruleAutoscaler follows the remedy that raises the memory or the size of an etcd that has an autoscaler.
	OverruleAutoscaler = "If the autoscaler owns that value and does not raise it, also set autoscaling.enabled: false"

	// RegainQuorum is the remedy for a lost quorum.
	RegainQuorum = "Bring back enough members for a quorum, and do not restart the remaining ones. " +
		"If the others are lost permanently, create an EtcdOpsRequest of type RecoverFromQuorumLoss"
	// RestoreOnlyMember replaces RegainQuorum for an etcd of one member, which has no other to recover from.
	RestoreOnlyMember = "Bring the only member back. If its volume is lost, restore the etcd, " +
		"which replaces the volume and loses the writes that are not backed up"
)

// These commands are part of the remedies for several reasons.
const (
	listBackups       = "cozy-etcd backups --etcd=ETCD"
	showStatus        = "cozy-etcd status --etcd=ETCD"
	backUpNow         = "cozy-etcd backup --wait --etcd=ETCD"
	checkInstallation = "cozy-etcd check"
)

// These remedies are shared by several reasons.
var (
	ChooseAnotherBackup = Remedy{
		Text:    "Choose another Backup",
		Command: listBackups,
		NoRetry: true,
	}
	DatabaseFull = Remedy{
		Text:        databaseFullText(observed.SpecOwner{}),
		OwnEtcdText: databaseFullText(anyOwnEtcd),
	}
	ReplaceCorruptMember = Remedy{
		Text: "A member has different data (alarm CORRUPT). Replace it with 'ops replace-member', " +
			"or restore a Backup from before the alarm if most members are corrupt. To find the member",
		Command: showStatus,
	}
	scaleUpCluster = Remedy{
		Text:        "The cluster is scaled to zero. Set the chart value replicas to 1 or more",
		OwnEtcdText: "The cluster is scaled to zero. " + ScaleUpOwnEtcd,
	}
	raiseMemory = Remedy{
		Text: "Raise resources.limits.memory in the controller's chart",
	}
	notAdmitted = Remedy{
		Text:    "Change the quota, LimitRange or policy that rejects new members",
		Command: "get resourcequota,limitrange",
	}
	noSuchEtcd = Remedy{
		Text:    "Use the name of an etcd in this namespace",
		Command: "get etcdclusters",
		NoRetry: true,
	}
	createClass = Remedy{
		Text:    "An administrator must create the BackupClass or its strategy, or you must use another class",
		Command: checkInstallation,
	}
	restoreAgain = Remedy{
		Text: "The etcd is without its data. Fix the cause, " +
			"and follow \"Restore again\" at " + manual.RestoreAgain,
	}
)

// LowerSize is the advice for an EtcdCluster whose size the volumes cannot get.
const LowerSize = "Only a StorageMigration request can lower the size: " + manual.SmallerSize
