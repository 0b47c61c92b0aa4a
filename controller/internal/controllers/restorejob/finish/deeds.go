package finish

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
)

// Changes once it is decided how the restore ends.
var (
	ActionLetGo     = ending("LetGo", finishing.letGo) // of the RestoreJob
	ActionLiftFence = ending("LiftFence", finishing.liftFence)

	// The EtcdCluster.
	ActionPutBackDeadline = ending("PutBackDeadline", finishing.putBackDeadline)
	ActionRemember        = ending("Remember", finishing.remember) // what was restored

	// The HelmRelease.
	ActionResume         = ending("Resume", finishing.resume)
	ActionLeaveSuspended = ending("LeaveSuspended", finishing.leaveSuspended) // our finalizer only
	ActionUninstall      = ending("Uninstall", finishing.uninstall)           // the suspension and the mark, not our finalizer

	// The record of the restore.
	ActionUninstallLeft    = step.Action{Name: "UninstallLeft"} // what is left
	ActionKeepRecord       = step.Action{Name: "KeepRecord", Do: step.Noted(func(w *world.World) { w.Checkpoint.Outcome.Keep = true })}
	ActionForgetSuperseded = ending("ForgetSuperseded", finishing.forgetSuperseded) // an older one
	ActionForget           = ending("Forget", func(w finishing, ctx context.Context) error { return w.forget(ctx, w.Checkpoint) })

	// Snapshots and their copies.
	ActionDiscard = ending("Discard", func(w finishing, ctx context.Context) error {
		return w.discard(ctx, w.Checkpoint, w.Checkpoint.Prepared)
	})
	ActionDiscardSafety = ending("DiscardSafety", func(w finishing, ctx context.Context) error {
		return w.discard(ctx, w.Checkpoint, w.Checkpoint.Safety.Prepared)
	})
	ActionDropSnapshot = ending("DropSnapshot", func(w finishing, ctx context.Context) error {
		s := w.Safety.Snapshot
		return client.IgnoreNotFound(w.Client.Delete(ctx, s, client.Preconditions{UID: &s.UID}, client.PropagationPolicy(metav1.DeletePropagationBackground)))
	})

	ActionGiveVolumesBack = ending("GiveVolumesBack", finishing.giveVolumesBack) // PersistentVolumes

	// The report, and the Pods of the tenants' API servers.
	ActionTellConsumers = ending("TellConsumers", finishing.patchReport)
	ActionListConsumers = ending("ListConsumers", finishing.listConsumers)
	ActionNoteConsumers = ending("NoteConsumers", finishing.noteConsumers)
	ActionEvict         = ending("Evict", finishing.evict)
)
