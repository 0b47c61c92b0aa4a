package retention

import (
	"context"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// setupCensus adds the controller that reviews each namespace's Backups, whether or not the namespace has a Plan.
func (r *Reconciler) setupCensus(mgr ctrl.Manager) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("backup-census")
	watchScope(b, true, func(_ context.Context, o client.Object) []reconcile.Request {
		return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: o.GetNamespace()}}}
	})
	return ratelimit.Complete(b, controller.Options{}, reconcile.Func(func(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
		return ctrl.Result{}, r.census(ctx, req.Namespace)
	}), r.Wrap)
}

// census records the lineage of Backups that were created without one, and updates the metric of unmanaged Backups.
func (r *Reconciler) census(ctx context.Context, namespace string) error {
	var plans backupsv1alpha1.PlanList
	if err := r.List(ctx, &plans, client.InNamespace(namespace)); err != nil {
		return fmt.Errorf("list Plans: %w", err)
	}
	scopes, counts := map[string]expiry.Scope{}, map[string]unmanaged{}
	err := eachBackup(ctx, r.Reader, namespace, func(b *backupsv1alpha1.Backup) error {
		application := b.Spec.ApplicationRef.Name
		if _, known := scopes[application]; !known {
			cluster, err := lineage.RunningCluster(ctx, r.Reader, namespace, application)
			if err != nil {
				return err
			}
			scopes[application], counts[application] = expiry.Scope{Cluster: cluster, Plans: plans.Items}, unmanaged{}
		}
		counts[application].add(b, scopes[application].ExemptionOf(b))
		return r.recordLineage(ctx, b, scopes[application].Cluster)
	})
	if err != nil {
		return err
	}
	metrics.UnmanagedBackups.DeletePartialMatch(prometheus.Labels{"namespace": namespace})
	for application, byExemption := range counts {
		for e, n := range byExemption {
			metrics.UnmanagedBackups.WithLabelValues(namespace, application, e.Reason).Add(float64(n))
		}
	}
	return nil
}

// recordLineage annotates a Backup whose lineage depends on the running cluster, so that it still holds after that cluster is replaced.
func (r *Reconciler) recordLineage(ctx context.Context, b *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) error {
	joined := lineage.OfBackup(b, cluster)
	if joined == lineage.OfBackup(b, nil) || backupsv1alpha1.IsImported(b) || !backupstrategy.IsEtcdStrategy(b.Spec.StrategyRef) {
		return nil
	}
	return deletionmark.Patch(ctx, r.Client, client.ObjectKeyFromObject(b), b.ResourceVersion,
		map[string]any{backupsv1alpha1.AnnotationLineage: joined})
}
