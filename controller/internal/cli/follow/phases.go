package follow

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// These are the phases that the code refers to by name. A phase is only a text for users, and is not stored.
const (
	phaseStarting         = "Starting"
	phaseRunning          = "Running"
	phaseWaitingForLock   = "Waiting for the lock"
	phaseWaitingForQuorum = "Waiting for quorum"
	phaseSafetySnapshot   = "Taking a safety snapshot"
	phaseFirstMember      = "Starting the first member"
)

// phaseOf names what an operation is doing. It returns "" if the status does not say, for example while a step is
// retried.
func phaseOf(o client.Object, state kinds.State) string {
	switch state.Reason {
	case "":
		return phaseStarting
	case backupsv1alpha1.ReasonWaitingForLock:
		return phaseWaitingForLock
	case backupsv1alpha1.ReasonWaitingForCozystackRestore:
		return "Waiting for Cozystack's restore"
	}

	switch o := o.(type) {
	case *backupsv1alpha1.RestoreJob:
		return restorePhase(state, o.Status.Conditions)
	case *opsv1alpha1.EtcdOpsRequest:
		return requestPhase(o, state)
	case *backupsv1alpha1.Backup:
		if state.Phase == backupsv1alpha1.VerificationPending {
			return "Waiting for the Backup's first check"
		}
		return "Verifying the snapshot, and starting an etcd from it"
	}
	return backupPhases[state.Reason]
}

// backupPhases has the phase for each reason of a BackupJob's Ready condition.
var backupPhases = map[string]string{
	backupsv1alpha1.ReasonProgressing:           phaseStarting,
	backupsv1alpha1.ReasonWaitingForWindow:      "Waiting for the schedule's window",
	backupsv1alpha1.ReasonWaitingForBackupClass: "Waiting for the BackupClass",
	backupsv1alpha1.ReasonWaitingForStrategy:    "Waiting for the strategy",
	backupsv1alpha1.ReasonClusterNotFound:       "Waiting for the EtcdCluster",
	backupsv1alpha1.ReasonWaitingForQuorum:      phaseWaitingForQuorum,
	backupsv1alpha1.ReasonWaitingForCredentials: "Waiting for credentials",
	backupsv1alpha1.ReasonWaitingForCertificate: "Waiting for the server certificate",
	backupsv1alpha1.ReasonWaitingForSlot:        "Waiting for other snapshots",
	backupsv1alpha1.ReasonSnapshotPending:       "Taking the snapshot",
	backupsv1alpha1.ReasonSnapshotRunning:       "Taking the snapshot",
}

// restorePhases has the phase for each reason of a RestoreJob's Ready condition.
var restorePhases = map[string]string{
	backupsv1alpha1.ReasonWaitingForChangeLog:   "Waiting for the change log",
	backupsv1alpha1.ReasonReadingChangeLog:      "Finding the state to restore",
	backupsv1alpha1.ReasonProving:               "Verifying the snapshot",
	backupsv1alpha1.ReasonReporting:             "Verifying the snapshot",
	backupsv1alpha1.ReasonPreparing:             "Preparing the data",
	backupsv1alpha1.ReasonWaitingForQuorum:      phaseWaitingForQuorum,
	backupsv1alpha1.ReasonWaitingForCertificate: phaseSafetySnapshot,
	backupsv1alpha1.ReasonSnapshotRunning:       phaseSafetySnapshot,
	backupsv1alpha1.ReasonCheckingDownload:      "Checking the download",
	backupsv1alpha1.ReasonSuspending:            "Suspending the HelmRelease",
	backupsv1alpha1.ReasonFencing:               "Setting the fence",
	backupsv1alpha1.ReasonFenceMissing:          "Setting the fence",
	backupsv1alpha1.ReasonDeleting:              "Deleting the previous cluster",
	backupsv1alpha1.ReasonWaitingForDeletion:    "Deleting the previous cluster",
	backupsv1alpha1.ReasonRecreating:            phaseFirstMember,
	backupsv1alpha1.ReasonWaitingForMembers:     phaseFirstMember,
	backupsv1alpha1.ReasonVerifying:             "Verifying the members",
	backupsv1alpha1.ReasonDisarming:             "Clearing the NOSPACE alarm",
	backupsv1alpha1.ReasonDefragmenting:         "Defragmenting",
	backupsv1alpha1.ReasonSleeping:              "Scaling the control plane to zero",
	backupsv1alpha1.ReasonWriting:               "Writing the keys",
	backupsv1alpha1.ReasonReadingBack:           "Checking the result",
	backupsv1alpha1.ReasonWaking:                "Scaling the control plane back up",
	backupsv1alpha1.ReasonResuming:              "Resuming the HelmRelease",
	backupsv1alpha1.ReasonUninstalling:          "Waiting for Flux to uninstall",
	backupsv1alpha1.ReasonRestartingConsumers:   "Restarting the API servers",
}

