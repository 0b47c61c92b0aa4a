package remedies

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Restore has the remedies for the reasons of RestoreJobs. It takes precedence over Job.
var Restore = Table{
	backupsv1alpha1.ReasonOptionsInvalid: {
		Text:    "Correct the option. To list them",
		Command: "cozy-etcd restore --help",
		NoRetry: true,
	},
	backupsv1alpha1.ReasonBackupNotFound: {
		Text:    "Choose a Backup in this namespace",
		Command: "cozy-etcd backups",
		NoRetry: true,
	},
	backupsv1alpha1.ReasonBackupNotReady:     ChooseAnotherBackup,
	backupsv1alpha1.ReasonBackupHalfRestored: ChooseAnotherBackup,
	backupsv1alpha1.ReasonCorruptAlarm: {
		Text:    "If the snapshot has the alarm, choose an earlier Backup. Otherwise replace the corrupt member first",
		Command: showStatus,
	},
	backupsv1alpha1.ReasonPrefixNotFound: {
		Text:    "Run the command in the message, if it has one. Otherwise correct the control plane or prefix, or choose another Backup",
		Command: listBackups,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonAlreadyRestored: {
		Text:    "Nothing needs to be done: delete the job, or remove it from Git",
		NoRetry: true,
	},
	backupsv1alpha1.ReasonJobCopied: {
		Text:    "Nothing needs to be done: delete the copy",
		NoRetry: true,
	},
	backupsv1alpha1.ReasonRunsOnce: {
		Text:    "The job has already run. Check the etcd before you restore again",
		Command: showStatus,
	},
	backupsv1alpha1.ReasonAborted: {
		Text: "The restore was stopped on purpose. The message says whether the cluster changed",
	},
	backupsv1alpha1.ReasonReportRefused: {
		Text: "Allow another ConfigMap in the namespace, or restore with --skip-dry-run",
	},
	backupsv1alpha1.ReasonSpecUnavailable: {
		Text: "Install the etcd with its previous values first",
	},
	backupsv1alpha1.ReasonReleaseUnsafe: {
		Text: "Change the HelmRelease. See \"ReleaseUnsafe\" at " + manual.ReleaseUnsafe,
	},
	backupsv1alpha1.ReasonFenceMissing: {
		Text: "Upgrade the controller's chart. If the policy exists, let the controller annotate the Namespace",
	},
	backupsv1alpha1.ReasonEncryptionKeyUnknown: {
		Text:    "Add the encryption key to the API server. To restore without it",
		AddFlag: "--allow-unknown-encryption-keys",
	},
	backupsv1alpha1.ReasonControlPlaneNotNamed: {
		Text:    "Choose a newer Backup, or name the control planes in --include-control-planes",
		Command: listBackups,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonControlPlaneAtRisk: {
		Text:    "Run a command from the message, or choose a newer Backup",
		Command: listBackups,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonNodeAtRisk: {
		Text:    "Run one of the two commands in the message, or choose a newer Backup",
		Command: listBackups,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonVersionCannotIsolate: {
		Text:        "Set the chart value version as the message says",
		OwnEtcdText: "Set spec.version as the message says" + byAdministrator,
	},
	backupsv1alpha1.ReasonSafetySnapshotFailed: {
		Text: "Fix the cause in the message. If the current data does not matter, " +
			"you can restore without a safety snapshot, and so without a rollback",
		AddFlag: "--safety-snapshot=false",
	},
	backupsv1alpha1.ReasonNotRunning: {
		Text: "Bring the members back first. Only if their data is lost, " +
			"restore the whole cluster with --method=Replace and no control plane",
	},
	backupsv1alpha1.ReasonPauseNeeded: {
		Text:     "Let the restore stop the control plane, or stop an API server that Kamaji does not manage",
		DropFlag: "--pause-control-plane=false",
	},
	backupsv1alpha1.ReasonVolumeTooSmall: {
		Text:        "Raise the chart value size, or restore with --storage-size",
		OwnEtcdText: "Raise spec.storage.size" + byAdministrator,
	},
	backupsv1alpha1.ReasonQuotaTooSmall: {
		Text:        RaiseQuotaFor(observed.SpecOwner{}),
		OwnEtcdText: RaiseQuotaFor(anyOwnEtcd),
	},
	backupsv1alpha1.ReasonMembersNotAdmitted: notAdmitted,
	backupsv1alpha1.ReasonMembersUnschedulable: {
		Text: "Add or uncordon a node, or relax the placement of the members",
	},
	backupsv1alpha1.ReasonDownloadFailed: {
		Text: "Let the Pods of the etcd's namespace download from the store, as the message describes",
	},
	backupsv1alpha1.ReasonDownloadNotChecked: {
		Text:    "Let the Pod of the download check run. To restore without that check",
		AddFlag: "--skip-download-check",
	},
	backupsv1alpha1.ReasonMemberPodStuck: {
		Text: "Bring the member's node back. Or make sure that it is powered off, " +
			"and then force the deletion of the Pod",
	},
	backupsv1alpha1.ReasonControllerRestarted: raiseMemory,
	backupsv1alpha1.ReasonDeadlineExceeded: {
		Text: "Fix what the restore was waiting for. If it only needs more time, raise --deadline",
	},
	backupsv1alpha1.ReasonWriteUnfinished: {
		Text: "The control plane is half restored, and stays stopped. Repeat the restore to finish it, " +
			"or restore its safety snapshot",
	},
	backupsv1alpha1.ReasonControlPlaneNotReady: {
		Text: "Read the log of the API server. Restoring the same data again does not help. " +
			"To see whether it is still down",
		Command: showStatus,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonTargetLost: {
		Text:    "Unless that was intended, bring back what the message names, and restore again. To see what exists",
		Command: showStatus,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonNetworkMismatch: {
		Text: "Give the control plane the value that the message names, or restore only selected objects",
	},
	backupsv1alpha1.ReasonIncomplete: {
		Text:    "The cluster has the right data, so do not restore again. Get its remaining members running",
		Command: showStatus,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonDataMismatch: {
		Text: "If only one member differs, replace it with 'ops replace-member'. Otherwise restore again. " +
			"To see the members",
		Command: showStatus,
	},
	backupsv1alpha1.ReasonRolledBack: {
		Text: "The cluster has its previous data again. Fix the cause in the message",
	},
	backupsv1alpha1.ReasonRollbackFailed:  restoreAgain,
	backupsv1alpha1.ReasonBootstrapFailed: restoreAgain,
	backupsv1alpha1.ReasonForeignCluster:  restoreAgain,
	backupsv1alpha1.ReasonRecreateRefused: {
		Text: "Fix the field or policy that the message names",
	},
}

// Recovery has the remedies for the reasons of a restore to a time, or of a part of a control plane.
var Recovery = Table{
	backupsv1alpha1.ReasonWaitingForChangeLog: {
		Text: "The target is newer than the stored log. If this takes longer than the flush interval, " +
			"check the lag",
		Command: showStatus,
	},
	backupsv1alpha1.ReasonRecoveryTargetUnreachable: {
		Text:    "Choose a time inside a window, and let 'restore --to' pick the Backup. To list the windows",
		Command: showStatus,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonChangeLogDamaged: {
		Text: "Choose a time before the damage or after a later base, and find out who can write to the bucket. " +
			"To list the bases",
		Command: listBackups,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonChangeLogNotFound: {
		Text: "Choose a Backup that is a base, or restore this one without --to. " +
			"Imported bases are not marked, so after an import, name an older Backup. To list the bases",
		Command: listBackups,
		NoRetry: true,
	},
	backupsv1alpha1.ReasonChangeLogUntrusted: {
		Text: "If another installation wrote the log, an administrator must add its public key to ConfigMap " +
			"cozy-etcd-change-log-keys. See \"The signing key\" at " + manual.ChangeLogSigningKey,
	},
	backupsv1alpha1.ReasonSelectionNotFound: {
		Text:    "Correct the namespace, type or name. 'ls' and 'history' show what existed when",
		NoRetry: true,
	},
	backupsv1alpha1.ReasonUndeleteUnfinished: {
		Text: "Make sure that etcd accepts writes. The next undelete adds what is missing",
	},
	backupsv1alpha1.ReasonNotDeleted: {
		Text:    "Follow the advice in the message. The same undelete would be refused again",
		NoRetry: true,
	},
	backupsv1alpha1.ReasonSelectionUnchecked: {
		Text: "For a partial restore, narrow the selection, or restore the whole control plane. " +
			"For a whole restore, try again, with a longer --deadline if the check has timed out, " +
			"or accept the risk to disks with --allow-volume-deletion",
		NoRetry: true,
	},
	backupsv1alpha1.ReasonNamespaceTerminating: {
		Text: "If the namespace is Terminating now, wait until it is removed. " +
			"Otherwise restore to a time before its deletion began, which 'history namespace/NAME' shows",
		NoRetry: true,
	},
	backupsv1alpha1.ReasonVolumeAtRisk: {
		Text: "Protect or release the PersistentVolume as the message says, or narrow the selection",
	},
	backupsv1alpha1.ReasonControlPlaneHalfRestored: {
		Text:    "Finish the earlier restore first, or restore the whole control plane",
		Command: showStatus,
		NoRetry: true,
	},
}
