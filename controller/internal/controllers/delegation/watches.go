package delegation

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// coalesceDelay is how long the reconcile of an application waits after a change, so that it also covers the changes
// that follow within that time.
const coalesceDelay = time.Second

type requestQueue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// applicationMapper returns the applications that an event of an object concerns.
type applicationMapper func(client.Object) []client.ObjectKey

// watchApplications watches everything that the verdicts and the automatic references depend on. EtcdOpsRequests need
// no watch, because their progress changes the EtcdProtection.
func (c *Controllers) watchApplications(b *builder.Builder) *builder.Builder {
	// The control planes that exist at the start cause the first reconcile of each application.
	b.Watches(&kamajiv1alpha1.TenantControlPlane{}, c.onEachEvent(applicationOfControlPlane))
	b.Watches(&kamajiv1alpha1.DataStore{}, c.onChange(c.applicationsOnDataStore))
	b.Watches(&backupsv1alpha1.Plan{}, c.onChange(c.applicationsWithEtcdInNamespace))
	b.Watches(&backupsv1alpha1.RestoreJob{}, c.onChange(c.applicationsWithEtcdInNamespace))
	b.Watches(&backupsv1alpha1.BackupClass{}, c.onChange(c.allApplications))
	b.Watches(&backupsv1alpha1.BackupJob{}, c.onChange(applicationOfBackupJob))
	b.WatchesMetadata(apis.Metadata(backupKind), c.onChange(c.applicationsOfBackup))
	b.WatchesMetadata(apis.Metadata(namespaceKind), c.onChange(c.applicationsInNamespace))
	if c.Verdicts {
		b.Watches(&protectionv1alpha1.EtcdProtection{}, c.onChange(c.applicationsWithEtcdInNamespace))
		b.Watches(&protectionv1alpha1.EtcdProtection{}, c.onEachEvent(applicationOfOwnEtcd))
		b.Watches(&protectionv1alpha1.KubernetesProtection{}, c.onEachEvent(applicationOfProtection))
	}
	return b
}

// onEachEvent returns a handler that enqueues the applications that an object concerns.
func (c *Controllers) onEachEvent(concerned applicationMapper) handler.Funcs {
	add := func(q requestQueue, o client.Object) {
		for _, key := range concerned(o) {
			c.tracker.markChanged(key, c.Now())
			q.AddAfter(reconcile.Request{NamespacedName: key}, coalesceDelay)
		}
	}
	return handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q requestQueue) { add(q, e.Object) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q requestQueue) { add(q, e.ObjectNew) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q requestQueue) { add(q, e.Object) },
	}
}

// onChange is like onEachEvent, but ignores the objects that already exist when the controller starts. Every
// application is reconciled then anyway.
func (c *Controllers) onChange(concerned applicationMapper) handler.Funcs {
	funcs := c.onEachEvent(concerned)
	onCreate := funcs.CreateFunc
	funcs.CreateFunc = func(ctx context.Context, e event.CreateEvent, q requestQueue) {
		if !e.IsInInitialList {
			onCreate(ctx, e, q)
		}
	}
	return funcs
}

// applicationNamed returns the key of an application, or nothing if no object can have that name.
func applicationNamed(namespace, name string) []client.ObjectKey {
	if !backupsv1alpha1.PossibleName(name) {
		return nil
	}
	return []client.ObjectKey{{Namespace: namespace, Name: name}}
}

func applicationOfProtection(o client.Object) []client.ObjectKey {
	return []client.ObjectKey{client.ObjectKeyFromObject(o)}
}

func applicationOfControlPlane(o client.Object) []client.ObjectKey {
	name, isApplication := cozystack.ApplicationOfRelease(o.GetName())
	if !isApplication {
		return nil
	}
	return applicationNamed(o.GetNamespace(), name)
}

func applicationOfBackupJob(o client.Object) []client.ObjectKey {
	ref := o.(*backupsv1alpha1.BackupJob).Spec.ApplicationRef
	if !backupstrategy.IsKubernetesApplication(ref) {
		return nil
	}
	return applicationNamed(o.GetNamespace(), ref.Name)
}

// applicationsOfBackup handles both kinds of Backup. For an application's Backup, it returns that application. For an
// etcd's Backup, it returns all applications whose etcd is in the same namespace. It then also discards that
// namespace's index of Backups, which is now out of date.
func (c *Controllers) applicationsOfBackup(o client.Object) []client.ObjectKey {
	if !hasSourceNamespace(o) {
		c.tracker.discardIndex(o.GetNamespace())
		return c.applicationsWithEtcdInNamespace(o)
	}
	keys := applicationNamed(o.GetNamespace(), o.GetLabels()[backupsv1alpha1.LabelKubernetes])
	for _, owner := range o.GetOwnerReferences() {
		controlPlane := &metav1.PartialObjectMetadata{
			Namespace: o.GetNamespace(), Name: owner.Name,
		}
		keys = append(keys, applicationOfControlPlane(controlPlane)...)
	}
	return keys
}

// applicationsWithEtcdInNamespace returns the applications whose etcd is in the namespace of an object.
func (c *Controllers) applicationsWithEtcdInNamespace(o client.Object) []client.ObjectKey {
	return c.tracker.matching(func(_ client.ObjectKey, state *trackedApplication) bool {
		return state.etcdNamespace == o.GetNamespace()
	})
}

func (c *Controllers) applicationsOnDataStore(o client.Object) []client.ObjectKey {
	return c.tracker.matching(func(_ client.ObjectKey, state *trackedApplication) bool {
		return state.dataStore == o.GetName()
	})
}

func (c *Controllers) applicationsInNamespace(o client.Object) []client.ObjectKey {
	return c.tracker.matching(func(key client.ObjectKey, _ *trackedApplication) bool {
		return key.Namespace == o.GetName()
	})
}

func (c *Controllers) allApplications(client.Object) []client.ObjectKey {
	return c.tracker.matching(func(client.ObjectKey, *trackedApplication) bool { return true })
}
