// Package delegation serves the Plans and jobs of Kubernetes applications. It follows an application to its etcd, creates a Plan or job
// of kind Etcd there, the delegate, and copies back only what concerns the application. The application's Backups are references to
// Backups of the etcd, their sources. The package also stores each application's verdicts in a KubernetesProtection.
package delegation

import (
	"context"
	"errors"
	"time"

	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// Controllers holds what the controllers of this package share.
type Controllers struct {
	client.Client               // reads from the cache, except for Backups
	Reader        client.Reader // uncached
	Metadata      client.Reader // a cache of the metadata of Backups and Namespaces
	Events        events.EventRecorder
	Now           func() time.Time
	// Wrap is optional middleware around the reconcilers.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler
	// EachBackup lists the Backups of a namespace from the API server.
	EachBackup func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error
	// Verdicts means that EtcdProtections and KubernetesProtections are served.
	Verdicts bool
	// Namespace is the controller's own.
	Namespace string

	tracker tracker
}

// SetupWithManager adds the controllers. Each has one worker, so the limits for descendants need no lock.
func (c *Controllers) SetupWithManager(mgr ctrl.Manager) error {
	named := func(name string) *builder.Builder {
		return ctrl.NewControllerManagedBy(mgr).Named("kubernetes-" + name)
	}
	add := func(b *builder.Builder, r reconcile.Reconciler) error {
		return ratelimit.Complete(b, controller.Options{}, r, c.Wrap)
	}
	each := handler.EnqueueRequestsFromMapFunc
	class, backup := &backupsv1alpha1.BackupClass{}, apis.Metadata(backupKind)
	return errors.Join(
		mgr.GetFieldIndexer().IndexField(context.Background(), backup, bySourceNamespace, sourceNamespace),
		add(named("plan").Watches(&backupsv1alpha1.Plan{}, each(c.plansAffectedBy)).Watches(class, each(c.plansAffectedBy)).
			Watches(&kamajiv1alpha1.TenantControlPlane{}, each(c.plansAffectedBy)), reconcile.Func(c.reconcilePlan)),
		add(named("backupjob").For(&backupsv1alpha1.BackupJob{}).Watches(class, each(c.backupJobsOfClass)), backupJobs{c}),
		add(named("restorejob").Watches(&backupsv1alpha1.RestoreJob{}, each(c.relatedRestoreJobs)), &restoreJobs{c}),
		add(named("backup").WatchesMetadata(backup, each(etcdNamespaceOf)), reconcile.Func(c.reconcileReferences)),
		add(c.watchApplications(named("application")), reconcile.Func(c.reconcileApplication)),
	)
}
