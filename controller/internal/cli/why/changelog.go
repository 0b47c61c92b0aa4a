package why

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// recoveryAdvice is for a restore to a time, or of a part of a control plane.
var recoveryAdvice = map[string]advice{
	backupsv1alpha1.ReasonWaitingForChangeLog: {
		text: "The target is newer than the stored log. If this takes longer than the flush interval, check the lag", command: showStatus,
	},
	backupsv1alpha1.ReasonRecoveryTargetUnreachable: {
		text: "Choose a time inside a window, and let 'restore --to' pick the Backup. To list the windows", command: showStatus, noRetry: true,
	},
	backupsv1alpha1.ReasonChangeLogDamaged: {
		text:    "Choose a time before the damage or after a later base, and find out who can write to the bucket. To list the bases",
		command: listBackups, noRetry: true,
	},
	backupsv1alpha1.ReasonChangeLogNotFound: {
		text: "Choose a Backup that is a base, or restore this one without --to. To list the bases", command: listBackups, noRetry: true,
	},
	backupsv1alpha1.ReasonChangeLogUntrusted: {
		text: "If another installation wrote the log, an administrator must add its public key to ConfigMap " + logstate.KeysConfigMap +
			". See \"The signing key\" in docs/guides/change-log.md",
	},
	backupsv1alpha1.ReasonSelectionNotFound: {
		text: "Correct the namespace, type or name. 'ls' and 'history' show what existed when", noRetry: true,
	},
	backupsv1alpha1.ReasonUndeleteUnfinished: {text: "Make sure that etcd accepts writes. The next undelete adds what is missing"},
	backupsv1alpha1.ReasonNotDeleted: {
		text: "Follow the advice in the message. The same undelete would be refused again", noRetry: true,
	},
	backupsv1alpha1.ReasonSelectionUnchecked: {
		text: "Narrow the selection, or restore the whole control plane", noRetry: true,
	},
	backupsv1alpha1.ReasonNamespaceTerminating: {
		text: "If the namespace is Terminating now, wait until it is removed. Otherwise restore to a time before its deletion began, " +
			"which 'history namespace/NAME' shows",
		noRetry: true,
	},
	backupsv1alpha1.ReasonVolumeAtRisk: {text: "Protect or release the PersistentVolume as the message says, or narrow the selection"},
	backupsv1alpha1.ReasonControlPlaneHalfRestored: {
		text: "Finish the earlier restore first, or restore the whole control plane", command: showStatus, noRetry: true,
	},
}

var checkWriter = advice{text: "Fix the cause in the message. If it names none, an administrator must check the writer", command: check}

var changeLogAdvice = map[string]advice{
	backupsv1alpha1.ReasonChangeLogInvalid:  {text: "Correct the setting, class or strategy that the message names"},
	backupsv1alpha1.ReasonChangeLogLagging:  checkWriter,
	backupsv1alpha1.ReasonChangeLogStarting: checkWriter,
	backupsv1alpha1.ReasonWaitingForBase: {
		text: "No time can be restored until the log has a verified base. Check that backups succeed", command: showStatus,
	},
	backupsv1alpha1.ReasonChangeLogMismatch: {
		text: "The Backups are not affected, but no time between those two bases can be restored. See \"Audit\" in docs/guides/change-log.md",
	},
}

// changeLog adds a Plan's windows. Starting and waiting for a base are problems only if they last.
func (w *walker) changeLog(f *Finding, p *backupsv1alpha1.Plan) {
	c := kinds.Condition(p.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	_, known := changeLogAdvice[c.Reason]
	switch {
	case known && (!assessment.LogStarting(c.Reason) || w.Now.Sub(c.LastTransitionTime.Time) > slow):
		w.adviseOn(f, []metav1.Condition{c}, p.Spec.ApplicationRef.Name, changeLogAdvice)
	case c.Type != "":
		f.detail(c.Type + " (" + c.Reason + "): " + c.Message)
	}
}
