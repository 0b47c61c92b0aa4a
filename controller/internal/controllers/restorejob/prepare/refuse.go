package prepare

import (
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// UntouchedRows apply while nothing was changed but the job's own status and finalizer: refusals end the job at once and leave nothing to undo.
var UntouchedRows = []step.Row{
	statemachine.On("Overruled", func(s state.Observed) bool { return s.Overruled() && !s.Job.Deleted }, overruledEarly),
	statemachine.On("RefuseCopy", func(s state.Observed) bool { return s.Job.CopyOf != "" }, refuseCopy),
	statemachine.On("RefuseOptions", func(s state.Observed) bool { return s.Request.Options != nil }, refuseOptions),
	statemachine.On("RefuseNoBackup", func(s state.Observed) bool { return s.Request.Backup == nil }, refuseNoBackup),
	statemachine.On("RefuseDeletingBackup", func(s state.Observed) bool { return s.Request.Backup.Deleting }, refuseDeletingBackup),
	statemachine.On("RefuseUnreadyBackup", func(s state.Observed) bool { return !s.Request.Backup.Usable() }, refuseUnreadyBackup),
	statemachine.On("RefuseTarget", func(s state.Observed) bool {
		return s.Request.Target != "" && s.Request.Target != s.Request.Backup.Application
	}, refuseTarget),
	statemachine.On("RefuseKind", func(s state.Observed) bool { return !s.Request.Backup.Etcd }, refuseKind),
	statemachine.On("RefuseSource", func(s state.Observed) bool { return s.Request.Source != nil }, refuseSource),
	statemachine.On("RefuseNamespace", func(s state.Observed) bool { return s.Namespace.Terminating }, refuseNamespace),
	statemachine.On("RefuseRestored", func(s state.Observed) bool { return !s.Request.RestoredAt.IsZero() }, refuseRestored),
	statemachine.On("AwaitFormer", func(s state.Observed) bool {
		return s.Job.Deleted && s.Cluster != nil && s.Cluster.Deleting && !s.Expired()
	}, awaitFormer),
	statemachine.On("RefuseDeletingCluster", func(s state.Observed) bool { return itsTurn(s) && s.Cluster != nil && s.Cluster.Deleting }, refuseDeletingCluster),
	statemachine.On("RefuseDeletingRelease", func(s state.Observed) bool { return s.Release != nil && s.Release.Deleting }, refuseDeletingRelease),
	statemachine.On("RefuseForeignRelease", func(s state.Observed) bool { return !s.Request.Live && s.Release != nil && s.Release.Elsewhere != "" }, refuseForeignRelease),
	statemachine.On("RefuseUnsafeRelease", func(s state.Observed) bool { return !s.Request.Live && s.Release != nil && s.Release.Unsafe != "" }, refuseUnsafeRelease),
	statemachine.On("RefuseNotRunning", func(s state.Observed) bool { return itsTurn(s) && s.Request.Live && !s.Latched() }, refuseNotRunning),
	statemachine.On("RefuseNoSpec", func(s state.Observed) bool { return itsTurn(s) && s.Request.SpecFrom == "" }, refuseNoSpec),
	statemachine.On("RefuseParked", func(s state.Observed) bool { return itsTurn(s) && s.Request.Replicas == 0 }, refuseParked),
	statemachine.On("RefuseVersion", func(s state.Observed) bool { return itsTurn(s) && !s.Request.Live && !s.VersionFits() }, refuseVersion),
	statemachine.On("QueueLimit", func(s state.Observed) bool {
		return s.Behind() && s.Job.StartedAt.IsZero() && !s.Now.Before(s.QueueEnd())
	}, queueLimit),
	statemachine.On("ExpiredUntouched", func(s state.Observed) bool { return s.Expired() }, expiredUntouched),
	statemachine.On("Queue", func(s state.Observed) bool { return s.Behind() }, queue),
	statemachine.On("HoldJob", func(s state.Observed) bool { return !s.Job.Finalizer || s.Request.Unmarked }, holdJob),
	statemachine.On("Lock", func(s state.Observed) bool { return !s.Lock.Mine }, step.TakeLock),
	statemachine.On("Start", func(s state.Observed) bool { return s.Job.StartedAt.IsZero() }, start),
	statemachine.On("Capture", step.Always, capture),
}

// Untouched tells that nothing is captured yet, so that there is nothing to undo.
func Untouched(s state.Observed) bool { return s.Checkpoint == nil && s.Request != nil }

// itsTurn keeps a restore that waits for another from being refused for what that one does to the cluster.
func itsTurn(s state.Observed) bool { return !s.Behind() }

// refuseCopy keeps an old restore from running again over newer data when its object comes back with a backup of the namespace, which has no status.
func refuseCopy(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonJobCopied, "this is a copy of a RestoreJob that has run already, with UID %s: to restore again, create one without annotation %s",
		s.Job.CopyOf, backupsv1alpha1.AnnotationRunAs)
}

