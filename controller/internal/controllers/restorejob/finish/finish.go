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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
)

// finishing makes those once it is decided how the restore ends.
type finishing struct{ *world.World }

// ending names a change of this phase and who makes it.
func ending(name string, do func(finishing, context.Context) error) step.Action {
	return step.Action{Name: name, Do: func(w *world.World, ctx context.Context) error { return do(finishing{w}, ctx) }}
}

// DecidedRows carry out an outcome. The order matters: what the outside sees is put right before the status says so.
var DecidedRows = []step.Row{
	engine.On("PutBackDeadline", func(s state.Seen) bool { return s.Ours() && !s.Cluster.Deleting && s.Cluster.DeadlineRaised }, putBackDeadline),
	engine.On("Disown", func(s state.Seen) bool { return s.Ours() && !s.Cluster.Deleting && !s.Cluster.Owned }, step.Own),
	engine.On("Remember", state.Seen.Forgets, remember),
	engine.On("GiveVolumesBack", state.Seen.Unneeded, giveVolumesBack),
	engine.On("KeepRecord", func(s state.Seen) bool { return !s.Record.Outcome.Keep && s.LastPlace() }, keepRecord),
	engine.On("Uninstall", func(s state.Seen) bool { return s.Uninstalls() && s.Release.UninstallSince.IsZero() }, uninstall),
	engine.On("AwaitUninstall", func(s state.Seen) bool { return s.Uninstalls() && s.Now.Before(s.Release.UninstallBy()) }, awaitUninstall),
	engine.On("UninstallLeft", func(s state.Seen) bool { return s.Uninstalls() && s.Record.Left == "" }, uninstallLeft),
	engine.On("Resume", func(s state.Seen) bool {
		return s.Release != nil && s.MayResume() && (s.Release.Finalizer || s.Release.Marked)
	}, resume),
	engine.On("LeaveSuspended", func(s state.Seen) bool { return s.Release != nil && !s.MayResume() && s.Release.Finalizer }, leaveSuspended),
	engine.On("LiftFence", func(s state.Seen) bool { return s.Lock.Mine && s.Lock.Fence && s.Lifts() }, liftFence),
	engine.On("ListConsumers", func(s state.Seen) bool { return s.Restarting() && !s.Consumers.Listed }, listConsumers),
	engine.On("NoteConsumers", func(s state.Seen) bool { return s.Restarting() && s.Consumers.Changed }, noteConsumers),
	engine.On("TellConsumers", func(s state.Seen) bool { return s.Restarting() && !s.Consumers.Told }, tellConsumers),
	engine.On("Evict", func(s state.Seen) bool { return s.Restarting() && s.Consumers.Next != "" }, evict),
	engine.On("WaitConsumers", func(s state.Seen) bool { return s.Restarting() && s.Consumers.Waiting != "" }, waitConsumers),
	engine.On("Succeeded", func(s state.Seen) bool { return s.Record.Outcome.Succeeded }, succeeded),
	engine.On("Failed", step.Always, failed),
}

// EndedRows clean up behind a finished job. The record goes last, since everything else can be found again with it.
var EndedRows = []step.Row{
	engine.On("Finished", func(s state.Seen) bool { return !s.HoldsJob() }, nothing),
	engine.On("Discard", func(s state.Seen) bool {
		return state.Decided(s) && s.Record.PreparedKey != "" && !s.StartsFrom(s.Record.PreparedKey)
	}, discard),
	engine.On("DiscardSafety", func(s state.Seen) bool { return state.Decided(s) && s.Safety.Key != "" && !s.StartsFrom(s.Safety.Key) }, discardSafety),
	engine.On("DropSnapshot", func(s state.Seen) bool {
		return state.Decided(s) && s.Safety.Exists && !s.Safety.Complete && s.Safety.Problem == ""
	}, dropSnapshot),
	engine.On("Unlock", func(s state.Seen) bool { return s.Lock.Mine }, step.Unlock),
	engine.On("ForgetSuperseded", func(s state.Seen) bool {
		return state.Decided(s) && s.Record.Outcome.Succeeded && !s.Record.DryRun && s.Record.Superseded != ""
	}, forgetSuperseded),
	engine.On("Forget", func(s state.Seen) bool { return state.Decided(s) && !s.Record.Outcome.Keep && !s.Record.CopiesOnly }, forget),
	engine.On("ResumeLost", func(s state.Seen) bool { return s.Lost() && s.Latched() }, resume),
	engine.On("LeaveLost", state.Seen.Lost, leaveSuspended),
	engine.On("LetGo", step.Always, letGo),
}

// LeavingRows are for a job that has run before, or that is deleted before it has changed anything.
var LeavingRows = []step.Row{
	engine.On("PutPhaseBack", state.Seen.Cleared, putPhaseBack),
	engine.On("UnlockUntouched", func(s state.Seen) bool { return s.Record == nil && s.Job.Deleting && s.Lock.Mine }, step.Unlock),
	engine.On("Gone", func(s state.Seen) bool { return s.Record == nil && s.Job.Deleting && !s.HoldsJob() }, nothing),
	engine.On("DeletedUntouched", func(s state.Seen) bool { return s.Record == nil && s.Job.Deleting }, letGo),
}

func succeeded(s state.Seen) step.Decision {
	message := s.Record.Outcome.Message + s.Stays() + s.Record.WarningsNote()
	return step.Decision{Verb: engine.Succeed, Reason: s.Record.Outcome.Reason, Message: message}
}

func failed(s state.Seen) step.Decision {
	return step.Fail(s.Record.Outcome.Reason, "%s%s", s.Record.Outcome.Message, s.Stays())
}

func nothing(state.Seen) step.Decision { return step.Decision{Verb: engine.Rest} }

func putPhaseBack(s state.Seen) step.Decision {
	switch {
	case s.Job.Verdict == "":
		return step.Fail(backupsv1alpha1.ReasonRunsOnce, "this RestoreJob has run already, but its status does not tell how it ended: see whether the EtcdCluster has the data that you want. "+
			"To restore again, create another RestoreJob")
	case s.Job.Well:
		return step.Decision{Verb: engine.Succeed, Reason: s.Job.Verdict, Message: s.Job.Told}
	}
	return step.Fail(s.Job.Verdict, "%s", s.Job.Told)
}

func letGo(state.Seen) step.Decision {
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
