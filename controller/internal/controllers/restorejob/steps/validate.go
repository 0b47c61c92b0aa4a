package steps

import (
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// ValidateRules refuse a job before it has changed anything but its own status and finalizer, so there is nothing to
// undo. Rules about the cluster wait until the job is first in the queue, since the restore ahead of it may be
// replacing the cluster.
var ValidateRules = []Rule{
	lostCheckpointRule,
	{
		// These rules apply only without a checkpoint. If the job has the condition Deleted nevertheless, it began to
		// delete the cluster and then lost its checkpoint. This rule skips such a job, because "nothing was changed"
		// would be false.
		Name: "PhaseOverwritten",
		When: func(s state.Observed) bool { return s.PhaseOverwritten() && !s.Job.Deleted },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonAborted,
				"another client set status.phase to %s before the restore began: nothing was changed", s.Job.Phase)
		},
	},
	// A backup of the namespace may bring back an old RestoreJob without its status. That job must not run again.
	{
		Name: "RefuseCopy",
		When: func(s state.Observed) bool { return s.Job.CopyOf != "" },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonJobCopied,
				"this is a copy of a RestoreJob that has run already or was refused, with UID %s: "+
					"to restore again, create one without annotation %s",
				s.Job.CopyOf, backupsv1alpha1.AnnotationRunAs)
		},
	},
	{
		Name: "RefuseOptions",
		When: func(s state.Observed) bool { return s.Request.Options != nil },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(s.Request.Options.Reason, "%s", s.Request.Options.Message)
		},
	},
	{
		Name: "RefuseNoBackup",
		When: func(s state.Observed) bool { return s.Request.Backup == nil },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonBackupNotFound,
				"spec.backupRef.name: Backup %q is not in this namespace", s.Request.BackupName)
		},
	},
	{
		Name: "RefuseDeletingBackup",
		When: func(s state.Observed) bool { return s.Request.Backup.Deleting },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonBackupNotReady,
				"Backup %q is being deleted, or is marked for deletion. To restore a marked Backup, first pin it: "+
					"kubectl -n %s annotate --overwrite backups.backups.cozystack.io/%s %s=false",
				s.Request.BackupName, s.Lock.Namespace, s.Request.BackupName, backupsv1alpha1.AnnotationRemove)
		},
	},
	{
		Name: "RefuseUnreadyBackup",
		When: func(s state.Observed) bool { return !s.Request.Backup.Usable() },
		Then: refuseUnreadyBackup,
	},
	{
		Name: "RefuseTarget",
		When: func(s state.Observed) bool {
			return s.Request.Target != "" && s.Request.Target != s.Request.Backup.Application
		},
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonTargetUnsupported,
				"spec.targetApplicationRef is %s, but Backup %q is of %s: "+
					"only in-place restores are supported; leave the field out",
				s.Request.Target, s.Request.BackupName, s.Request.Backup.Application)
		},
	},
	{
		Name: "RefuseKind",
		When: func(s state.Observed) bool { return !s.Request.Backup.Etcd },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonApplicationUnsupported,
				"Backup %q is of %s: this controller restores only %s/%s",
				s.Request.BackupName, s.Request.Backup.Application,
				backupsv1alpha1.DefaultApplicationGroup, backupsv1alpha1.EtcdApplicationKind)
		},
	},
	{
		Name: "RefuseSource",
		When: func(s state.Observed) bool { return s.Request.Source != nil },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(s.Request.Source.Reason, "%s", s.Request.Source.Message)
		},
	},
	{
		Name: "RefuseNamespace",
		When: func(s state.Observed) bool { return s.Namespace.Terminating },
		Then: func(state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonAborted, "the namespace is being deleted")
		},
	},
	// A RestoreJob that is recreated from Git or the same manifest must not overwrite newer data.
	{
		Name: "RefuseRestored",
		When: func(s state.Observed) bool { return !s.Request.RestoredAt.IsZero() },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonAlreadyRestored,
				"a RestoreJob of this name restored Backup %q already, at %s, and later writes would be lost: "+
					"nothing was changed. To restore it again, create a RestoreJob with another name",
				s.Request.BackupName, text.Time(s.Request.RestoredAt))
		},
	},
	// Once the cluster is gone, the restore starts over and captures the spec from another source.
	{
		Name: "AwaitPreviousCluster",
		When: func(s state.Observed) bool { return lostCheckpointWhileDeleting(s) && !s.Expired() },
		Then: func(s state.Observed) Decision {
			return Decide.Wait(Recheck, backupsv1alpha1.ReasonWaitingForDeletion,
				"the restore's checkpoint was deleted: "+
					"waiting until the previous cluster is gone%s, then starting over",
				state.HeldBy(s.Cluster.Finalizers))
		},
	},
	{
		Name: "RefuseDeletingCluster",
		When: func(s state.Observed) bool { return !s.Queued() && clusterIsDeleting(s) },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonClusterDeleting,
				"the EtcdCluster is being deleted%s: wait until it is gone and create a new RestoreJob",
				state.HeldBy(s.Cluster.Finalizers))
		},
	},
	{
		Name: "RefuseDeletingRelease",
		When: func(s state.Observed) bool { return s.Release != nil && s.Release.Deleting },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonClusterDeleting, "HelmRelease %q is being deleted", s.Release.Name)
		},
	},
	{
		// This rule and the next apply only to Replace, because a live restore neither deletes the cluster nor suspends
		// its HelmRelease.
		Name: "RefuseForeignRelease",
		When: func(s state.Observed) bool { return !s.Request.Live && releaseIsForeign(s) },
		Then: refuseForeignRelease,
	},
	{
		Name: "RefuseUnsafeRelease",
		When: func(s state.Observed) bool { return !s.Request.Live && releaseIsUnsafe(s) },
		Then: refuseUnsafeRelease,
	},
	{
		Name: "RefuseNotRunning",
		When: func(s state.Observed) bool { return !s.Queued() && lacksClusterForLive(s) },
		Then: refuseNotRunning,
	},
	{
		Name: "RefuseNoSpec",
		When: func(s state.Observed) bool { return !s.Queued() && s.Request.SpecFrom == "" },
		Then: func(state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonSpecUnavailable,
				"there is no EtcdCluster, and its spec is not in a checkpoint of an earlier restore, "+
					"the Backup or the Helm release: install the application first, then restore")
		},
	},
	{
		Name: "RefuseZeroReplicas",
		When: func(s state.Observed) bool { return !s.Queued() && s.Request.Replicas == 0 },
		Then: refuseZeroReplicas,
	},
	{
		Name: "RefuseVersion",
		When: func(s state.Observed) bool { return !s.Queued() && versionUnsupported(s) },
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonVersionUnsupported,
				"spec.version is %s, but this version of cozy-etcd can restore only etcd %s: nothing was changed. "+
					"Upgrade whichever of the two is too old",
				s.Request.Version, strings.Join(s.Request.Restorable, ", "))
		},
	},
}

