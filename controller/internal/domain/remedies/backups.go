package remedies

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
)

// Backup has the remedies for the reasons of Backups.
var Backup = Table{
	backupsv1alpha1.ReasonMemoryTooSmall: {
		Text: "Raise workers.maxMemory in the controller's chart, " +
			"or resources.limits.memory if the test restore ran without a Job",
	},
	backupsv1alpha1.ReasonVerificationInterrupted: raiseMemory,
	backupsv1alpha1.ReasonWriteUnfinished:         ChooseAnotherBackup,
	backupsv1alpha1.ReasonKeysMissing: {
		Text: "Restore the Secrets of the named control planes, and back up again",
	},
	backupsv1alpha1.ReasonSealingFailed: {
		Text: "Fix the error in the message, and back up again",
	},
}

// Plan has the remedies for the reasons of Plans.
var Plan = Table{
	backupsv1alpha1.ReasonScheduleInvalid: {
		Text: "Correct spec.schedule.cron or the Plan's name, as the message says",
	},
	backupsv1alpha1.ReasonApplicationNotFound: {
		Text:    "Install the etcd, or correct spec.applicationRef.name",
		Command: "get etcdclusters",
	},
	backupsv1alpha1.ReasonRetentionInvalid: {
		Text: "Correct the retention rule. Until then, no Backup is deleted",
	},
	backupsv1alpha1.ReasonFailed: {
		Text: "Fix the policy or quota that rejects the Plan's BackupJobs",
	},
	backupsv1alpha1.ReasonRunSkipped: {
		Text:    "A skipped run is not repeated. To back up now",
		Command: backUpNow,
	},
	backupsv1alpha1.ReasonRunMissed: {
		Text:    "A missed run is not repeated. To back up now",
		Command: backUpNow,
	},
}

var checkWriter = Remedy{
	Text:    "Fix the cause in the message. If it names none, an administrator must check the writer",
	Command: checkInstallation,
}

// ChangeLog has the remedies for the reasons of a Plan's condition ChangeLog.
var ChangeLog = Table{
	backupsv1alpha1.ReasonChangeLogInvalid: {
		Text: "Correct the setting, class or strategy that the message names",
	},
	backupsv1alpha1.ReasonChangeLogLagging:  checkWriter,
	backupsv1alpha1.ReasonChangeLogStarting: checkWriter,
	backupsv1alpha1.ReasonWaitingForBase: {
		Text:    "No time can be restored until the log has a verified base. Check that backups succeed",
		Command: showStatus,
	},
	backupsv1alpha1.ReasonChangeLogMismatch: {
		Text: "The Backups are not affected, but no time between those two bases can be restored. " +
			"See \"Audit\" at " + manual.ChangeLogAudit,
	},
}
