package why

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// advice is the remedy for a reason. A reason has no advice if it means progress, if its cause is in another object, or
// if the controller's message already has the remedy.
type advice struct {
	// text has no punctuation at its end. It gets a colon if a command follows, and otherwise a period.
	text string
	// command has the arguments of kubectl. ETCD stands for the name of the etcd.
	command string
	// addFlag is a flag with which the operation succeeds when it is repeated.
	addFlag string
	// dropFlag is a flag that was refused. The command that repeats the operation leaves it out.
	dropFlag string
	// noRetry means that repeating the same operation does not help, or does harm.
	noRetry bool
}

// adviceTable maps reasons to their advice.
type adviceTable map[string]advice

// etcdPlaceholder stands for the name of the etcd in the command of an advice.
const etcdPlaceholder = "ETCD"

// lookupAdvice returns the advice for a reason from the first table that has one.
func lookupAdvice(reason string, tables ...adviceTable) (advice, bool) {
	for _, table := range tables {
		if a, found := table[reason]; found {
			return a, true
		}
	}
	return advice{}, false
}

// applyAdvice adds advice to a finding. etcd is the name of the etcd, or "" if that is not known. repeatArgs are the
// plugin's arguments that repeat the operation, or nil. If the advice's command needs one of these two values and that
// value is missing, the finding gets only the text.
func (w *walker) applyAdvice(f *Finding, a advice, etcd string, repeatArgs []string) {
	if a.addFlag != "" && repeatArgs != nil {
		args := append(slices.Clone(repeatArgs), a.addFlag)
		f.advise(a.text+":", w.Hints.Plugin(args...))
		return
	}

	lacksEtcdName := etcd == "" && strings.Contains(a.command, etcdPlaceholder)
	if a.command == "" || lacksEtcdName {
		f.advise(a.text+".", "")
		return
	}

	args := strings.Fields(a.command)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], etcdPlaceholder, etcd)
	}
	f.advise(a.text+":", w.Hints.Kubectl(args...))
}

// adviseOnCondition adds a condition and its advice to a finding, if the tables have advice for the condition's reason.
func (w *walker) adviseOnCondition(f *Finding, condition metav1.Condition, etcd string, tables ...adviceTable) {
	a, known := lookupAdvice(condition.Reason, tables...)
	if !known {
		return
	}
	w.applyAdvice(f, a, etcd, nil)
	if condition.Message != f.Message {
		f.addConditionDetail(condition)
	}
}

// These commands are part of the advice for several reasons.
const (
	listBackups       = "cozy-etcd backups --etcd=ETCD"
	showStatus        = "cozy-etcd status --etcd=ETCD"
	backUpNow         = "cozy-etcd backup --wait --etcd=ETCD"
	checkInstallation = "cozy-etcd check"
)

// This advice is shared by several reasons.
var (
	chooseAnother = advice{
		text:    "Choose another Backup",
		command: listBackups,
		noRetry: true,
	}
	databaseFull = advice{
		text: "The database is full (alarm NOSPACE). Raise the chart values size and quotaBackendBytes, " +
			"or delete keys and run 'ops compact' and 'ops defrag'. See \"Database full\" in docs/guides/incidents.md",
	}
	replaceCorruptMember = advice{
		text: "A member has different data (alarm CORRUPT). Replace it with 'ops replace-member', " +
			"or restore a Backup from before the alarm if most members are corrupt. To find the member",
		command: showStatus,
	}
	scaleUpCluster = advice{
		text: "The cluster is scaled to zero. Set the chart value replicas to 1 or more",
	}
	raiseMemory = advice{
		text: "Raise resources.limits.memory in the controller's chart",
	}
	notAdmitted = advice{
		text:    "Change the quota, LimitRange or policy that rejects new members",
		command: "get resourcequota,limitrange",
	}
	noSuchEtcd = advice{
		text:    "Use the name of an etcd in this namespace",
		command: "get etcdclusters",
		noRetry: true,
	}
	createClass = advice{
		text:    "An administrator must create the BackupClass or its strategy, or you must use another class",
		command: checkInstallation,
	}
	restoreAgain = advice{
		text: "The etcd is without its data. Fix the cause, " +
			"and restore again as \"Restore again\" in docs/guides/failed-restore.md describes",
	}
)

