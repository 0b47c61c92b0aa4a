package kinds

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// State summarizes the status of an operation.
type State struct {
	Phase string
	// Reason is that of the Ready condition. It is empty until a controller has seen the object.
	Reason  string
	Message string

	Started   bool
	Ended     bool
	Succeeded bool
	// Committed means that the operation would continue even if its object were deleted. The status lags behind, so an
	// operation may be committed although this is false.
	Committed bool
}

// committedReasons show that a restore can no longer be aborted. The restore has then saved its outcome, or its intent
// to delete the cluster or to write keys.
var committedReasons = []string{
	backupsv1alpha1.ReasonWaitingForDeletion,
	backupsv1alpha1.ReasonWriting,
	backupsv1alpha1.ReasonWaking,
	backupsv1alpha1.ReasonRestartingConsumers,
}

// StateOf returns the state of a BackupJob, RestoreJob or EtcdOpsRequest, or of the verification of a Backup. For other
// kinds it is empty.
func StateOf(o client.Object) State {
	var state State
	var ready metav1.Condition
	switch o := o.(type) {
	case *backupsv1alpha1.BackupJob:
		state = stateOfBackupJob(o)
		ready = Ready(o.Status.Conditions)
	case *backupsv1alpha1.RestoreJob:
		state = stateOfRestoreJob(o)
		ready = Ready(o.Status.Conditions)
	case *backupsv1alpha1.Backup:
		state = stateOfVerification(o)
		ready = Ready(o.Status.Conditions)
	case *opsv1alpha1.EtcdOpsRequest:
		state = stateOfRequest(o)
		ready = Ready(o.Status.Conditions)
	}

	state.Reason = ready.Reason
	// Any client can write the phase, so a successful phase counts only if the conditions do not contradict it.
	if !state.Ended || ready.Status == metav1.ConditionFalse {
		state.Succeeded = false
	}
	return state
}

func stateOfBackupJob(job *backupsv1alpha1.BackupJob) State {
	return State{
		Phase:     string(job.Status.Phase),
		Message:   job.Status.Message,
		Started:   job.Status.StartedAt != nil,
		Ended:     job.Status.Phase.Terminal(),
		Succeeded: job.Status.Phase == backupsv1alpha1.BackupJobSucceeded,
	}
}

func stateOfRestoreJob(job *backupsv1alpha1.RestoreJob) State {
	conditions := job.Status.Conditions
	// Any client can write a final phase. That alone does not end a restore.
	stillRunning := meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionReconciling)
	reachedDeletion := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionDeleted) != nil
	return State{
		Phase:     string(job.Status.Phase),
		Message:   job.Status.Message,
		Started:   job.Status.StartedAt != nil,
		Ended:     job.Status.Phase.Terminal() && !stillRunning,
		Succeeded: job.Status.Phase == backupsv1alpha1.RestoreJobSucceeded,
		Committed: reachedDeletion || slices.Contains(committedReasons, Ready(conditions).Reason),
	}
}

// stateOfVerification describes the checks that a Backup waits for: its first check, and a requested verification.
func stateOfVerification(backup *backupsv1alpha1.Backup) State {
	verification := backupsv1alpha1.VerificationOf(backup)
	state := State{
		Phase:     verification.Level,
		Message:   "waiting for the controller's result",
		Ended:     !verification.Pending() && !verification.Requested(),
		Succeeded: meta.IsStatusConditionTrue(backup.Status.Conditions, backupsv1alpha1.ConditionRestorable),
	}

	// An Unknown condition says what has blocked the last attempt. The lowest level is nearest to the cause.
	for _, kind := range []string{
		backupsv1alpha1.ConditionRestorable, backupsv1alpha1.ConditionVerified, backupsv1alpha1.ConditionStored,
	} {
		if condition := Condition(backup.Status.Conditions, kind); condition.Status == metav1.ConditionUnknown {
			state.Message = condition.Message
			state.Succeeded = false
		}
	}
	return state
}

func stateOfRequest(request *opsv1alpha1.EtcdOpsRequest) State {
	return State{
		Phase:     string(request.Status.Phase),
		Message:   request.Status.Message,
		Started:   request.Status.StartedAt != nil,
		Ended:     request.Status.Phase.Terminal(),
		Succeeded: request.Status.Phase == opsv1alpha1.Successful,
		Committed: request.Status.RestoreJob != "",
	}
}

// Ready returns the Ready condition, or an empty one.
func Ready(conditions []metav1.Condition) metav1.Condition {
	return Condition(conditions, backupsv1alpha1.ConditionReady)
}

// Condition returns the condition of a type, or an empty one.
func Condition(conditions []metav1.Condition, conditionType string) metav1.Condition {
	return status.Find(conditions, conditionType)
}
