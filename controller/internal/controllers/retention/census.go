package retention

import (
	"context"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// setupCensus adds the controller that reviews each namespace's Backups, whether or not the namespace has a Plan.
func (r *Reconciler) setupCensus(mgr ctrl.Manager, guard deps.Guard) error {
	r.censuses = inventory.NewView(r.Inventory, r.beginCensus)

	b := ctrl.NewControllerManagedBy(mgr).Named("backup-census")
	// Review a namespace at startup, and after each change that affects which retention rules cover its Backups.
	coverageWatches{requests: requestForNamespace, includeInitial: true}.addTo(b)

	reconcileNamespace := func(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
		return ctrl.Result{}, r.census(ctx, req.Namespace)
	}
	return ratelimit.Complete(b, controller.Options{}, reconcile.Func(reconcileNamespace), guard)
}

// requestForNamespace returns a request that has only the namespace of an object, and no name.
func requestForNamespace(_ context.Context, object client.Object) []reconcile.Request {
	return []reconcile.Request{{Namespace: object.GetNamespace()}}
}

// census records the lineage of the Backups that were created without a lineage, and updates the metric of unmanaged
// Backups.
//
// A Backup is unmanaged if no retention rule applies to it.
func (r *Reconciler) census(ctx context.Context, namespace string) error {
	scope, err := r.readCensusScope(ctx, namespace)
	if err != nil {
		return err
	}
	result, err := r.censuses.Get(ctx, namespace)
	if err == nil && result.scopeVersion != scope.version() {
		result, err = r.censuses.Read(ctx, namespace)
	}
	if err != nil {
		return err
	}

	if result.lacksLineages {
		err := eachBackup(ctx, r.Uncached, namespace, func(backup *backupsv1alpha1.Backup) error {
			return r.recordLineage(ctx, backup, scope.clusters[backup.Spec.ApplicationRef.Name])
		})
		if err != nil {
			return err
		}
	}
	exportUnmanaged(namespace, result.unmanaged)
	return nil
}

// censusScope has the objects of a namespace that decide whether the retention rules apply to a Backup. They belong to
// the cache, and must not be changed.
type censusScope struct {
	plans    []backupsv1alpha1.Plan
	clusters map[string]*unstructured.Unstructured
}

func (r *Reconciler) readCensusScope(ctx context.Context, namespace string) (censusScope, error) {
	var plans backupsv1alpha1.PlanList
	if err := r.List(ctx, &plans, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
		return censusScope{}, fmt.Errorf("list Plans: %w", err)
	}
	clusters := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	if err := r.List(ctx, clusters, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
		return censusScope{}, fmt.Errorf("list EtcdClusters: %w", err)
	}

	scope := censusScope{plans: plans.Items, clusters: map[string]*unstructured.Unstructured{}}
	for i := range clusters.Items {
		scope.clusters[clusters.Items[i].GetName()] = &clusters.Items[i]
	}
	return scope, nil
}

// version returns a string that changes whenever the same Backups could give another result.
func (s censusScope) version() string {
	versions := map[types.UID]string{}
	for i := range s.plans {
		plan := &s.plans[i]
		versions[plan.UID] = fmt.Sprint(plan.Generation, plan.Annotations)
	}
	for _, cluster := range s.clusters {
		_, stamped := cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestoredLineage]
		versions[cluster.GetUID()] = fmt.Sprint(lineage.OfCluster(cluster), stamped)
	}
	// Package fmt prints maps in the order of their keys.
	return fmt.Sprint(versions)
}

// censusResult summarizes the Backups of a namespace.
type censusResult struct {
	scopeVersion string
	// unmanaged has an entry for each application that has a Backup.
	unmanaged map[string]unmanagedCounts
	// lacksLineages is true if the lineage of any Backup is still to be recorded.
	lacksLineages bool
}

// beginCensus returns the collector for one pass over a namespace's Backups.
func (r *Reconciler) beginCensus(ctx context.Context, namespace string) (inventory.Collector[*censusResult], error) {
	scope, err := r.readCensusScope(ctx, namespace)
	if err != nil {
		return inventory.Collector[*censusResult]{}, err
	}
	result := &censusResult{scopeVersion: scope.version(), unmanaged: map[string]unmanagedCounts{}}
	return inventory.Collector[*censusResult]{
		Add:     func(backup *backupsv1alpha1.Backup) { result.add(backup, scope) },
		Summary: func() *censusResult { return result },
	}, nil
}

func (c *censusResult) add(backup *backupsv1alpha1.Backup, scope censusScope) {
	if !backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef) {
		return
	}
	application := backup.Spec.ApplicationRef.Name
	cluster := scope.clusters[application]
	if c.unmanaged[application] == nil {
		c.unmanaged[application] = unmanagedCounts{}
	}
	c.unmanaged[application].add(backup, retentionpolicy.Scope{Cluster: cluster, Plans: scope.plans}.ExemptionOf(backup))
	c.lacksLineages = c.lacksLineages || lacksLineage(backup, cluster)
}

// exportUnmanaged replaces a namespace's series of the metric of unmanaged Backups.
func exportUnmanaged(namespace string, byApplication map[string]unmanagedCounts) {
	metrics.UnmanagedBackups.DeletePartialMatch(prometheus.Labels{"namespace": namespace})
	for application, counts := range byApplication {
		for exemption, count := range counts {
			metrics.UnmanagedBackups.WithLabelValues(namespace, application, exemption.Reason).Add(float64(count))
		}
	}
}

// lacksLineage reports whether only the running cluster reveals the lineage of a Backup.
func lacksLineage(backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) bool {
	if backupsv1alpha1.IsImported(backup) || !backupstrategy.IsEtcdStrategy(backup.Spec.StrategyRef) {
		return false
	}
	return lineage.OfBackup(backup, cluster) != lineage.OfBackup(backup, nil)
}

// recordLineage writes a Backup's lineage into an annotation, if only the running cluster reveals that lineage.
// Otherwise the Backup would lose its lineage when the cluster is replaced.
func (r *Reconciler) recordLineage(
	ctx context.Context, backup *backupsv1alpha1.Backup, cachedCluster *unstructured.Unstructured,
) error {
	if !lacksLineage(backup, cachedCluster) {
		return nil
	}

	// The annotation is permanent, so it must not come from a cluster that has been replaced meanwhile.
	cluster, err := lineage.RunningCluster(ctx, r.Uncached, backup.Namespace, backup.Spec.ApplicationRef.Name)
	if err != nil {
		return err
	}
	if !lacksLineage(backup, cluster) {
		return nil
	}
	return deletionmark.Patch(ctx, r.Client, client.ObjectKeyFromObject(backup), backup.ResourceVersion,
		map[string]any{backupsv1alpha1.AnnotationLineage: lineage.OfBackup(backup, cluster)})
}
