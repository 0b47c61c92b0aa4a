// Package finish carries out how a restore ends, and cleans up behind it.
package finish

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// finishing makes those once it is decided how the restore ends.
type finishing struct{ *world.World }

// ending names a change of this phase and who makes it.
func ending(name string, do func(finishing, context.Context) error) step.Action {
	return step.Action{Name: name, Do: func(w *world.World, ctx context.Context) error { return do(finishing{w}, ctx) }}
}

// DecidedRows carry out an outcome. The order matters: what the outside sees is put right before the status says so.
var DecidedRows = []step.Row{
	statemachine.On("PutBackDeadline", func(s state.Observed) bool { return s.Ours() && !s.Cluster.Deleting && s.Cluster.DeadlineRaised }, putBackDeadline),
	statemachine.On("Disown", func(s state.Observed) bool { return s.Ours() && !s.Cluster.Deleting && !s.Cluster.Owned }, step.Own),
	statemachine.On("Remember", state.Observed.Forgets, remember),
	statemachine.On("GiveVolumesBack", state.Observed.Unneeded, giveVolumesBack),
	statemachine.On("KeepRecord", func(s state.Observed) bool { return !s.Checkpoint.Outcome.Keep && s.LastPlace() }, keepRecord),
	statemachine.On("Uninstall", func(s state.Observed) bool { return s.Uninstalls() && s.Release.UninstallSince.IsZero() }, uninstall),
	statemachine.On("AwaitUninstall", func(s state.Observed) bool { return s.Uninstalls() && s.Now.Before(s.Release.UninstallBy()) }, awaitUninstall),
	statemachine.On("UninstallLeft", func(s state.Observed) bool { return s.Uninstalls() && s.Checkpoint.Left == "" }, uninstallLeft),
	statemachine.On("Resume", func(s state.Observed) bool {
		return s.Release != nil && s.MayResume() && (s.Release.Finalizer || s.Release.Marked)
	}, resume),
	statemachine.On("LeaveSuspended", func(s state.Observed) bool { return s.Release != nil && !s.MayResume() && s.Release.Finalizer }, leaveSuspended),
	statemachine.On("LiftFence", func(s state.Observed) bool { return s.Lock.Mine && s.Lock.Fence && s.Lifts() }, liftFence),
	statemachine.On("ListConsumers", func(s state.Observed) bool { return s.Restarting() && !s.Consumers.Listed }, listConsumers),
	statemachine.On("NoteConsumers", func(s state.Observed) bool { return s.Restarting() && s.Consumers.Changed }, noteConsumers),
	statemachine.On("TellConsumers", func(s state.Observed) bool { return s.Restarting() && !s.Consumers.Told }, tellConsumers),
	statemachine.On("Evict", func(s state.Observed) bool { return s.Restarting() && s.Consumers.Next != "" }, evict),
	statemachine.On("WaitConsumers", func(s state.Observed) bool { return s.Restarting() && s.Consumers.Waiting != "" }, waitConsumers),
	statemachine.On("Succeeded", func(s state.Observed) bool { return s.Checkpoint.Outcome.Succeeded }, succeeded),
	statemachine.On("Failed", step.Always, failed),
}

// EndedRows clean up behind a finished job. The record goes last, since everything else can be found again with it.
var EndedRows = []step.Row{
	statemachine.On("Finished", func(s state.Observed) bool { return !s.HoldsJob() }, nothing),
	statemachine.On("Discard", func(s state.Observed) bool {
		return state.Decided(s) && s.Checkpoint.PreparedKey != "" && !s.StartsFrom(s.Checkpoint.PreparedKey)
	}, discard),
	statemachine.On("DiscardSafety", func(s state.Observed) bool {
		return state.Decided(s) && s.Safety.Key != "" && !s.StartsFrom(s.Safety.Key)
	}, discardSafety),
	statemachine.On("DropSnapshot", func(s state.Observed) bool {
		return state.Decided(s) && s.Safety.Exists && !s.Safety.Complete && s.Safety.Problem == ""
	}, dropSnapshot),
	statemachine.On("Unlock", func(s state.Observed) bool { return s.Lock.Mine }, step.Unlock),
	statemachine.On("ForgetSuperseded", func(s state.Observed) bool {
		return state.Decided(s) && s.Checkpoint.Outcome.Succeeded && !s.Checkpoint.DryRun && s.Checkpoint.Superseded != ""
	}, forgetSuperseded),
	statemachine.On("Forget", func(s state.Observed) bool {
		return state.Decided(s) && !s.Checkpoint.Outcome.Keep && !s.Checkpoint.CopiesOnly
	}, forget),
	statemachine.On("ResumeLost", func(s state.Observed) bool { return s.Lost() && s.Latched() }, resume),
	statemachine.On("LeaveLost", state.Observed.Lost, leaveSuspended),
	statemachine.On("LetGo", step.Always, letGo),
}

// LeavingRows are for a job that has run before, or that is deleted before it has changed anything.
var LeavingRows = []step.Row{
	statemachine.On("PutPhaseBack", state.Observed.Cleared, putPhaseBack),
	statemachine.On("UnlockUntouched", func(s state.Observed) bool { return s.Checkpoint == nil && s.Job.Deleting && s.Lock.Mine }, step.Unlock),
	statemachine.On("Gone", func(s state.Observed) bool { return s.Checkpoint == nil && s.Job.Deleting && !s.HoldsJob() }, nothing),
	statemachine.On("DeletedUntouched", func(s state.Observed) bool { return s.Checkpoint == nil && s.Job.Deleting }, letGo),
}

func succeeded(s state.Observed) step.Decision {
	message := s.Checkpoint.Outcome.Message + s.Stays() + s.Checkpoint.WarningsNote()
	return step.Decision{Verb: statemachine.Succeed, Reason: s.Checkpoint.Outcome.Reason, Message: message}
}

func failed(s state.Observed) step.Decision {
	return step.Fail(s.Checkpoint.Outcome.Reason, "%s%s", s.Checkpoint.Outcome.Message, s.Stays())
}

func nothing(state.Observed) step.Decision { return step.Decision{Verb: statemachine.Idle} }

func putPhaseBack(s state.Observed) step.Decision {
	switch {
	case s.Job.Verdict == "":
		return step.Fail(backupsv1alpha1.ReasonRunsOnce, "this RestoreJob has run already, but its status does not tell how it ended: see whether the EtcdCluster has the data that you want. "+
			"To restore again, create another RestoreJob")
	case s.Job.Well:
		return step.Decision{Verb: statemachine.Succeed, Reason: s.Job.Verdict, Message: s.Job.Told}
	}
	return step.Fail(s.Job.Verdict, "%s", s.Job.Told)
}

func letGo(state.Observed) step.Decision {
	return step.Do(ActionLetGo, backupsv1alpha1.ReasonSucceeded, "the restore no longer holds its RestoreJob")
}

// letGo also removes the finalizers of Cozystack's driver from a deleted job: it may be gone, and has nothing to clean up behind an etcd.
func (w finishing) letGo(ctx context.Context) error {
	before := w.Job.DeepCopy()
	controllerutil.RemoveFinalizer(w.Job, backupsv1alpha1.RestoreFinalizer)
	if w.Seen.Job.Deleting {
		controllerutil.RemoveFinalizer(w.Job, backupsv1alpha1.CozystackCleanupFinalizer)
		controllerutil.RemoveFinalizer(w.Job, backupsv1alpha1.CozystackVeleroCleanupFinalizer)
	}
	return client.IgnoreNotFound(w.PatchJob(ctx, before))
}
