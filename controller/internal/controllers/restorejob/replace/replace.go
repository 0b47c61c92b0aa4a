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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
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
	engine.On("Unread", func(s state.Seen) bool { return s.Record == nil }, unread),
	engine.On("Reconsider", state.Seen.Outdated, reconsider),
	engine.On("GiveUp", func(s state.Seen) bool { return s.Namespace.Terminating || s.ReleaseGoing() }, giveUp),
	engine.On("Extend", state.Seen.Overdue, extend),
	engine.On("FenceAgain", func(s state.Seen) bool { return !s.Lock.Fenced || (!s.Lock.Mine && s.Lock.Ahead == "") }, step.Fence),
	engine.On("SuspendAgain", func(s state.Seen) bool { return s.Release != nil && s.Release.Elsewhere == "" && !s.Held() }, step.Suspend),
	engine.On("AnnounceRollback", func(s state.Seen) bool { return s.RollingBack() && !s.Job.RollbackShown }, announceRollback),
	engine.On("Delete", func(s state.Seen) bool {
		return s.Former() && (s.Cluster.UID == s.Record.OldUID || s.Cluster.Failed) && !s.Cluster.Deleting
	}, deleteCluster),
	engine.On("Foreign", func(s state.Seen) bool { return s.Former() && !s.Cluster.Deleting }, foreign),
	engine.On("RollbackStuck", func(s state.Seen) bool { return s.RollingBack() && s.Remains() && s.Expired() }, rollbackStuck),
	engine.On("ExpiredDeleting", func(s state.Seen) bool { return s.Remains() && s.Expired() }, expiredDeleting),
	engine.On("WaitGone", state.Seen.Remains, waitGone),
	engine.On("AnnounceGone", func(s state.Seen) bool { return s.Cluster == nil && !s.Job.Deleted }, announceGone),
	engine.On("Recreate", func(s state.Seen) bool { return s.Cluster == nil }, recreate),
	engine.On("Own", func(s state.Seen) bool { return !s.Cluster.Owned }, step.Own),
	engine.On("RolledBack", func(s state.Seen) bool { return s.RollingBack() && s.Whole() }, rolledBack),
	engine.On("RollbackFailed", func(s state.Seen) bool { return s.RollingBack() && s.Failure() != "" }, rollbackFailed),
	engine.On("RolledBackIncomplete", func(s state.Seen) bool { return s.RollingBack() && s.Expired() }, rolledBackSlow),
	engine.On("RollBack", func(s state.Seen) bool { return s.Rollable() && s.Failure() != "" }, rollBack),
	engine.On("BootstrapFailed", func(s state.Seen) bool { return s.Cluster.BootstrapFailed != "" }, bootstrapFailed),
	engine.On("Disarm", state.Seen.Disarms, disarm),
	engine.On("Defragment", func(s state.Seen) bool { return s.Swollen() != "" }, defragment),
	engine.On("Whole", state.Seen.Whole, whole),
	engine.On("ExpiredNoQuorum", func(s state.Seen) bool { return s.Expired() && s.Cluster.ClusterID == "" }, expiredNoQuorum),
	engine.On("ExpiredMismatch", func(s state.Seen) bool { return s.Expired() && s.Wrong() != "" }, expiredMismatch),
	engine.On("ExpiredIncomplete", state.Seen.Expired, expiredIncomplete),
	engine.On("Verify", state.Seen.Complete, verify),
	engine.On("WaitServing", func(s state.Seen) bool { return s.Cluster.ClusterID != "" && !s.Job.Serving && len(s.Members) > 0 }, waitServing),
	engine.On("WaitMembers", func(state.Seen) bool { return true }, waitMembers),
}

func unread(state.Seen) step.Decision {
	return step.Wait(step.Recheck, backupsv1alpha1.ReasonProgressing, "neither the request nor the record was read")
}

func giveUp(s state.Seen) step.Decision {
	what := "the namespace"
	if !s.Namespace.Terminating {
		what = "the HelmRelease"
	}
	return step.Conclude(state.OutcomeFacts{Reason: backupsv1alpha1.ReasonAborted, Resume: true, Message: fmt.Sprintf(
		"%s was deleted: the former cluster is deleted and nothing is brought back; the Backup is still there", what)})
}

func reconsider(state.Seen) step.Decision {
	return step.Intend(ActionReconsider, backupsv1alpha1.ReasonDeleting, "the EtcdCluster is still there, and something may have changed since: checking everything again")
}

func extend(s state.Seen) step.Decision {
	return step.Intend(ActionExtend, backupsv1alpha1.ReasonProgressing, "the deadline passed while no controller was there: the restore has time until %s", s.GraceUntil().UTC().Format(time.RFC3339))
}