// storeAdvice is for the reasons of jobs and Backups that concern the store or a snapshot in it.
var storeAdvice = adviceTable{
	backupsv1alpha1.ReasonBucketNotFound: {
		text: "Create the bucket, or correct its name in the BackupClass or its strategy",
	},
	backupsv1alpha1.ReasonObjectForbidden: {
		text: "Allow the S3 credentials to list, read, write and delete objects in the bucket",
	},
	backupsv1alpha1.ReasonListBucketForbidden: {
		text: "Grant the S3 credentials s3:ListBucket on the bucket",
	},
	backupsv1alpha1.ReasonCredentialsRejected: {
		text: "Put valid S3 credentials into the Secret that the message names. If they are valid, " +
			"check the region and the clocks",
	},
	backupsv1alpha1.ReasonStoreUnavailable: {
		text: "Check the endpoint in the BackupClass or its strategy, the store itself, " +
			"and the network policies of the controller and this namespace",
	},
	backupsv1alpha1.ReasonStoreUntrusted: {
		text: "Set store.caBundle in the chart etcd-controller, and run kubectl cozy-etcd check",
	},
	backupsv1alpha1.ReasonStoreRefused: {
		text: "Fix the store's error in the message, such as an exhausted quota or a wrong endpoint",
	},
	backupsv1alpha1.ReasonObjectNotFound: {
		text: "The snapshot is not in the bucket. Remove its delete marker if there is one, " +
			"or choose another Backup",
		command: listBackups,
	},
	backupsv1alpha1.ReasonArtifactSizeMismatch:     chooseAnother,
	backupsv1alpha1.ReasonArtifactTruncated:        chooseAnother,
	backupsv1alpha1.ReasonArtifactChecksumMismatch: chooseAnother,
	backupsv1alpha1.ReasonArtifactHashMismatch:     chooseAnother,
	backupsv1alpha1.ReasonArtifactBroken:           chooseAnother,
	backupsv1alpha1.ReasonScratchTooSmall: {
		text: "Raise workers.maxScratchSize or scratch.sizeLimit in the controller's chart",
	},
}

// jobAdvice is for the reasons that BackupJobs and RestoreJobs share.
var jobAdvice = adviceTable{
	backupsv1alpha1.ReasonRetrying: {
		text: "A step keeps failing, usually on RBAC, a webhook or a quota. " +
			"It succeeds once you fix the error in the message",
	},
	backupsv1alpha1.ReasonWaitingForBackupClass: createClass,
	backupsv1alpha1.ReasonBackupClassNotFound:   createClass,
	backupsv1alpha1.ReasonWaitingForStrategy:    createClass,
	backupsv1alpha1.ReasonStrategyNotFound: {
		text: "An administrator must create the strategy under the name in the message",
	},
	backupsv1alpha1.ReasonNoMatchingStrategy: {
		text: "An administrator must add an entry for kind Etcd to the BackupClass",
	},
	backupsv1alpha1.ReasonTemplateInvalid: {
		text:    "An administrator must correct the strategy or its parameters",
		command: checkInstallation,
	},
	backupsv1alpha1.ReasonDestinationInvalid: {
		text:    "An administrator must correct the strategy or its parameters",
		command: checkInstallation,
	},
	backupsv1alpha1.ReasonWaitingForCredentials: {
		text: "Create the Secret that the message names, from a file that does not end in a line break. " +
			"The job then continues. The root password needs the key password. For S3 credentials",
		command: "create secret generic NAME --from-literal=AWS_ACCESS_KEY_ID=ID " +
			"--from-file=AWS_SECRET_ACCESS_KEY=FILE",
	},
	backupsv1alpha1.ReasonCredentialsSecretInvalid: {
		text: "Correct the Secret that the message names. Its values must have no line breaks, " +
			"and must not be encoded twice",
	},
	backupsv1alpha1.ReasonServerCertificateInvalid: {
		text:    "Reissue the server certificate",
		command: "describe certificate ETCD-server",
	},
	backupsv1alpha1.ReasonApplicationNotFound: noSuchEtcd,
	backupsv1alpha1.ReasonClusterParked:       scaleUpCluster,
	backupsv1alpha1.ReasonQueueLimitExceeded: {
		text:    "Check that no other operation is stuck",
		command: showStatus,
	},
	backupsv1alpha1.ReasonCorruptAlarm: replaceCorruptMember,
	backupsv1alpha1.ReasonInternalError: {
		text: "This is a bug. Report it with the object and the controller's log",
	},
}