// restorePhase names what a RestoreJob is doing. Some reasons occur in several phases. The job's other conditions then
// decide.
func restorePhase(state kinds.State, conditions []metav1.Condition) string {
	rolledBack := kinds.Condition(conditions, backupsv1alpha1.ConditionRolledBack)
	if state.Reason == backupsv1alpha1.ReasonRollingBack || rolledBack.Reason == backupsv1alpha1.ReasonRollingBack {
		return "Rolling back"
	}

	// The safety snapshot is verified like the restored snapshot and with the same reason, but after the report.
	reported := kinds.Condition(conditions, backupsv1alpha1.ConditionReported)
	verifiesAgain := state.Reason == backupsv1alpha1.ReasonProving && reported.Reason != ""
	safetyCopied := kinds.Condition(conditions, backupsv1alpha1.ConditionSafetyCopied)
	if verifiesAgain && safetyCopied.Reason == backupsv1alpha1.ReasonSnapshotRunning {
		return phaseSafetySnapshot
	}

	phase := restorePhases[state.Reason]
	serving := kinds.Condition(conditions, backupsv1alpha1.ConditionServing)
	if phase == phaseFirstMember && serving.Status == metav1.ConditionTrue {
		return "Serving clients, waiting for all members"
	}
	return phase
}

// requestPhase names what an EtcdOpsRequest is doing.
func requestPhase(request *opsv1alpha1.EtcdOpsRequest, state kinds.State) string {
	if request.Status.Phase == opsv1alpha1.Proposed {
		if request.Queued() {
			return "Queued"
		}
		if request.AwaitsApproval() {
			return "Waiting for approval"
		}
		return phaseStarting
	}

	switch {
	case state.Reason == opsv1alpha1.ReasonReadingVolumes:
		return "Reading the volumes"
	case state.Reason == opsv1alpha1.ReasonCarried:
		// Another request applies this request's change in its own rolling restart.
		return "Carried by " + request.Status.CarriedBy
	case !state.Started, state.Reason == opsv1alpha1.ReasonWaitingForQuorum:
		return "Waiting for the cluster"
	case state.Reason == opsv1alpha1.ReasonWaitingForSleep:
		return "Scaling the control planes to zero"
	case state.Reason == opsv1alpha1.ReasonWaitingForRestore:
		return "Recreating the cluster"
	case state.Reason == opsv1alpha1.ReasonMemberNotBack:
		return "Rolling back"
	}
	return mainPhase(request)
}

// mainPhase names the work of an EtcdOpsRequest's type. For a rolling restart, it returns "" unless the status names a
// member that is restarting.
func mainPhase(request *opsv1alpha1.EtcdOpsRequest) string {
	switch request.Spec.Type {
	case opsv1alpha1.Restart, opsv1alpha1.VerticalScaling, opsv1alpha1.Reconfigure, opsv1alpha1.UpdateVersion:
		if member := request.Status.Restarting; member != "" {
			return "Restarting " + member
		}
		return ""
	case opsv1alpha1.Compact:
		return "Compacting"
	case opsv1alpha1.Defragment:
		return "Defragmenting"
	case opsv1alpha1.ReplaceMember:
		return "Replacing " + request.Spec.Member
	}
	return phaseRunning
}
