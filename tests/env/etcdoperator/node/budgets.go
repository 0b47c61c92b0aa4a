package node

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// evictionTimeout is how long a Pod counts as disrupted after an eviction that was granted but did not delete it.
const evictionTimeout = 2 * time.Minute

// budgets is a fake disruption controller for the budgets of EtcdClusters. The API server grants evictions based on the
// status that it writes. The real controller would mistake a quickly recreated Pod for the evicted one of the same
// name, and block for two minutes.
type budgets struct{ *Node }

func (n *Node) setupBudgets(m ctrl.Manager) error {
	byCluster := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, pod client.Object) []reconcile.Request {
		name := pod.GetLabels()[ClusterLabel]
		if name == "" {
			return nil
		}
		return []reconcile.Request{{Namespace: pod.GetNamespace(), Name: name}}
	})
	return ctrl.NewControllerManagedBy(m).
		Named("loopback-budgets-"+filepath.Base(n.opts.Dir)).
		WithOptions(controllerOptions()).
		For(&policyv1.PodDisruptionBudget{}).
		Watches(&corev1.Pod{}, byCluster).
		Complete(budgets{n})
}

func (b budgets) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	budget := &policyv1.PodDisruptionBudget{}
	if err := b.manager.GetClient().Get(ctx, req.NamespacedName, budget); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if budget.Labels[ClusterLabel] == "" {
		return ctrl.Result{}, nil
	}

	pods := &corev1.PodList{}
	selector := client.MatchingLabels(budget.Spec.Selector.MatchLabels)
	if err := b.manager.GetClient().List(ctx, pods, client.InNamespace(req.Namespace), selector); err != nil {
		return ctrl.Result{}, err
	}
	status := countBudget(budget, pods.Items)
	var result ctrl.Result
	if len(status.DisruptedPods) > 0 {
		result.RequeueAfter = time.Second
	}
	if equality.Semantic.DeepEqual(status, budget.Status) {
		return result, nil
	}
	budget.Status = status
	return result, client.IgnoreNotFound(b.client.Status().Update(ctx, budget))
}

func countBudget(budget *policyv1.PodDisruptionBudget, pods []corev1.Pod) policyv1.PodDisruptionBudgetStatus {
	status := policyv1.PodDisruptionBudgetStatus{
		ObservedGeneration: budget.Generation,
		ExpectedPods:       int32(len(pods)),
		DesiredHealthy:     int32(budget.Spec.MinAvailable.IntValue()),
		DisruptedPods:      map[string]metav1.Time{},
	}
	for i := range pods {
		pod := &pods[i]
		evicted, ok := budget.Status.DisruptedPods[pod.Name]
		switch {
		case !pod.DeletionTimestamp.IsZero():
		case ok && pod.CreationTimestamp.Before(&evicted) && time.Since(evicted.Time) < evictionTimeout:
			status.DisruptedPods[pod.Name] = evicted
		case PodReady(pod):
			status.CurrentHealthy++
		}
	}
	status.DisruptionsAllowed = max(0, status.CurrentHealthy-status.DesiredHealthy)
	return status
}

// PodReady reports whether the Pod's Ready condition is True.
func PodReady(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}
