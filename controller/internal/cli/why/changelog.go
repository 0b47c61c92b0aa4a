package why

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// recoveryAdvice is for the reasons of a restore to a time, or of a part of a control plane.
var recoveryAdvice = adviceTable{
	backupsv1alpha1.ReasonWaitingForChangeLog: {
		text: "The target is newer than the stored log. If this takes longer than the flush interval, " +
			"check the lag",
		command: showStatus,
	},
	backupsv1alpha1.ReasonRecoveryTargetUnreachable: {
		text:    "Choose a time inside a window, and let 'restore --to' pick the Backup. To list the windows",
		command: showStatus,
		noRetry: true,
	},
	backupsv1alpha1.ReasonChangeLogDamaged: {
		text: "Choose a time before the damage or after a later base, and find out who can write to the bucket. " +
			"To list the bases",
		command: listBackups,
		noRetry: true,
	},
	backupsv1alpha1.ReasonChangeLogNotFound: {
		text:    "Choose a Backup that is a base, or restore this one without --to. To list the bases",
		command: listBackups,
		noRetry: true,
	},
	backupsv1alpha1.ReasonChangeLogUntrusted: {
		text: "If another installation wrote the log, an administrator must add its public key to ConfigMap " +
			logstate.KeysConfigMap +
			". See \"The signing key\" in docs/guides/change-log.md",
	},
	backupsv1alpha1.ReasonSelectionNotFound: {
		text:    "Correct the namespace, type or name. 'ls' and 'history' show what existed when",
		noRetry: true,
	},
	backupsv1alpha1.ReasonUndeleteUnfinished: {
		text: "Make sure that etcd accepts writes. The next undelete adds what is missing",
	},
	backupsv1alpha1.ReasonNotDeleted: {
		text:    "Follow the advice in the message. The same undelete would be refused again",
		noRetry: true,
	},
	backupsv1alpha1.ReasonSelectionUnchecked: {
		text:    "Narrow the selection, or restore the whole control plane",
		noRetry: true,
	},
	backupsv1alpha1.ReasonNamespaceTerminating: {
		text: "If the namespace is Terminating now, wait until it is removed. " +
			"Otherwise restore to a time before its deletion began, which 'history namespace/NAME' shows",
		noRetry: true,
	},
	backupsv1alpha1.ReasonVolumeAtRisk: {
		text: "Protect or release the PersistentVolume as the message says, or narrow the selection",
	},
	backupsv1alpha1.ReasonControlPlaneHalfRestored: {
		text:    "Finish the earlier restore first, or restore the whole control plane",
		command: showStatus,
		noRetry: true,
	},
}

var checkWriter = advice{
	text:    "Fix the cause in the message. If it names none, an administrator must check the writer",
	command: checkInstallation,
}

// changeLogAdvice is for the reasons of a Plan's condition ChangeLog.
var changeLogAdvice = adviceTable{
	backupsv1alpha1.ReasonChangeLogInvalid: {
		text: "Correct the setting, class or strategy that the message names",
	},
	backupsv1alpha1.ReasonChangeLogLagging:  checkWriter,
	backupsv1alpha1.ReasonChangeLogStarting: checkWriter,
	backupsv1alpha1.ReasonWaitingForBase: {
		text:    "No time can be restored until the log has a verified base. Check that backups succeed",
		command: showStatus,
	},
	backupsv1alpha1.ReasonChangeLogMismatch: {
		text: "The Backups are not affected, but no time between those two bases can be restored. " +
			"See \"Audit\" in docs/guides/change-log.md",
	},
}

// describeChangeLog adds a Plan's condition ChangeLog, and the advice for its reason. A log that is starting or waits
// for its first base is a problem only if that lasts. A base is a Backup to which a restore can apply the log.
func (w *walker) describeChangeLog(f *Finding, plan *backupsv1alpha1.Plan) {
	condition := kinds.Condition(plan.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	if condition.Type == "" {
		return
	}

	_, hasAdvice := changeLogAdvice[condition.Reason]
	justStarted := assessment.LogStarting(condition.Reason) && w.ageOf(condition.LastTransitionTime.Time) <= maxStepTime
	if hasAdvice && !justStarted {
		w.adviseOnCondition(f, condition, plan.Spec.ApplicationRef.Name, changeLogAdvice)
	} else {
		f.addConditionDetail(condition)
	}
}
