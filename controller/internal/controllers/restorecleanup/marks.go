package restorecleanup

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/marks"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// recheckMark is the polling interval while a Namespace has a mark. These polls read only the cache.
const recheckMark = 500 * time.Millisecond

// Marks removes the marks of restores and migrations that have ended or are gone.
type Marks struct {
	deps.Common
}

// SetupWithManager starts the watch.
func (r *Marks) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	marked := predicate.NewPredicateFuncs(func(o client.Object) bool { return len(marks.HoldersOf(o)) > 0 })
	b := ctrl.NewControllerManagedBy(mgr).Named("marks").
		For(&corev1.Namespace{}, builder.OnlyMetadata, builder.WithPredicates(marked))
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}

// Reconcile removes the outdated marks of one Namespace. A stale read is safe, because an operation that has ended never
// resumes.
func (r *Marks) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	namespace := apis.Metadata(corev1.SchemeGroupVersion.WithKind("Namespace"))
	if err := r.Client.Get(ctx, req.NamespacedName, namespace); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	holders := marks.HoldersOf(namespace)
	if len(holders) == 0 {
		return ctrl.Result{}, nil
	}

	var errs error
	for _, holder := range holders {
		errs = errors.Join(errs, r.removeIfEnded(ctx, namespace, holder))
	}
	if errs != nil {
		return ctrl.Result{}, errs
	}
	return ctrl.Result{RequeueAfter: recheckMark}, nil
}

func (r *Marks) removeIfEnded(ctx context.Context, namespace metav1.Object, holder marks.Holder) error {
	// A holder of an unknown kind counts as ended, because a mark has no time.
	holders := &lock.Store{Cached: r.Client, Uncached: r.Uncached, Now: time.Now}
	ended, err := holders.Ended(ctx, holder.Namespace, holder.Claim)
	if err != nil || !ended {
		return err
	}
	return marks.Remove(ctx, r.Client, holder, namespace.GetName())
}