// restoreAdvice is for the reasons of RestoreJobs. It takes precedence over jobAdvice.
var restoreAdvice = adviceTable{
	backupsv1alpha1.ReasonOptionsInvalid: {
		text:    "Correct the option. To list them",
		command: "cozy-etcd restore --help",
		noRetry: true,
	},
	backupsv1alpha1.ReasonBackupNotFound: {
		text:    "Choose a Backup in this namespace",
		command: "cozy-etcd backups",
		noRetry: true,
	},
	backupsv1alpha1.ReasonBackupNotReady:     chooseAnother,
	backupsv1alpha1.ReasonBackupHalfRestored: chooseAnother,
	backupsv1alpha1.ReasonCorruptAlarm: {
		text:    "If the snapshot has the alarm, choose an earlier Backup. Otherwise replace the corrupt member first",
		command: showStatus,
	},
	backupsv1alpha1.ReasonPrefixNotFound: {
		text:    "Correct the control plane or prefix, or choose a newer Backup",
		command: listBackups,
		noRetry: true,
	},
	backupsv1alpha1.ReasonAlreadyRestored: {
		text:    "Nothing needs to be done: delete the job, or remove it from Git",
		noRetry: true,
	},
	backupsv1alpha1.ReasonJobCopied: {
		text:    "Nothing needs to be done: delete the copy",
		noRetry: true,
	},
	backupsv1alpha1.ReasonRunsOnce: {
		text:    "The job has already run. Check the etcd before you restore again",
		command: showStatus,
	},
	backupsv1alpha1.ReasonAborted: {
		text: "The restore was stopped on purpose. The message says whether the cluster changed",
	},
	backupsv1alpha1.ReasonReportRefused: {
		text: "Allow another ConfigMap in the namespace, or restore with --skip-dry-run",
	},
	backupsv1alpha1.ReasonSpecUnavailable: {
		text: "Install the etcd with its previous values first",
	},
	backupsv1alpha1.ReasonReleaseUnsafe: {
		text: "Change the HelmRelease. See \"ReleaseUnsafe\" in docs/guides/troubleshooting.md",
	},
	backupsv1alpha1.ReasonFenceMissing: {
		text: "Upgrade the controller's chart. If the policy exists, restart kube-apiserver",
	},
	backupsv1alpha1.ReasonEncryptionKeyUnknown: {
		text:    "Add the encryption key to the API server. To restore without it",
		addFlag: "--allow-unknown-encryption-keys",
	},
	backupsv1alpha1.ReasonControlPlaneNotNamed: {
		text:    "Choose a newer Backup, or name the control planes in --include-control-planes",
		command: listBackups,
		noRetry: true,
	},
	backupsv1alpha1.ReasonSafetySnapshotFailed: {
		text: "Fix the cause in the message. If the current data does not matter, " +
			"you can restore without a safety snapshot, and so without a rollback",
		addFlag: "--safety-snapshot=false",
	},
	backupsv1alpha1.ReasonNotRunning: {
		text: "Bring the members back first. Only if their data is lost, " +
			"restore the whole cluster with --method=Replace and no control plane",
	},
	backupsv1alpha1.ReasonPauseNeeded: {
		text:     "Let the restore stop the control plane, or stop an API server that Kamaji does not manage",
		dropFlag: "--pause-control-plane=false",
	},
	backupsv1alpha1.ReasonVolumeTooSmall: {
		text: "Raise the chart value size, or restore with --storage-size",
	},
	backupsv1alpha1.ReasonQuotaTooSmall: {
		text: "Raise the chart value quotaBackendBytes",
	},
	backupsv1alpha1.ReasonMembersNotAdmitted: notAdmitted,
	backupsv1alpha1.ReasonMembersUnschedulable: {
		text: "Add or uncordon a node, or relax the placement of the members",
	},
	backupsv1alpha1.ReasonDownloadFailed: {
		text: "Let the Pods of the etcd's namespace download from the store, as the message describes",
	},
	backupsv1alpha1.ReasonDownloadNotChecked: {
		text:    "Let the Pod of the download check run. To restore without that check",
		addFlag: "--skip-download-check",
	},
	backupsv1alpha1.ReasonMemberPodStuck: {
		text: "Bring the member's node back. Or make sure that it is powered off, " +
			"and then force the deletion of the Pod",
	},
	backupsv1alpha1.ReasonControllerRestarted: raiseMemory,
	backupsv1alpha1.ReasonDeadlineExceeded: {
		text: "Fix what the restore was waiting for. If it only needs more time, raise --deadline",
	},
	backupsv1alpha1.ReasonWriteUnfinished: {
		text: "The control plane is half restored, and stays stopped. Repeat the restore to finish it, " +
			"or restore its safety snapshot",
	},
	backupsv1alpha1.ReasonControlPlaneNotReady: {
		text: "Read the log of the API server. Restoring the same data again does not help. " +
			"To see whether it is still down",
		command: showStatus,
		noRetry: true,
	},
	backupsv1alpha1.ReasonIncomplete: {
		text:    "The cluster has the right data, so do not restore again. Get its remaining members running",
		command: showStatus,
		noRetry: true,
	},
	backupsv1alpha1.ReasonDataMismatch: {
		text:    "If only one member differs, replace it with 'ops replace-member'. Otherwise restore again",
		command: showStatus,
	},
	backupsv1alpha1.ReasonRolledBack: {
		text: "The cluster has its previous data again. Fix the cause in the message",
	},
	backupsv1alpha1.ReasonRollbackFailed:  restoreAgain,
	backupsv1alpha1.ReasonBootstrapFailed: restoreAgain,
	backupsv1alpha1.ReasonForeignCluster:  restoreAgain,
	backupsv1alpha1.ReasonRecreateRefused: {
		text: "Fix the field or policy that the message names",
	},
}

