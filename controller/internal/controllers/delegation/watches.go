package delegation

import (
	"context"
	"strings"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// coalesce is how long an application waits after a change. The changes that follow within that time share its reconcile.
const coalesce = time.Second

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// watchApplications adds the watches of everything that the verdicts and the automatic Backups follow from. EtcdOpsRequests need
// none: their progress changes the EtcdProtection.
func (c *Controllers) watchApplications(b *builder.Builder) *builder.Builder {
	b.Watches(&kamajiv1alpha1.TenantControlPlane{}, c.onEachEvent(applicationOfControlPlane))
	b.Watches(&kamajiv1alpha1.DataStore{}, c.onChange(c.applicationsOnDataStore))
	b.Watches(&backupsv1alpha1.Plan{}, c.onChange(c.applicationsOnEtcdsBeside))
	b.Watches(&backupsv1alpha1.RestoreJob{}, c.onChange(c.applicationsOnEtcdsBeside))
	b.Watches(&backupsv1alpha1.BackupClass{}, c.onChange(c.allApplications))
	b.Watches(&backupsv1alpha1.BackupJob{}, c.onChange(applicationOfBackupJob))
	b.WatchesMetadata(apis.Metadata(backupKind), c.onChange(c.applicationsOfBackup))
	b.WatchesMetadata(apis.Metadata(namespaceKind), c.onChange(c.applicationsInNamespace))
	if c.Verdicts {
		b.Watches(&protectionv1alpha1.EtcdProtection{}, c.onChange(c.applicationsOnEtcdsBeside))
		b.Watches(&protectionv1alpha1.KubernetesProtection{}, c.onEachEvent(func(o client.Object) []client.ObjectKey {
			return []client.ObjectKey{client.ObjectKeyFromObject(o)}
		}))
	}
	return b
}

// onEachEvent enqueues the applications that an object concerns.
func (c *Controllers) onEachEvent(concerned func(client.Object) []client.ObjectKey) handler.Funcs {
	add := func(q queue, o client.Object) {
		for _, key := range concerned(o) {
			c.tracker.changed(key, c.Now())
			q.AddAfter(reconcile.Request{NamespacedName: key}, coalesce)
		}
	}
	return handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q queue) { add(q, e.Object) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) { add(q, e.ObjectNew) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q queue) { add(q, e.Object) },
	}
}

// onChange is onEachEvent without the objects that exist at the start, when every application is reconciled anyway.
func (c *Controllers) onChange(concerned func(client.Object) []client.ObjectKey) handler.Funcs {
	funcs := c.onEachEvent(concerned)
	created := funcs.CreateFunc
	funcs.CreateFunc = func(ctx context.Context, e event.CreateEvent, q queue) {
		if !e.IsInInitialList {
			created(ctx, e, q)
		}
	}
	return funcs
}

func applicationNamed(namespace, name string) []client.ObjectKey {
	if !backupsv1alpha1.PossibleName(name) {
		return nil
	}
	return []client.ObjectKey{{Namespace: namespace, Name: name}}
}

func applicationOfControlPlane(o client.Object) []client.ObjectKey {
	name, isApplication := strings.CutPrefix(o.GetName(), releasePrefix)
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

// applicationsOfBackup returns the application of a reference. For a Backup of an etcd, it also discards the index that has it.
func (c *Controllers) applicationsOfBackup(o client.Object) []client.ObjectKey {
	if len(sourceNamespace(o)) == 0 {
		c.tracker.backupChanged(o.GetNamespace())
		return c.applicationsOnEtcdsBeside(o)
	}
	var keys []client.ObjectKey
	for _, owner := range o.GetOwnerReferences() {
		controlPlane := &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Namespace: o.GetNamespace(), Name: owner.Name}}
		keys = append(keys, applicationOfControlPlane(controlPlane)...)
	}
	return keys
}

// applicationsOnEtcdsBeside returns the applications whose etcd is in the namespace of an object.
func (c *Controllers) applicationsOnEtcdsBeside(o client.Object) []client.ObjectKey {
	return c.tracker.matching(func(_ client.ObjectKey, t *tracked) bool { return t.etcdNamespace == o.GetNamespace() })
}

func (c *Controllers) applicationsOnDataStore(o client.Object) []client.ObjectKey {
	return c.tracker.matching(func(_ client.ObjectKey, t *tracked) bool { return t.dataStore == o.GetName() })
}

func (c *Controllers) applicationsInNamespace(o client.Object) []client.ObjectKey {
	return c.tracker.matching(func(key client.ObjectKey, _ *tracked) bool { return key.Namespace == o.GetName() })
}

func (c *Controllers) allApplications(client.Object) []client.ObjectKey {
	return c.tracker.matching(func(client.ObjectKey, *tracked) bool { return true })
}
