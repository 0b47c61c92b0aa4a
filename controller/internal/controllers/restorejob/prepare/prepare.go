// Package prepare leads from the RestoreJob to the intent to delete. Whatever ends a restore here leaves the cluster as it was.
package prepare

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
)

// Preparing makes the changes before the deletion.
type Preparing struct{ *world.World }

// preparation names a change of this phase and who makes it.
func preparation(name string, do func(Preparing, context.Context) error) step.Action {
	return step.Action{Name: name, Do: func(w *world.World, ctx context.Context) error { return do(Preparing{w}, ctx) }}
}

// ReversibleRows apply from the capture to the recorded intent to delete. Each end among them resumes the release and leaves the live cluster as it was.
var ReversibleRows = []step.Row{
	engine.On("Abort", func(s state.Seen) bool { return s.Job.Deleting }, abort),
	engine.On("AbortOverruled", func(s state.Seen) bool { return s.Overruled() }, abortOverruled),
	engine.On("AbortNamespace", func(s state.Seen) bool { return s.Namespace.Terminating }, abortNamespace),
	engine.On("AbortRelease", func(s state.Seen) bool { return s.ReleaseGoing() }, abortRelease),
	engine.On("AbortCluster", func(s state.Seen) bool { return s.Cluster != nil && s.Cluster.Deleting }, abortCluster),
	engine.On("AbortNotRunning", func(s state.Seen) bool { return !replaces(s) && !s.Latched() }, leftAsItIs(refuseNotRunning)),
	engine.On("AbortForeignRelease", func(s state.Seen) bool { return replaces(s) && s.Release != nil && s.Release.Elsewhere != "" }, leftAsItIs(refuseForeignRelease)),
	engine.On("AbortUnsafeRelease", func(s state.Seen) bool { return replaces(s) && s.Release != nil && s.Release.Unsafe != "" }, leftAsItIs(refuseUnsafeRelease)),
	engine.On("AbortParked", func(s state.Seen) bool { return s.Record.Parked }, leftAsItIs(refuseParked)),
	engine.On("Unfenced", func(s state.Seen) bool { return s.Expired() && s.Lock.Fenced && !s.Gates.Fenced }, unfenced),
	engine.On("ExpiredReversible", func(s state.Seen) bool { return s.Expired() }, expiredReversible),
	engine.On("ScratchBusy", func(s state.Seen) bool { return s.Record.Unwritten && s.Record.Waited >= MaxUnwrittenWait }, scratchBusy),
	engine.On("AwaitLock", func(s state.Seen) bool { return s.Behind() }, queue),
	engine.On("LockAgain", func(s state.Seen) bool { return !s.Lock.Mine }, step.TakeLock),
	engine.On("Recapture", func(s state.Seen) bool { return s.Stale() }, recapture),
	engine.On("Announce", func(s state.Seen) bool { return s.Job.Announced != s.Record.SHA256 }, announce),
	engine.On("NoteWaiting", func(s state.Seen) bool { return s.Record.Unnoted >= state.WorthNoting }, noteWaiting),
	engine.On("AwaitProof", func(s state.Seen) bool { return !s.Gates.Proven && s.Working }, AwaitProof),
	engine.On("Prove", func(s state.Seen) bool { return !s.Gates.Proven }, prove),
	engine.On("Report", func(s state.Seen) bool { return s.MayReport() }, writeReport),
	engine.On("Unfit", func(s state.Seen) bool { return s.Unfit != nil }, unfit),
	engine.On("DryRun", func(s state.Seen) bool { return s.Record.DryRun }, endDryRun),
	engine.On("IntendPrepare", func(s state.Seen) bool { return replaces(s) && s.Record.PreparedKey == "" }, intendPrepare),
	engine.On("AwaitPrepared", func(s state.Seen) bool { return !s.Gates.Prepared && s.Working }, awaitPrepared),
	engine.On("Prepare", func(s state.Seen) bool { return !s.Gates.Prepared }, prepare),
}

// replaces tells that the cluster is to be made anew, and not written to.
func replaces(s state.Seen) bool { return !s.Record.Live() }

// SuspensionRows pause Flux once everything that takes long is done.
var SuspensionRows = []step.Row{
	engine.On("IntendSuspend", func(s state.Seen) bool { return s.Release != nil && !s.Record.SuspendIntended }, intendSuspend),
	engine.On("Suspend", func(s state.Seen) bool { return s.Release != nil && !s.Held() }, step.Suspend),
	engine.On("WaitIdle", func(s state.Seen) bool { return s.Release != nil && s.Release.Busy }, waitIdle),
}

// PointRows lead to the point of no return.
var PointRows = []step.Row{
	engine.On("Fence", func(s state.Seen) bool { return !s.Lock.Fenced }, step.Fence),
	engine.On("AwaitFence", func(s state.Seen) bool { return !s.Gates.Fenced }, awaitFence),
	engine.On("IntendDelete", step.Always, intendDelete),
}
