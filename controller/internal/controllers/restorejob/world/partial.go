package world

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
)

// ObservePartial reads only the job's checkpoint and lock. It is the fallback when Observe fails, and is enough to end a restore
// that has nothing to undo. Seen.Partial is false if even these cannot be read.
func (t *Tools) ObservePartial(ctx context.Context, job *backupsv1alpha1.RestoreJob) *World {
	bare := World{Tools: t, Job: job, Seen: state.Observed{Now: t.Now(), Job: JobFacts(job), Lock: state.LockFacts{Limit: t.WaitLimit()}}}
	w := bare
	if err := w.observeOwn(ctx); err != nil {
		return &bare
	}
	w.Seen.Partial = true
	return &w
}

func (w *World) observeOwn(ctx context.Context) (err error) {
	if w.Checkpoint, err = w.Records.Get(ctx, w.Job.UID); err != nil {
		return err
	}
	if w.Checkpoint == nil {
		options, _ := state.ParseOptions(w.Job.Spec.Options, "") // the timeout is valid in any case
		w.Seen.Request = &state.RequestFacts{Timeout: Seconds(options.TimeoutSeconds)}
		return nil
	}
	if w.Lock, err = w.Locks.Get(ctx, w.Job.Namespace, w.Checkpoint.Application); err != nil {
		return err
	}
	source, f := w.Checkpoint.Source, &w.Seen.Lock
	f.Mine = w.Lock.Holder != nil && w.Lock.Holder.UID == w.Job.UID
	f.FenceMine = w.Lock.Fence != nil && w.Lock.Fence.Source == fencedSource(source, artifact.PreparedKey(source.Key, string(w.Job.UID)))
	if w.Checkpoint.Safety != nil {
		safetyFromRecord(&w.Seen.Safety, w.Checkpoint.Safety)
	}
	return w.ObserveRecord(ctx)
}
