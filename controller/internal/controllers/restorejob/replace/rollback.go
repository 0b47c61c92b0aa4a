package replace

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

func rollBack(s state.Observed) step.Decision {
	return step.Intend(ActionRollBack, backupsv1alpha1.ReasonRollingBack, "%s: going back to Backup %q, the state before the restore", status.Brief(s.Failure()), s.Safety.Backup)
}

// rollBack records that the restored cluster is given up, before anything happens to it.
func (w replacing) rollBack(ctx context.Context) error {
	at := metav1.NewTime(w.Now())
	w.Checkpoint.Rollback = &checkpoint.Rollback{
		At: at, FailedUID: w.Cluster.GetUID(), FailedClusterID: w.Seen.Cluster.ClusterID, Cause: status.Brief(w.Seen.Failure()),
	}
	w.Checkpoint.GraceUntil = nil
	w.Checkpoint.Intend(checkpoint.StepRollback, at.Time)
	return w.Records.Save(ctx, w.Checkpoint)
}

func announceRollback(s state.Observed) step.Decision {
	return step.Shown(step.Intend(ActionAnnounceRollback, backupsv1alpha1.ReasonRollingBack, "%s: going back to Backup %q, the state before the restore", s.Checkpoint.Cause, s.Safety.Backup))
}

func rolledBack(s state.Observed) step.Decision {
	return step.Conclude(state.OutcomeFacts{Resume: true, Reason: backupsv1alpha1.ReasonRolledBack, Message: fmt.Sprintf(
		"the restore of Backup %q failed (%s), and the cluster was rolled back: %s the data of Backup %q, taken before the restore. "+
			"Remove the cause and create a new RestoreJob", s.Checkpoint.Backup, s.Checkpoint.Cause, membersHold(s), s.Safety.Backup)})
}

func rolledBackSlow(s state.Observed) step.Decision {
	return step.Conclude(state.OutcomeFacts{Resume: s.Latched(), Reason: backupsv1alpha1.ReasonRolledBack, Message: fmt.Sprintf(
		"the restore of Backup %q failed (%s), and the cluster was rolled back to Backup %q, taken before the restore; it serves but is not whole after %s: %s%s%s. "+
			"It is kept, and its operator goes on", s.Checkpoint.Backup, s.Checkpoint.Cause, s.Safety.Backup, s.Timeout(), s.Progress(), s.Doubt(), s.Trouble())})
}

func rollbackFailed(s state.Observed) step.Decision {
	return step.Conclude(RollbackEnd(s, s.Failure()))
}

func rollbackStuck(s state.Observed) step.Decision {
	return step.Conclude(RollbackEnd(s, fmt.Sprintf("the failed cluster is not gone after %s: %s", s.Timeout(), s.Remaining())))
}

// RollbackEnd is the end of a rollback that failed as well. Nothing is resumed: whatever is there does not hold the data that anybody wants.
func RollbackEnd(s state.Observed, why string) state.OutcomeFacts {
	return state.OutcomeFacts{Keep: true, Reason: backupsv1alpha1.ReasonRollbackFailed, Message: fmt.Sprintf(
		"the restore of Backup %q failed (%s), and so did the way back to Backup %q, the state before: %s. Remove the cause, delete the EtcdCluster if one is there, and "+
			"create a new RestoreJob for either Backup; the captured spec is kept%s", s.Checkpoint.Backup, s.Checkpoint.Cause, s.Safety.Backup, status.Brief(why), state.SuspendedNote(s))}
}
