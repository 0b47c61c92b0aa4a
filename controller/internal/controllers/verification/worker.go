package verification

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

const (
	// cacheLag is how long the cache may take to show a write.
	cacheLag = 5 * time.Second
	// scratchRetry is the interval between checks whether a restore still uses the scratch directory.
	scratchRetry = 30 * time.Second
)

// worker is the state of the single worker that downloads snapshots.
type worker struct {
	scratchBusy atomic.Bool // a restore needed the scratch directory during the last verification

	// Only the worker's own goroutine uses the other fields. The last three concern the Backup that it is verifying.
	postponed     map[types.UID]time.Time
	copyRequested bool
	verified      *backupsv1alpha1.Backup
	download      *verifier.Download
}

// setupWorker adds the worker. All events map to one empty request, because the worker picks the next Backup itself.
func (r *Reconciler) setupWorker(mgr ctrl.Manager) error {
	enqueue := handler.EnqueueRequestsFromMapFunc(func(context.Context, client.Object) []reconcile.Request { return []reconcile.Request{{}} })
	wanted := builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool {
		level := o.GetLabels()[backupsv1alpha1.LabelProof]
		return o.GetAnnotations()[backupsv1alpha1.AnnotationNextProof] != "" || level == backupsv1alpha1.ProofFailed ||
			level == "" && o.GetLabels()[backupsv1alpha1.LabelBackupJobNamespace] != ""
	}))
	b := ctrl.NewControllerManagedBy(mgr).Named("verify-turns").WatchesMetadata(&backupsv1alpha1.Backup{}, enqueue, wanted)
	if r.Mirrors != nil {
		b = b.WatchesRawSource(r.Mirrors.Requests())
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 1}, reconcile.Func(r.verifyNext), r.Wrap)
}

// verifyNext verifies the next Backup in the queue, or else one that a mirror requests. One that returns an error is postponed, so that it
// does not block the others.
func (r *Reconciler) verifyNext(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	r.once.Do(r.initOperations)
	all, err := r.entries(ctx)
	if err != nil {
		return reconcile.Result{}, err
	}
	r.damaged.update(all)
	now := r.Now()
	maps.DeleteFunc(r.worker.postponed, func(_ types.UID, until time.Time) bool { return !until.After(now) })
	k, wait := nextInQueue(all, r.worker.postponed, now)
	if k == nil && r.Mirrors != nil {
		if key, requested := r.Mirrors.Requested(); requested {
			k = &entry{key: key}
		}
	}
	if k == nil {
		again, err := r.backfillNext(ctx)
		return reconcile.Result{RequeueAfter: min(wait, again)}, err
	}
	result, err := r.verifyAndOffer(ctx, k)
	if err != nil && ctx.Err() == nil {
		log.FromContext(ctx).Error(err, "cannot verify a Backup yet", "backup", k.key)
		result.RequeueAfter = max(result.RequeueAfter, time.Minute)
	}
	r.worker.postponed[k.uid] = r.Now().Add(max(result.RequeueAfter, cacheLag))
	if r.worker.scratchBusy.Swap(false) {
		return reconcile.Result{RequeueAfter: scratchRetry}, nil
	}
	return reconcile.Result{RequeueAfter: time.Millisecond}, nil
}

// verifyAndOffer hands the download to the mirrors only after the result is saved, so that their writes to the Backup cannot discard it.
func (r *Reconciler) verifyAndOffer(ctx context.Context, k *entry) (reconcile.Result, error) {
	w := &r.worker
	w.copyRequested, w.verified, w.download = !k.scheduled, nil, nil
	defer func() {
		if r.Mirrors == nil || w.scratchBusy.Load() { // a mirror's request stays open until the scratch directory is free
			w.download.Close()
		} else {
			r.Mirrors.Offer(k.key, w.verified, w.download)
		}
	}()
	return r.verification.Reconcile(ctx, reconcile.Request{NamespacedName: k.key})
}
