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

	Started, Ended, Succeeded bool
	// Committed means that deleting the object is known not to stop the operation. The status lags, so false does not mean the opposite.
	Committed bool
}

// committedReasons are reported only after a restore has recorded its intent to delete or write, or its outcome.
var committedReasons = []string{
	backupsv1alpha1.ReasonWaitingForDeletion, backupsv1alpha1.ReasonWriting, backupsv1alpha1.ReasonWaking,
	backupsv1alpha1.ReasonRestartingConsumers,
}

// StateOf returns the state of a BackupJob, RestoreJob or EtcdOpsRequest. For other kinds it is empty.
func StateOf(o client.Object) State {
	var s State
	var conditions []metav1.Condition
	switch o := o.(type) {
	case *backupsv1alpha1.BackupJob:
		conditions = o.Status.Conditions
		s = State{
			Phase: string(o.Status.Phase), Message: o.Status.Message, Started: o.Status.StartedAt != nil, Ended: o.Status.Phase.Terminal(),
			Succeeded: o.Status.Phase == backupsv1alpha1.BackupJobSucceeded,
		}
	case *backupsv1alpha1.RestoreJob:
		conditions = o.Status.Conditions
		s = State{
			Phase: string(o.Status.Phase), Message: o.Status.Message, Started: o.Status.StartedAt != nil,
			// Any client can write a final phase. That alone does not end a restore.
			Ended:     o.Status.Phase.Terminal() && !meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionReconciling),
			Succeeded: o.Status.Phase == backupsv1alpha1.RestoreJobSucceeded,
			Committed: meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionDeleted) != nil ||
				slices.Contains(committedReasons, Ready(conditions).Reason),
		}
	case *opsv1alpha1.EtcdOpsRequest:
		conditions = o.Status.Conditions
		s = State{
			Phase: string(o.Status.Phase), Message: o.Status.Message, Started: o.Status.StartedAt != nil, Ended: o.Status.Phase.Terminal(),
			Succeeded: o.Status.Phase == opsv1alpha1.Successful, Committed: o.Status.RestoreJob != "",
		}
	}
	ready := Ready(conditions)
	s.Reason, s.Succeeded = ready.Reason, s.Succeeded && s.Ended && ready.Status != metav1.ConditionFalse
	return s
}

// Ready returns the Ready condition, or an empty one.
func Ready(conditions []metav1.Condition) metav1.Condition {
	return Condition(conditions, backupsv1alpha1.ConditionReady)
}

// Condition returns the condition of a type, or an empty one.
func Condition(conditions []metav1.Condition, conditionType string) metav1.Condition {
	return status.Find(conditions, conditionType)
}
