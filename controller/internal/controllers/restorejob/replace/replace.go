// Package replace deletes the former cluster and brings up the restored one, or, where that fails, the one that was there before.
package replace

import (
	"context"
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// replacing makes those from the intent to delete on.
type replacing struct{ *world.World }

// replacement names a change of this phase and who makes it.
func replacement(name string, do func(replacing, context.Context) error) step.Action {
	return step.Action{Name: name, Do: func(w *world.World, ctx context.Context) error { return do(replacing{w}, ctx) }}
}

// DeletedRows apply from the recorded intent to delete on. Once it is carried out there is no way back, so the deletion of the RestoreJob changes nothing here:
// the restore runs to its end. The last row always applies.
var DeletedRows = []step.Row{
	statemachine.On("Unread", func(s state.Observed) bool { return s.Checkpoint == nil }, unread),
	statemachine.On("Reconsider", state.Observed.Outdated, reconsider),
	statemachine.On("GiveUp", func(s state.Observed) bool { return s.Namespace.Terminating || s.ReleaseGoing() }, giveUp),
	statemachine.On("Extend", state.Observed.Overdue, extend),
	statemachine.On("FenceAgain", func(s state.Observed) bool { return !s.Lock.Fenced || (!s.Lock.Mine && s.Lock.Ahead == "") }, step.Fence),
	statemachine.On("SuspendAgain", func(s state.Observed) bool { return s.Release != nil && s.Release.Elsewhere == "" && !s.Held() }, step.Suspend),
	statemachine.On("AnnounceRollback", func(s state.Observed) bool { return s.RollingBack() && !s.Job.RollbackShown }, announceRollback),
	statemachine.On("Delete", func(s state.Observed) bool {
		return s.Former() && (s.Cluster.UID == s.Checkpoint.OldUID || s.Cluster.Failed) && !s.Cluster.Deleting
	}, deleteCluster),
	statemachine.On("Foreign", func(s state.Observed) bool { return s.Former() && !s.Cluster.Deleting }, foreign),
	statemachine.On("RollbackStuck", func(s state.Observed) bool { return s.RollingBack() && s.Remains() && s.Expired() }, rollbackStuck),
	statemachine.On("ExpiredDeleting", func(s state.Observed) bool { return s.Remains() && s.Expired() }, expiredDeleting),
	statemachine.On("WaitGone", state.Observed.Remains, waitGone),
	statemachine.On("AnnounceGone", func(s state.Observed) bool { return s.Cluster == nil && !s.Job.Deleted }, announceGone),
	statemachine.On("Recreate", func(s state.Observed) bool { return s.Cluster == nil }, recreate),
	statemachine.On("Own", func(s state.Observed) bool { return !s.Cluster.Owned }, step.Own),
	statemachine.On("RolledBack", func(s state.Observed) bool { return s.RollingBack() && s.Whole() }, rolledBack),
	statemachine.On("RollbackFailed", func(s state.Observed) bool { return s.RollingBack() && s.Failure() != "" }, rollbackFailed),
	statemachine.On("RolledBackIncomplete", func(s state.Observed) bool { return s.RollingBack() && s.Expired() }, rolledBackSlow),
	statemachine.On("RollBack", func(s state.Observed) bool { return s.Rollable() && s.Failure() != "" }, rollBack),
	statemachine.On("BootstrapFailed", func(s state.Observed) bool { return s.Cluster.BootstrapFailed != "" }, bootstrapFailed),
	statemachine.On("Disarm", state.Observed.Disarms, disarm),
	statemachine.On("Defragment", func(s state.Observed) bool { return s.Swollen() != "" }, defragment),
	statemachine.On("Whole", state.Observed.Whole, whole),
	statemachine.On("ExpiredNoQuorum", func(s state.Observed) bool { return s.Expired() && s.Cluster.ClusterID == "" }, expiredNoQuorum),
	statemachine.On("ExpiredMismatch", func(s state.Observed) bool { return s.Expired() && s.Wrong() != "" }, expiredMismatch),
	statemachine.On("ExpiredIncomplete", state.Observed.Expired, expiredIncomplete),
	statemachine.On("Verify", state.Observed.Complete, verify),
	statemachine.On("WaitServing", func(s state.Observed) bool { return s.Cluster.ClusterID != "" && !s.Job.Serving && len(s.Members) > 0 }, waitServing),
	statemachine.On("WaitMembers", func(state.Observed) bool { return true }, waitMembers),
}

func unread(state.Observed) step.Decision {
	return step.Wait(step.Recheck, backupsv1alpha1.ReasonProgressing, "neither the request nor the record was read")
}

func giveUp(s state.Observed) step.Decision {
	what := "the namespace"
	if !s.Namespace.Terminating {
		what = "the HelmRelease"
	}
	return step.Conclude(state.OutcomeFacts{Reason: backupsv1alpha1.ReasonAborted, Resume: true, Message: fmt.Sprintf(
		"%s was deleted: the former cluster is deleted and nothing is brought back; the Backup is still there", what)})
}

func reconsider(state.Observed) step.Decision {
	return step.Intend(ActionReconsider, backupsv1alpha1.ReasonDeleting, "the EtcdCluster is still there, and something may have changed since: checking everything again")
}

func extend(s state.Observed) step.Decision {
	return step.Intend(ActionExtend, backupsv1alpha1.ReasonProgressing, "the deadline passed while no controller was there: the restore has time until %s", s.GraceUntil().UTC().Format(time.RFC3339))
}