// requestAdvice is for the reasons of EtcdOpsRequests.
var requestAdvice = adviceTable{
	backupsv1alpha1.ReasonRetrying: jobAdvice[backupsv1alpha1.ReasonRetrying],
	opsv1alpha1.ReasonDowntimeNotAllowed: {
		text:    "Scale to three members, or accept that etcd is unavailable meanwhile",
		addFlag: "--allow-downtime",
		noRetry: true,
	},
	opsv1alpha1.ReasonMemberNotFound: {
		text:    "Use the name of a current member",
		command: showStatus,
		noRetry: true,
	},
	opsv1alpha1.ReasonRevisionAhead: {
		text:    "Give an earlier revision, or none for the current one",
		noRetry: true,
	},
	opsv1alpha1.ReasonClusterNotFound: noSuchEtcd,
	opsv1alpha1.ReasonClusterParked:   scaleUpCluster,
	opsv1alpha1.ReasonOnlyMember: {
		text: "Set the chart value replicas to 3 first",
	},
	opsv1alpha1.ReasonStorageInMemory: {
		text:    "Replace each member with 'ops replace-member'",
		command: showStatus,
		noRetry: true,
	},
	opsv1alpha1.ReasonDatabaseFull:  databaseFull,
	opsv1alpha1.ReasonMemberCorrupt: replaceCorruptMember,
	opsv1alpha1.ReasonNodeUnavailable: {
		text: "Uncordon or add a node, or replace the member with 'ops replace-member'",
	},
	opsv1alpha1.ReasonMembersNotAdmitted: notAdmitted,
	opsv1alpha1.ReasonNotEnoughSpace: {
		text: "Raise the chart value size to what the message names",
	},
	opsv1alpha1.ReasonFollowsGit: {
		text:    "Commit the change instead. If you have",
		command: "cozy-etcd why etcd/ETCD",
		noRetry: true,
	},
	opsv1alpha1.ReasonPodsEnded: {
		text:    "Restart the members. No data is lost",
		command: "cozy-etcd ops restart --etcd=ETCD",
	},
	opsv1alpha1.ReasonControllerLeaves: {
		text: "Install the controller again. The request then continues",
	},
	opsv1alpha1.ReasonStopped: {
		text:    "The request was stopped on purpose. Check the members",
		command: showStatus,
	},
}