// lostCheckpointWhileDeleting reports whether the job began to delete the cluster, lost its checkpoint, and the cluster
// is not gone yet. s.Job.Deleted stands for the job's condition Deleted, which is the only trace of that deletion.
func lostCheckpointWhileDeleting(s state.Observed) bool { return s.Job.Deleted && clusterIsDeleting(s) }

func clusterIsDeleting(s state.Observed) bool { return s.Cluster != nil && s.Cluster.Deleting }

// releaseIsForeign reports whether a HelmRelease in another namespace manages the cluster, and could recreate it.
func releaseIsForeign(s state.Observed) bool {
	return s.Release != nil && s.Release.ForeignRelease != ""
}

// releaseIsUnsafe reports whether the HelmRelease has settings with which Flux could destroy the restored cluster.
func releaseIsUnsafe(s state.Observed) bool { return s.Release != nil && s.Release.Unsafe != "" }

// lacksClusterForLive reports whether the job asks for a live restore, but there is no cluster to write into.
func lacksClusterForLive(s state.Observed) bool { return s.Request.Live && !s.Bootstrapped() }

// versionUnsupported reports whether the controller has no etcdutl for the cluster's minor version. It is false for a
// live restore, which needs none.
func versionUnsupported(s state.Observed) bool {
	return !s.Request.Live && !slices.Contains(s.Request.Restorable, database.MinorOf(s.Request.Version))
}

func refuseUnreadyBackup(s state.Observed) Decision {
	if s.Request.Backup.Verification == backupsv1alpha1.VerificationFailed {
		return Decide.Fail(backupsv1alpha1.ReasonBackupNotReady,
			"Backup %q failed its test restore: see its condition Restorable. Nothing was changed. "+
				"Choose another Backup, or repeat the test restore by annotating it with cozy-etcd.io/next-proof=now",
			s.Request.BackupName)
	}
	if s.Request.Backup.Verification == backupsv1alpha1.VerificationDeletionBegun {
		return Decide.Fail(backupsv1alpha1.ReasonBackupNotReady,
			"the deletion of Backup %q had begun, so its snapshot may be gone. Nothing was changed. "+
				"Restore it once it has been verified again, which its label %s shows, or choose another Backup",
			s.Request.BackupName, backupsv1alpha1.LabelVerification)
	}
	if s.Request.Backup.Phase == "" {
		return Decide.Fail(backupsv1alpha1.ReasonBackupNotReady,
			"Backup %q has no status, so its snapshot is unknown: "+
				"it is still being created, or was copied or restored without its status",
			s.Request.BackupName)
	}
	return Decide.Fail(backupsv1alpha1.ReasonBackupNotReady,
		"Backup %q has phase %q, not %s: only a Backup whose artifact was checked can be restored",
		s.Request.BackupName, s.Request.Backup.Phase, backupsv1alpha1.BackupReady)
}

func refuseForeignRelease(s state.Observed) Decision {
	return Decide.Fail(backupsv1alpha1.ReasonReleaseUnsafe,
		"the EtcdCluster belongs to HelmRelease %s of another namespace, which a restore does not suspend, "+
			"and which would create an empty cluster. "+
			"Have its administrator set spec.suspend to true there, create a new RestoreJob, "+
			"and set it back after that. If that HelmRelease was deleted, remove its labels instead: "+
			"kubectl -n %s label etcdcluster %s %s- %s-",
		s.Release.ForeignRelease, s.Namespace.Name, s.Release.Name, fluxv2.LabelName, fluxv2.LabelNamespace)
}

func refuseUnsafeRelease(s state.Observed) Decision {
	return Decide.Fail(backupsv1alpha1.ReasonReleaseUnsafe, "HelmRelease %q: %s", s.Release.Name, s.Release.Unsafe)
}

const notRunningMessage = "a live restore writes into the running etcd, which accepts no writes. " +
	"Bring its members back first. Only if their data are lost, set spec.options.method to Replace, " +
	"without spec.options.controlPlane and spec.options.prefix: " +
	"that recreates the cluster from the Backup, for all control planes on it"

func refuseNotRunning(state.Observed) Decision {
	return Decide.Fail(backupsv1alpha1.ReasonNotRunning, "%s", notRunningMessage)
}

func refuseZeroReplicas(state.Observed) Decision {
	return Decide.Fail(backupsv1alpha1.ReasonClusterParked,
		"the cluster is scaled to zero (spec.replicas is 0), so no member would start from the Backup: "+
			"set spec.replicas first")
}
