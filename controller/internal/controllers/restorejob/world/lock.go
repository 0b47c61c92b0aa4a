package world

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

// observeLock reads the Lease of the application.
func (w *World) observeLock(ctx context.Context) error {
	application := w.Application()
	l, err := w.Locks.Get(ctx, w.Job.Namespace, application)
	if err != nil {
		return err
	}
	w.Lock = l
	f := state.LockFacts{Namespace: w.Job.Namespace, Name: lock.Name(application), Limit: w.WaitLimit(), Fence: l.Fence != nil}
	if l.Fence != nil {
		f.FencedAt = l.Fence.Since
		f.Fenced = w.Checkpoint != nil && *l.Fence == w.fence(l.Fence)
		f.FenceMine = w.Checkpoint != nil && l.Fence.Source == fencedSource(w.Checkpoint.Source, artifact.PreparedKey(w.Checkpoint.Source.Key, string(w.Job.UID)))
	}
	if state.Terminal(w.Seen) {
		f.Mine = l.Holder != nil && l.Holder.UID == w.Job.UID
		w.Seen.Lock = f
		return nil
	}
	verdict, err := w.Locks.Judge(ctx, l, lock.RestoreClaim(w.Job), func() ([]lock.Claim, error) {
		return lock.RestoreClaims(ctx, w.Reader, w.Job.Namespace, application)
	})
	f.Mine, f.Ahead = verdict.Mine, verdict.Ahead
	w.Seen.Lock = f
	return err
}

// fencedSource writes an object as the admission policy does. The endpoint belongs to it: the same bucket and key elsewhere may hold anything.
func fencedSource(s location.Source, key string) string {
	return s.Endpoint + "/" + s.Bucket + "/" + key
}

// fence is what this restore fences: all but the object that its cluster starts from. Which release it is about is settled when it is first set up.
func (w *World) fence(old *lock.Fence) lock.Fence {
	start := w.Checkpoint.Start()
	f := lock.Fence{Job: w.Job.Name, Source: fencedSource(start, start.Key)}
	switch {
	case w.Checkpoint.Release != nil:
		f.Release = lock.ReleaseRef(w.Checkpoint.Release.Name, w.Checkpoint.Release.UID)
	case w.Release != nil:
		f.Release = lock.ReleaseRef(w.Release.Typed.Name, w.Release.Typed.UID)
	}
	if old != nil {
		f.Since = old.Since
	}
	return f
}

// observeFence tries the fence while its answer decides: from its set-up to the recorded intent to delete. Where it need not work it is tried until the end, so
// that the status tells whether it does.
func (w *World) observeFence(ctx context.Context) {
	s := &w.Seen
	s.Gates.Fenced = false
	if s.Checkpoint == nil || state.Decided(*s) || !s.Lock.Fenced || (s.Checkpoint.DeleteIntended && !w.MissingFence) {
		return
	}
	works, err := w.FenceWorks(ctx)
	if err != nil {
		s.Lock.Trouble = err.Error()
	}
	s.Gates.Fenced = works || (w.MissingFence && state.Reversible(*s) && s.Now.Sub(s.Lock.FencedAt) >= state.FenceGrace)
}

// FenceWorks asks the API server for an empty cluster, for show. Admission comes before the look whether the object exists, so the answer is the same while
// the live cluster is there. An error is any other refusal, which proves nothing.
func (w *World) FenceWorks(ctx context.Context) (bool, error) {
	empty := clusterspec.Recreated(w.Checkpoint)
	unstructured.RemoveNestedField(empty.Object, "spec", "bootstrap")
	err := w.Client.Create(ctx, empty, client.DryRunAll, client.FieldOwner(fieldmanager.Restore))
	switch {
	case err == nil, apierrors.IsAlreadyExists(err), preflight.RefusedByQuota(err): // quotas come after all policies
		return false, nil
	case RefusedByFence(err):
		return true, nil
	}
	return false, err
}

// RefusedByFence tells our policy's refusal from any other.
func RefusedByFence(err error) bool {
	return cozystack.RefusedBy(err, state.FencePolicy)
}

// TakeLock makes this restore the holder of the application's lock.
func (w *World) TakeLock(ctx context.Context) error {
	w.Lock.Take(lock.RestoreClaim(w.Job))
	return w.Locks.Save(ctx, w.Lock)
}

// SetFence also takes the lock, where that is free.
func (w *World) SetFence(ctx context.Context) error {
	if w.Seen.Lock.Ahead == "" {
		w.Lock.Take(lock.RestoreClaim(w.Job))
	}
	f := w.fence(nil)
	w.Lock.Fence = &f
	return w.Locks.Save(ctx, w.Lock)
}

// Unlock gives the lock back, with the highest revision that clients may have seen.
func (w *World) Unlock(ctx context.Context) error {
	w.Lock.Release()
	w.Lock.Raise(w.reached())
	return w.Locks.Save(ctx, w.Lock)
}

// reached is the highest revision that a client may have seen. A copy that no cluster was to start from does not count.
func (w *World) reached() int64 {
	switch rec := w.Checkpoint; {
	case rec == nil:
		return 0
	case !rec.Intended(checkpoint.StepDelete) && rec.Prepared != nil:
		return max(rec.HighWater, rec.Prepared.Live)
	default:
		return rec.Highest()
	}
}
