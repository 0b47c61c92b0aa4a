// Package delegation serves the Plans and jobs of Kubernetes applications. Such an application is one control plane on
// an etcd, which it may share with others. The package finds that etcd, passes the work to a Plan or job of kind Etcd
// there, and copies back only what concerns the application.
//
// The package uses these terms:
//
//   - The delegate is the Plan or job of the etcd that does the work. The requester is the application's own job.
//   - A reference is a Backup of an application. It has no snapshot of its own, and refers to a Backup of the etcd,
//     which is its source.
//   - A descendant is a tenant that inherits the etcd of another tenant. That other tenant is its ancestor, and the
//     owner of the etcd. A neighbor is another application on the same etcd.
//   - A predecessor is the deleted control plane of an application with its own etcd. A rebuild creates the application
//     again, and gives its control plane, the successor, the predecessor's data.
//   - The verdict says how healthy and how well protected an application is. It is stored in a KubernetesProtection.
//
// BackupJobs and RestoreJobs run on the state machine. STATES.md lists their rules.
package delegation

import (
	"context"
	"errors"

	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// Controllers holds what the controllers of this package share.
type Controllers struct {
	deps.Common
	// EachBackup lists the Backups of a namespace from the API server.
	EachBackup func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error
	// Verdicts is true if the API server serves EtcdProtections and KubernetesProtections.
	Verdicts bool
	// Namespace is the namespace in which the controller runs.
	Namespace string

	tracker tracker
}

// SetupWithManager adds the controllers. Each has one worker, so the limits for descendants need no lock.
func (c *Controllers) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	return errors.Join(
		c.setupPlans(mgr, guard),
		c.setupBackupJobs(mgr, guard),
		c.setupRestoreJobs(mgr, guard),
		c.setupReferences(mgr, guard),
		c.setupApplications(mgr, guard),
	)
}

func (c *Controllers) setupPlans(mgr ctrl.Manager, guard deps.Guard) error {
	affectedPlans := handler.EnqueueRequestsFromMapFunc(c.plansAffectedBy)
	b := newBuilder(mgr, "plan").
		Watches(&backupsv1alpha1.Plan{}, affectedPlans).
		Watches(&backupsv1alpha1.BackupClass{}, affectedPlans).
		Watches(&kamajiv1alpha1.TenantControlPlane{}, affectedPlans)
	return addController(b, reconcile.Func(c.reconcilePlan), guard)
}

func (c *Controllers) setupBackupJobs(mgr ctrl.Manager, guard deps.Guard) error {
	b := newBuilder(mgr, "backupjob").
		For(&backupsv1alpha1.BackupJob{}).
		Watches(&backupsv1alpha1.BackupClass{}, handler.EnqueueRequestsFromMapFunc(c.backupJobsOfClass))
	return addController(b, newBackupJobs(c), guard)
}

func (c *Controllers) setupRestoreJobs(mgr ctrl.Manager, guard deps.Guard) error {
	b := newBuilder(mgr, "restorejob").
		Watches(&backupsv1alpha1.RestoreJob{}, handler.EnqueueRequestsFromMapFunc(c.relatedRestoreJobs)).
		Watches(&kamajiv1alpha1.TenantControlPlane{}, handler.EnqueueRequestsFromMapFunc(c.rebuildsAwaiting))
	return addController(b, newRestoreJobs(c), guard)
}

func (c *Controllers) setupReferences(mgr ctrl.Manager, guard deps.Guard) error {
	// A source adds the index, because sources start only on the leader, and all at once. With an index that was added
	// earlier, the manager would read all Backups before it even began the leader election and filled the other caches.
	addIndex := func(ctx context.Context, _ workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
		return mgr.GetFieldIndexer().IndexField(ctx, apis.Metadata(backupKind), bySourceNamespace, sourceNamespace)
	}
	b := newBuilder(mgr, "backup").
		WatchesRawSource(source.Func(addIndex)).
		WatchesMetadata(apis.Metadata(backupKind), handler.EnqueueRequestsFromMapFunc(etcdNamespaceOf))
	return addController(b, reconcile.Func(c.reconcileReferences), guard)
}

func (c *Controllers) setupApplications(mgr ctrl.Manager, guard deps.Guard) error {
	b := c.watchApplications(newBuilder(mgr, "application"))
	return addController(b, reconcile.Func(c.reconcileApplication), guard)
}

func newBuilder(mgr ctrl.Manager, name string) *builder.Builder {
	return ctrl.NewControllerManagedBy(mgr).Named("kubernetes-" + name)
}

func addController(b *builder.Builder, r reconcile.Reconciler, guard deps.Guard) error {
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}
