// Package lastbackup maintains the metric with the time of each application's last successful backup.
package lastbackup

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// Tracker records the last successful backup of each application, and exports it for those in use. The zero value supports only Succeeded.
type Tracker struct {
	client.Client // reads from a cache
	// Reader reads from the API server.
	Reader client.Reader
	Now    func() time.Time
	Flux   bool // HelmReleases are served

	mu   sync.Mutex
	last map[client.ObjectKey]age
}

type age struct {
	since time.Time
	idle  bool // deleted or scaled to zero, so no backups are expected
}

// Succeeded records a successful backup.
func (a *Tracker) Succeeded(application client.ObjectKey, at time.Time) {
	a.update(application, at, false, at)
}

// update records the state of an application and, unless completed is zero, a backup. For an application that comes back into use the age
// restarts at zero: its data has not changed meanwhile, and it would otherwise alert at once.
func (a *Tracker) update(application client.ObjectKey, completed time.Time, idle bool, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := a.last[application]
	if known.idle && !idle {
		known.since = now
	}
	if completed.After(known.since) {
		known.since = completed
	}
	if a.last == nil {
		a.last = map[client.ObjectKey]age{}
	}
	known.idle = idle
	a.last[application] = known
	if idle {
		metrics.LastBackup.DeleteLabelValues(application.Namespace, application.Name)
		return
	}
	metrics.LastBackup.WithLabelValues(application.Namespace, application.Name).Set(float64(known.since.Unix()))
}

// drop deletes the metric of each application in a namespace that has no Backup left, as after an uninstall. It would alert forever.
func (a *Tracker) drop(namespace string, left []backupsv1alpha1.Backup) {
	a.mu.Lock()
	defer a.mu.Unlock()
	kept := map[string]bool{}
	for i := range left {
		if backupstrategy.IsEtcdApplication(left[i].Spec.ApplicationRef) {
			kept[left[i].Spec.ApplicationRef.Name] = true
		}
	}
	for application := range a.last {
		if application.Namespace == namespace && !kept[application.Name] {
			delete(a.last, application)
			metrics.LastBackup.DeleteLabelValues(application.Namespace, application.Name)
		}
	}
}

// knows reports whether an application is tracked.
func (a *Tracker) knows(application client.ObjectKey) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, known := a.last[application]
	return known
}

// pageSize bounds the memory for listing all Backups.
const pageSize = 500

// loadAll reads all Backups at startup. Jobs get deleted, and a restart must not hide an application whose backups have stopped.
func (a *Tracker) loadAll(ctx context.Context) error {
	last := map[client.ObjectKey]time.Time{}
	for next := ""; ; {
		page := &backupsv1alpha1.BackupList{}
		if err := a.Reader.List(ctx, page, client.Limit(pageSize), client.Continue(next)); err != nil {
			return fmt.Errorf("list Backups: %w", err)
		}
		for i := range page.Items {
			keepLatest(last, &page.Items[i])
		}
		if next = page.Continue; next == "" {
			break
		}
	}
	return a.updateAll(ctx, last)
}

func (a *Tracker) updateAll(ctx context.Context, last map[client.ObjectKey]time.Time) error {
	for key, completed := range last {
		if err := a.updateUsage(ctx, key, completed); err != nil {
			return err
		}
	}
	return nil
}

func keepLatest(last map[client.ObjectKey]time.Time, backup *backupsv1alpha1.Backup) {
	if backup.Status.Phase != backupsv1alpha1.BackupReady || !backup.DeletionTimestamp.IsZero() ||
		!backupstrategy.IsEtcdStrategy(backup.Spec.StrategyRef) {
		return
	}
	at := backup.Spec.TakenAt.Time
	if c := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil {
		at = c.LastTransitionTime.Time
	}
	if key := (client.ObjectKey{Namespace: backup.Namespace, Name: backup.Spec.ApplicationRef.Name}); at.After(last[key]) {
		last[key] = at
	}
}

// updateUsage is update with the application's current state.
func (a *Tracker) updateUsage(ctx context.Context, key client.ObjectKey, completed time.Time) error {
	state, err := cozystack.StateOf(ctx, a.Client, key, a.Flux)
	if err != nil {
		return err
	}
	a.update(key, completed, state != cozystack.InUse, a.Now())
	return nil
}

// refresh updates the metrics of a namespace after Backups were deleted or imported.
func (a *Tracker) refresh(ctx context.Context, namespace string) error {
	metrics.ForgetTenant(ctx, a.Reader, namespace)
	var backups backupsv1alpha1.BackupList
	if err := a.Reader.List(ctx, &backups, client.InNamespace(namespace)); err != nil {
		return fmt.Errorf("list Backups of %s: %w", namespace, err)
	}
	a.drop(namespace, backups.Items)
	last := map[client.ObjectKey]time.Time{}
	for i := range backups.Items {
		keepLatest(last, &backups.Items[i])
	}
	return a.updateAll(ctx, last)
}

// SetupWithManager adds the controller, wrapped by wrap. There are three kinds of requests. An empty one loads all Backups at startup. One
// with only a namespace refreshes it, so that deleting many Backups costs one list. One with a name means that an application was created,
// deleted, or scaled to or from zero.
func (a *Tracker) SetupWithManager(mgr ctrl.Manager, wrap func(reconcile.Reconciler) reconcile.Reconciler) error {
	everything := source.Func(func(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
		queue.Add(reconcile.Request{})
		return nil
	})
	namespaceOf := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
		return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: cmp.Or(o.GetNamespace(), o.GetName())}}}
	})
	used := builder.WithPredicates(predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		was, ok := e.ObjectOld.(*unstructured.Unstructured)
		is, ok2 := e.ObjectNew.(*unstructured.Unstructured)
		return ok && ok2 && etcdv1alpha2.Parked(was) != etcdv1alpha2.Parked(is)
	}})
	deleted := predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		UpdateFunc:  func(event.UpdateEvent) bool { return false },
		GenericFunc: func(event.GenericEvent) bool { return false },
	}
	imported := predicate.NewPredicateFuncs(func(o client.Object) bool { return backupsv1alpha1.IsImported(o) })
	b := ctrl.NewControllerManagedBy(mgr).Named("ages").
		WatchesMetadata(&corev1.Namespace{}, namespaceOf, builder.WithPredicates(deleted)).
		WatchesMetadata(&backupsv1alpha1.Backup{}, namespaceOf, builder.WithPredicates(predicate.Or[client.Object](deleted, imported))).
		Watches(etcdv1alpha2.WholeCluster(), &handler.EnqueueRequestForObject{}, used).
		WatchesRawSource(everything)
	if a.Flux {
		b = b.Watches(fluxv2.WholeRelease(), &handler.EnqueueRequestForObject{}, used)
	}
	return ratelimit.Complete(b, controller.Options{},
		wrap(reconcile.Func(func(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
			switch {
			case request.Namespace == "":
				return reconcile.Result{}, a.loadAll(ctx)
			case request.Name == "":
				return reconcile.Result{}, a.refresh(ctx, request.Namespace)
			case !a.knows(request.NamespacedName):
				return reconcile.Result{}, nil
			}
			return reconcile.Result{}, a.updateUsage(ctx, request.NamespacedName, time.Time{})
		})))
}
