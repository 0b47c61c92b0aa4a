// Package lastbackup maintains the metrics with the time and size of each application's last successful backup.
package lastbackup

import (
	"cmp"
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// Tracker records the last backups of each application, and exports them for those in use. The zero value supports only Succeeded.
type Tracker struct {
	client.Client // reads from a cache
	// Reader reads from the API server.
	Reader client.Reader
	Now    func() time.Time
	Flux   bool // HelmReleases are served

	mu   sync.Mutex
	last map[client.ObjectKey]application
	// loads counts the lists of Backups that were started.
	loads int
}

type application struct {
	history
	idle bool // deleted or scaled to zero, so no backups are expected
	// succeededIn is the value of Tracker.loads at the last successful job. That list may have missed its Backup.
	succeededIn int
}

// Succeeded records a successful BackupJob and the size of its snapshot, which may be nil.
func (a *Tracker) Succeeded(job *backupsv1alpha1.BackupJob, snapshot *etcdv1alpha2.EtcdSnapshot) {
	a.update(client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.ApplicationRef.Name}, func(known *application) {
		known.setIdle(false, job.Status.CompletedAt.Time)
		known.completedAt(job.Status.CompletedAt.Time)
		known.succeededIn = a.loads
		if snapshot != nil && snapshot.Status.Artifact != nil && job.Status.BackupRef != nil {
			known.addSize(size{job.Status.BackupRef.Name, snapshot.CreationTimestamp.Time, snapshot.Status.Artifact.SizeBytes})
		}
	})
}

// setIdle restarts the age of an application that comes back into use: its data has not changed meanwhile, and it would otherwise alert at
// once.
func (known *application) setIdle(idle bool, now time.Time) {
	if known.idle && !idle {
		known.completed = now
	}
	known.idle = idle
}

// update changes the state of an application and exports it.
func (a *Tracker) update(key client.ObjectKey, change func(*application)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last == nil {
		a.last = map[client.ObjectKey]application{}
	}
	known := a.last[key]
	change(&known)
	a.last[key] = known
	if known.idle {
		history{}.export(key)
		return
	}
	known.export(key)
}

// drop deletes the metrics of each application in a namespace that has no Backup left, as after an uninstall. They would alert forever.
func (a *Tracker) drop(namespace string, left map[client.ObjectKey]history, load int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key, known := range a.last {
		if _, kept := left[key]; key.Namespace == namespace && !kept && known.succeededIn != load {
			delete(a.last, key)
			history{}.export(key)
		}
	}
}

// knows reports whether an application is tracked.
func (a *Tracker) knows(key client.ObjectKey) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, known := a.last[key]
	return known
}

func (a *Tracker) startLoad() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.loads++
	return a.loads
}

// load reads the Backups of one namespace or of all. Jobs get deleted, and a restart must not hide an application whose backups have
// stopped.
func (a *Tracker) load(ctx context.Context, namespace string) error {
	load := a.startLoad()
	found, err := readHistories(ctx, a.Reader, namespace)
	if err != nil {
		return err
	}
	a.drop(namespace, found, load)
	for key, listed := range found {
		if listed.completed.IsZero() && !a.knows(key) {
			continue // none of its Backups is usable
		}
		err := a.updateUsage(ctx, key, func(known *application) {
			known.completedAt(listed.completed)
			if known.succeededIn == load {
				listed.addSize(known.previous)
				listed.addSize(known.newest)
			}
			known.newest, known.previous = listed.newest, listed.previous
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// updateUsage is update with the application's current state.
func (a *Tracker) updateUsage(ctx context.Context, key client.ObjectKey, change func(*application)) error {
	state, err := cozystack.StateOf(ctx, a.Client, key, a.Flux)
	if err != nil {
		return err
	}
	a.update(key, func(known *application) {
		known.setIdle(state != cozystack.InUse, a.Now())
		change(known)
	})
	return nil
}

// refresh updates the metrics of a namespace after Backups were deleted or imported.
func (a *Tracker) refresh(ctx context.Context, namespace string) error {
	metrics.ForgetTenant(ctx, a.Reader, namespace)
	return a.load(ctx, namespace)
}

// SetupWithManager adds the controller. It only reads, so it also runs while jobs are blocked: every etcd would otherwise seem to have no
// backup.
//
// There are three kinds of requests. An empty one loads all Backups at startup. One with only a namespace refreshes it, so that deleting
// many Backups costs one list. One with a name means that an application was created, deleted, or scaled to or from zero.
func (a *Tracker) SetupWithManager(mgr ctrl.Manager) error {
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
		reconcile.Func(func(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
			switch {
			case request.Namespace == "":
				return reconcile.Result{}, a.load(ctx, metav1.NamespaceAll)
			case request.Name == "":
				return reconcile.Result{}, a.refresh(ctx, request.Namespace)
			case !a.knows(request.NamespacedName):
				return reconcile.Result{}, nil
			}
			return reconcile.Result{}, a.updateUsage(ctx, request.NamespacedName, func(*application) {})
		}))
}
