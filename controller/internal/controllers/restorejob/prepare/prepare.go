// Package prepare leads from the RestoreJob to the intent to delete. Whatever ends a restore here leaves the cluster as it was.
package prepare

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Preparing makes the changes before the deletion.
type Preparing struct{ *world.World }

// preparation names a change of this phase and who makes it.
func preparation(name string, do func(Preparing, context.Context) error) step.Action {
	return step.Action{Name: name, Do: func(w *world.World, ctx context.Context) error { return do(Preparing{w}, ctx) }}
}

// ReversibleRows apply from the capture to the recorded intent to delete. Each end among them resumes the release and leaves the live cluster as it was.
var ReversibleRows = []step.Row{
	statemachine.On("Abort", func(s state.Observed) bool { return s.Job.Deleting }, abort),
	statemachine.On("AbortOverruled", func(s state.Observed) bool { return s.Overruled() }, abortOverruled),
	statemachine.On("AbortNamespace", func(s state.Observed) bool { return s.Namespace.Terminating }, abortNamespace),
	statemachine.On("AbortRelease", func(s state.Observed) bool { return s.ReleaseGoing() }, abortRelease),
	statemachine.On("AbortCluster", func(s state.Observed) bool { return s.Cluster != nil && s.Cluster.Deleting }, abortCluster),
	statemachine.On("AbortNotRunning", func(s state.Observed) bool { return !replaces(s) && !s.Latched() }, leftAsItIs(refuseNotRunning)),
	statemachine.On("AbortForeignRelease", func(s state.Observed) bool { return replaces(s) && s.Release != nil && s.Release.Elsewhere != "" }, leftAsItIs(refuseForeignRelease)),
	statemachine.On("AbortUnsafeRelease", func(s state.Observed) bool { return replaces(s) && s.Release != nil && s.Release.Unsafe != "" }, leftAsItIs(refuseUnsafeRelease)),
	statemachine.On("AbortParked", func(s state.Observed) bool { return s.Checkpoint.Parked }, leftAsItIs(refuseParked)),
	statemachine.On("Unfenced", func(s state.Observed) bool { return s.Expired() && s.Lock.Fenced && !s.Gates.Fenced }, unfenced),
	statemachine.On("ExpiredReversible", func(s state.Observed) bool { return s.Expired() }, expiredReversible),
	statemachine.On("ScratchBusy", func(s state.Observed) bool { return s.Checkpoint.Unwritten && s.Checkpoint.Waited >= MaxUnwrittenWait }, scratchBusy),
	statemachine.On("AwaitLock", func(s state.Observed) bool { return s.Behind() }, queue),
	statemachine.On("LockAgain", func(s state.Observed) bool { return !s.Lock.Mine }, step.TakeLock),
	statemachine.On("Recapture", func(s state.Observed) bool { return s.Stale() }, recapture),
	statemachine.On("Announce", func(s state.Observed) bool { return s.Job.Announced != s.Checkpoint.SHA256 }, announce),
	statemachine.On("NoteWaiting", func(s state.Observed) bool { return s.Checkpoint.Unnoted >= state.WorthNoting }, noteWaiting),
	statemachine.On("AwaitProof", func(s state.Observed) bool { return !s.Gates.Proven && s.Working }, AwaitProof),
	statemachine.On("Prove", func(s state.Observed) bool { return !s.Gates.Proven }, prove),
	statemachine.On("Report", func(s state.Observed) bool { return s.MayReport() }, writeReport),
	statemachine.On("Unfit", func(s state.Observed) bool { return s.Unfit != nil }, unfit),
	statemachine.On("DryRun", func(s state.Observed) bool { return s.Checkpoint.DryRun }, endDryRun),
	statemachine.On("IntendPrepare", func(s state.Observed) bool { return replaces(s) && s.Checkpoint.PreparedKey == "" }, intendPrepare),
	statemachine.On("AwaitPrepared", func(s state.Observed) bool { return !s.Gates.Prepared && s.Working }, awaitPrepared),
	statemachine.On("Prepare", func(s state.Observed) bool { return !s.Gates.Prepared }, prepare),
}

// replaces tells that the cluster is to be made anew, and not written to.
func replaces(s state.Observed) bool { return !s.Checkpoint.Live() }

// SuspensionRows pause Flux once everything that takes long is done.
var SuspensionRows = []step.Row{
	statemachine.On("IntendSuspend", func(s state.Observed) bool { return s.Release != nil && !s.Checkpoint.SuspendIntended }, intendSuspend),
	statemachine.On("Suspend", func(s state.Observed) bool { return s.Release != nil && !s.Held() }, step.Suspend),
	statemachine.On("WaitIdle", func(s state.Observed) bool { return s.Release != nil && s.Release.Busy }, waitIdle),
}

// PointRows lead to the point of no return.
var PointRows = []step.Row{
	statemachine.On("Fence", func(s state.Observed) bool { return !s.Lock.Fenced }, step.Fence),
	statemachine.On("AwaitFence", func(s state.Observed) bool { return !s.Gates.Fenced }, awaitFence),
	statemachine.On("IntendDelete", step.Always, intendDelete),
}