func refuseOptions(s state.Observed) step.Decision {
	return step.Fail(s.Request.Options.Reason, "%s", s.Request.Options.Message)
}

func refuseNoBackup(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonBackupNotFound, "spec.backupRef.name: Backup %q is not in this namespace", s.Request.BackupName)
}

func refuseDeletingBackup(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonBackupNotReady, "Backup %q is being deleted, or is to be: see its annotation %s",
		s.Request.BackupName, backupsv1alpha1.AnnotationRemove)
}

func refuseUnreadyBackup(s state.Observed) step.Decision {
	if s.Request.Backup.Proof == backupsv1alpha1.ProofFailed {
		return step.Fail(backupsv1alpha1.ReasonBackupNotReady, "Backup %q failed its test restore: see its condition Restorable. "+
			"Nothing was changed. Choose another Backup, or repeat the test restore by annotating it with cozy-etcd.io/next-proof=now",
			s.Request.BackupName)
	}
	if s.Request.Backup.Phase == "" {
		return step.Fail(backupsv1alpha1.ReasonBackupNotReady, "Backup %q has no status, so nothing is known of its artifact: it is being made just now, or was copied or brought back without status",
			s.Request.BackupName)
	}
	return step.Fail(backupsv1alpha1.ReasonBackupNotReady, "Backup %q has phase %q, not %s: only a Backup whose artifact was checked can be restored",
		s.Request.BackupName, s.Request.Backup.Phase, backupsv1alpha1.BackupReady)
}

func refuseTarget(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonTargetUnsupported, "spec.targetApplicationRef is %s, but Backup %q is of %s: a restore goes back in place only; leave the field out",
		s.Request.Target, s.Request.BackupName, s.Request.Backup.Application)
}

func refuseKind(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonApplicationUnsupported, "Backup %q is of %s: only %s/%s is restored here", s.Request.BackupName, s.Request.Backup.Application,
		backupsv1alpha1.DefaultApplicationGroup, backupsv1alpha1.EtcdApplicationKind)
}

func refuseSource(s state.Observed) step.Decision {
	return step.Fail(s.Request.Source.Reason, "%s", s.Request.Source.Message)
}

func refuseNamespace(state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonAborted, "the namespace is being deleted")
}

func refuseDeletingCluster(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonClusterDeleting, "the EtcdCluster is being deleted%s: wait until it is gone and create a new RestoreJob", state.HeldBy(s.Cluster.Finalizers))
}

func refuseDeletingRelease(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonClusterDeleting, "HelmRelease %q is being deleted", s.Release.Name)
}

func refuseForeignRelease(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonReleaseUnsafe,
		"the EtcdCluster belongs to HelmRelease %s of another namespace, which a restore does not suspend, and which would bring up an empty cluster. "+
			"Have its administrator set spec.suspend to true there, create a new RestoreJob, and set it back after that", s.Release.Elsewhere)
}

func refuseUnsafeRelease(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonReleaseUnsafe, "HelmRelease %q: %s", s.Release.Name, s.Release.Unsafe)
}

func refuseNotRunning(state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonNotRunning, "%s", notRunning)
}

// notRunning ends a restore that would write into an etcd which takes no writes.
const notRunning = "a live restore writes into the running etcd, which accepts no writes. Bring its members back first. " +
	"Only if their data are lost, set spec.options.method to Replace, without controlPlane and prefix: " +
	"that recreates the cluster from the Backup, for all control planes on it"

func refuseNoSpec(state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonSpecUnavailable,
		"no EtcdCluster is there, and neither a record of an earlier restore nor the Backup nor the Helm release holds its spec: install the application first, then restore")
}

func refuseParked(state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonClusterParked, "the cluster is parked (spec.replicas is 0), so no member would start from the Backup: set spec.replicas first")
}

func refuseVersion(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonVersionUnsupported, "spec.version is %s, but the operator can restore only %s (flag --operator-restore-minors): nothing was touched",
		s.Request.Version, strings.Join(s.Request.Restorable, ", "))
}

// refuseRestored keeps a RestoreJob that Git, or a person with the same manifest, makes anew from putting old data over newer ones.
func refuseRestored(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonAlreadyRestored,
		"a RestoreJob of this name restored Backup %q already, at %s, and what was written since would be lost: nothing was touched. To restore it again, create a RestoreJob with another name",
		s.Request.BackupName, s.Request.RestoredAt.UTC().Format(time.RFC3339))
}

func overruledEarly(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonAborted, "somebody set status.phase to %s before the restore began: nothing was touched", s.Job.Phase)
}

func expiredUntouched(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonDeadlineExceeded, "the restore did not get ready within %s; nothing was touched", s.Timeout())
}

func queueLimit(s state.Observed) step.Decision {
	return step.Fail(backupsv1alpha1.ReasonQueueLimitExceeded, "the restore could not start within %s: %s; nothing was touched", s.Lock.Limit, s.Lock.Ahead)
}