// backupAdvice is for the reasons of Backups.
var backupAdvice = adviceTable{
	backupsv1alpha1.ReasonMemoryTooSmall:          raiseMemory,
	backupsv1alpha1.ReasonVerificationInterrupted: raiseMemory,
	backupsv1alpha1.ReasonWriteUnfinished:         chooseAnother,
	backupsv1alpha1.ReasonKeysMissing: {
		text: "Restore the Secrets of the named control planes, and back up again",
	},
	backupsv1alpha1.ReasonSealingFailed: {
		text: "Fix the error in the message, and back up again",
	},
}

// planAdvice is for the reasons of Plans.
var planAdvice = adviceTable{
	backupsv1alpha1.ReasonScheduleInvalid: {
		text: "Correct spec.schedule.cron or the Plan's name, as the message says",
	},
	backupsv1alpha1.ReasonApplicationNotFound: {
		text:    "Install the etcd, or correct spec.applicationRef.name",
		command: "get etcdclusters",
	},
	backupsv1alpha1.ReasonRetentionInvalid: {
		text: "Correct the retention rule. Until then, no Backup is deleted",
	},
	backupsv1alpha1.ReasonFailed: {
		text: "Fix the policy or quota that rejects the Plan's BackupJobs",
	},
	backupsv1alpha1.ReasonRunSkipped: {
		text:    "A skipped run is not repeated. To back up now",
		command: backUpNow,
	},
	backupsv1alpha1.ReasonRunMissed: {
		text:    "A missed run is not repeated. To back up now",
		command: backUpNow,
	},
}

// gitopsAdvice is for the reasons of an Etcd in GitOps mode.
var gitopsAdvice = adviceTable{
	gitopsv1alpha1.ReasonSpecRefused: {
		text: "Commit a spec that corrects what the message names",
	},
	gitopsv1alpha1.ReasonVolumeShrinks: {
		text: "Commit the current size of the volumes",
	},
	gitopsv1alpha1.ReasonRequestFailed: {
		text: "Commit another value, or delete the failed request to retry it",
	},
	gitopsv1alpha1.ReasonDataStoreInUse: {
		text: "Delete or migrate the control planes that use the etcd",
	},
	gitopsv1alpha1.ReasonClusterDeleted: {
		text:    "Recreate the Etcd to get an empty cluster, or restore a Backup",
		command: listBackups,
	},
	gitopsv1alpha1.ReasonBootstrapFailed: {
		text: "Fix what kept the first member from starting, and then delete the EtcdCluster",
	},
}
