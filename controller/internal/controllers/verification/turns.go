package verification

import (
	"context"
	"errors"
	"sync"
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
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

const (
	// lag is how long the cache may take to show what a pass has written.
	lag = 5 * time.Second
	// busyPause is when to look again whether a restore has left the scratch folder.
	busyPause = 30 * time.Second
)

// turns hands out one proof after the other.
type turns struct {
	mu   sync.Mutex
	held map[types.UID]time.Time // not before
	busy bool                    // a restore has the scratch folder
}

// setupTurns adds the one worker that reads whole objects. Each event means the same: there may be something to do.
func (r *Reconciler) setupTurns(mgr ctrl.Manager) error {
	look := handler.EnqueueRequestsFromMapFunc(func(context.Context, client.Object) []reconcile.Request { return []reconcile.Request{{}} })
	wanted := builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool {
		proof := o.GetLabels()[backupsv1alpha1.LabelProof]
		return o.GetAnnotations()[backupsv1alpha1.AnnotationNextProof] != "" || proof == backupsv1alpha1.ProofFailed ||
			proof == "" && o.GetLabels()[backupsv1alpha1.LabelBackupJobNamespace] != ""
	}))
	b := ctrl.NewControllerManagedBy(mgr).Named("verify-turns").WatchesMetadata(&backupsv1alpha1.Backup{}, look, wanted)
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 1}, r.wrap(reconcile.Func(r.takeTurn)))
}

// takeTurn proves the Backup whose turn it is. What fails waits, and keeps no other from its turn.
func (r *Reconciler) takeTurn(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	r.once.Do(r.assemble)
	all, err := r.all(ctx)
	if err != nil {
		return reconcile.Result{}, err
	}
	r.damaged.show(all)
	now := r.Now()
	k, wait := next(all, r.turns.waiting(now), now)
	if k == nil {
		again, err := r.takeOlder(ctx)
		return reconcile.Result{RequeueAfter: min(wait, again)}, err
	}
	result, err := r.slow.Reconcile(ctx, reconcile.Request{NamespacedName: k.key})
	if err != nil {
		log.FromContext(ctx).Error(err, "a Backup is not proven yet", "backup", k.key)
		result.RequeueAfter = max(result.RequeueAfter, time.Minute)
	}
	r.turns.hold(k.uid, r.Now().Add(max(result.RequeueAfter, lag)))
	if r.turns.wasBusy() {
		return reconcile.Result{RequeueAfter: busyPause}, nil
	}
	return reconcile.Result{RequeueAfter: time.Millisecond}, nil
}

// waiting are the Backups that are not to be looked at yet.
func (t *turns) waiting(now time.Time) map[types.UID]time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	left := map[types.UID]time.Time{}
	for uid, until := range t.held {
		if until.After(now) {
			left[uid] = until
		}
	}
	t.held = left
	return left
}

func (t *turns) hold(uid types.UID, until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	held := map[types.UID]time.Time{uid: until}
	for u, at := range t.held { // the map that was handed out stays as it is
		if u != uid {
			held[u] = at
		}
	}
	t.held = held
}

// gaveWay notes that a restore has the folder, if that is what an error says.
func (t *turns) gaveWay(err error) bool {
	busy := fault.ReasonOf(err, "") == backupsv1alpha1.ReasonWaitingForSlot || errors.Is(err, context.Canceled)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busy = t.busy || busy
	return busy
}

func (t *turns) wasBusy() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	was := t.busy
	t.busy = false
	return was
}
