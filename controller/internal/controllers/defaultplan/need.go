package defaultplan

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupclasses,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get;list;watch
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list;watch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// startGrace is how long a control plane that is not ready counts as new. The Plan waits for a new one, so that the
// first Backup is not empty. Kamaji does not record whether an older one has ever started.
const startGrace = 10 * time.Minute

var namespaceKind = corev1.SchemeGroupVersion.WithKind("Namespace")

// shouldCreate reports whether an etcd without a default Plan needs one now. Otherwise recheck is when that may change
// although no object does, or 0.
func shouldCreate(
	ctx context.Context, reader client.Reader, etcd client.ObjectKey, now time.Time,
) (needed bool, recheck time.Duration, err error) {
	cluster, err := lineage.RunningCluster(ctx, reader, etcd.Namespace, etcd.Name)
	if cluster == nil || cluster.GetDeletionTimestamp() != nil {
		return false, 0, err
	}
	if exempt, err := isExempt(ctx, reader, etcd); exempt || err != nil {
		return false, 0, err
	}

	users, err := usersOf(ctx, reader, etcd)
	for i := range users {
		user := &users[i]
		if !user.DeletionTimestamp.IsZero() || awaitsData(user) {
			continue
		}
		remaining := user.CreationTimestamp.Add(startGrace).Sub(now)
		if life.IsReady(user) || remaining <= 0 {
			return true, 0, nil
		}
		if recheck == 0 || remaining < recheck {
			recheck = remaining
		}
	}
	return false, recheck, err
}

// awaitsData reports whether a control plane is that of a recreated application, whose data have not returned yet.
func awaitsData(controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
	return controlPlane.Annotations[backupsv1alpha1.AnnotationAwaitsDataOf] != "" && !life.IsReady(controlPlane)
}

// shouldKeep reports whether an etcd's default Plan stays. It outlives the control planes, so that the change log
// reaches their deletion, and their Backups expire. It also outlives an EtcdCluster that is lost or being replaced.
func shouldKeep(ctx context.Context, reader client.Reader, etcd client.ObjectKey) (bool, error) {
	if exempt, err := isExempt(ctx, reader, etcd); exempt || err != nil {
		return false, err
	}
	if cluster, err := lineage.RunningCluster(ctx, reader, etcd.Namespace, etcd.Name); cluster != nil || err != nil {
		return cluster != nil, err
	}
	users, err := usersOf(ctx, reader, etcd)
	return len(users) > 0, err
}

// isExempt reports whether the etcd's own namespace has opted out, or has a Plan in place of the default Plan. The
// namespaces of its control planes have no say.
func isExempt(ctx context.Context, reader client.Reader, etcd client.ObjectKey) (bool, error) {
	namespace := apis.Metadata(namespaceKind)
	if err := reader.Get(ctx, client.ObjectKey{Name: etcd.Namespace}, namespace); client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("read Namespace %q: %w", etcd.Namespace, err)
	}
	if backupsv1alpha1.AllowsUnprotected(namespace) {
		return true, nil
	}

	plans := &backupsv1alpha1.PlanList{}
	if err := reader.List(ctx, plans, client.InNamespace(etcd.Namespace)); err != nil {
		return false, fmt.Errorf("list Plans: %w", err)
	}
	for i := range plans.Items {
		plan := &plans.Items[i]
		if etcdOf(plan) != etcd.Name || plan.IsDefault() || !plan.DeletionTimestamp.IsZero() {
			continue
		}
		if protects, err := protectsLikeDefault(ctx, reader, plan); protects || err != nil {
			return protects, err
		}
	}
	return false, nil
}

// etcdOf returns the name of the etcd that a Plan backs up, or "". The Plan of a Kubernetes application counts through
// the Plan that package delegation derives from it.
func etcdOf(plan *backupsv1alpha1.Plan) string {
	if !backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef) {
		return ""
	}
	return plan.Spec.ApplicationRef.Name
}

// protectsLikeDefault reports whether a Plan has a valid schedule, an Etcd strategy and a change log. Any other Plan
// would let a tenant opt out.
func protectsLikeDefault(ctx context.Context, reader client.Reader, plan *backupsv1alpha1.Plan) (bool, error) {
	_, scheduleErr := cron.Parse(plan.Spec.Schedule)
	canRun := scheduleErr == nil && backupsv1alpha1.PossibleName(plan.Spec.BackupClassName)
	if !canRun {
		return false, nil
	}
	class := &backupsv1alpha1.BackupClass{}
	if err := reader.Get(ctx, client.ObjectKey{Name: plan.Spec.BackupClassName}, class); err != nil {
		return false, client.IgnoreNotFound(err)
	}

	// A missing entry has no strategy, and invalid settings enable no log.
	entry, _ := backupstrategy.Resolve(class, plan.Spec.ApplicationRef)
	changeLog, _ := backupstrategy.ParseChangeLog(entry.Parameters, plan.Annotations)
	return backupstrategy.IsEtcdStrategy(entry.StrategyRef) && changeLog.Enabled, nil
}

// usersOf returns the control planes that keep data in an etcd. They must not be modified.
func usersOf(
	ctx context.Context, reader client.Reader, etcd client.ObjectKey,
) ([]kamajiv1alpha1.TenantControlPlane, error) {
	stores := &kamajiv1alpha1.DataStoreList{}
	if err := reader.List(ctx, stores, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list DataStores: %w", err)
	}
	var names []string
	for _, store := range kamaji.DataStoresOf(stores.Items, etcd.Namespace, etcd.Name) {
		names = append(names, store.Name)
	}
	if len(names) == 0 {
		return nil, nil
	}

	controlPlanes := &kamajiv1alpha1.TenantControlPlaneList{}
	if err := reader.List(ctx, controlPlanes, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list TenantControlPlanes: %w", err)
	}
	return kamaji.UsersOf(controlPlanes.Items, names), nil
}
