package statemetrics

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

var (
	requestCount = newDesc("opsrequests", "EtcdOpsRequests of a cluster, by phase.",
		"namespace", "application", "phase")
	requestFailed = newDesc("opsrequest_failed",
		"An EtcdOpsRequest that failed, and whose change is still wanted. Always 1.",
		"namespace", "application", "type", "request", "reason")
	requestProposed = newDesc("opsrequest_proposed_timestamp_seconds",
		"When an EtcdOpsRequest that awaits approval was created.",
		"namespace", "application", "type", "request")
	requestProgress = newDesc("opsrequest_progress_timestamp_seconds",
		"When an approved, unfinished EtcdOpsRequest was created, started or last finished a member.",
		"namespace", "application", "type", "request")
)

type request = opsv1alpha1.EtcdOpsRequest

// collectRequests limits the number of series, however many requests a tenant creates. For each cluster, a metric has
// at most one series per type or per phase.
func (o *objects) collectRequests(emit emitFunc) {
	clusters := map[client.ObjectKey]*unstructured.Unstructured{}
	for i := range o.clusters.Items {
		clusters[client.ObjectKeyFromObject(&o.clusters.Items[i])] = &o.clusters.Items[i]
	}

	byCluster := map[client.ObjectKey][]*request{}
	for i := range o.requests.Items {
		r := &o.requests.Items[i]
		key := client.ObjectKey{Namespace: r.Namespace, Name: r.Spec.ClusterRef.Name}
		// A request counts if its cluster exists, or if it has started and so may have deleted the cluster itself. In
		// any other request, the cluster's name is just text that a tenant wrote.
		if clusters[key] != nil || r.Status.StartedAt != nil {
			byCluster[key] = append(byCluster[key], r)
		}
	}

	for key, all := range byCluster {
		requests.Sort(all)
		collectPhases(emit, key, all)
		collectUnfinished(emit, key, all)
		collectFailures(emit, key, all, clusters[key])
	}
}

func collectPhases(emit emitFunc, key client.ObjectKey, all []*request) {
	counts := map[opsv1alpha1.Phase]int64{}
	for _, r := range all {
		counts[cmp.Or(r.Status.Phase, opsv1alpha1.Pending)]++
	}
	for phase, n := range counts {
		emit(requestCount, n, key.Namespace, key.Name, string(phase))
	}
}

// collectUnfinished reports the oldest proposed and the oldest approved request of each type.
func collectUnfinished(emit emitFunc, key client.ObjectKey, oldestFirst []*request) {
	reported := map[*prometheus.Desc]sets.Set[opsv1alpha1.Type]{requestProposed: {}, requestProgress: {}}
	for _, r := range oldestFirst {
		if r.Status.Phase.Terminal() {
			continue
		}
		metric := requestProgress
		since := requests.LastProgress(r)
		if r.AwaitsApproval() {
			metric = requestProposed
			since = r.CreationTimestamp.Time
		}
		if !reported[metric].Has(r.Spec.Type) {
			reported[metric].Insert(r.Spec.Type)
			emit(metric, since.Unix(), key.Namespace, key.Name, string(r.Spec.Type), r.Name)
		}
	}
}

// collectFailures reports the newest unresolved failure of each type. The cluster may be nil.
func collectFailures(emit emitFunc, key client.ObjectKey, oldestFirst []*request, cluster *unstructured.Unstructured) {
	var current *metav1.Condition
	if cluster != nil {
		current = new(membersCurrent(cluster))
	}
	for _, r := range requests.Failures(oldestFirst, current) {
		reason := status.ReadyReason(r.Status.Conditions)
		emit(requestFailed, 1, key.Namespace, key.Name, string(r.Spec.Type), r.Name, reason)
	}
}

// membersCurrent returns the cluster's MembersCurrent condition, or the zero value.
func membersCurrent(cluster *unstructured.Unstructured) metav1.Condition {
	field, _, _ := unstructured.NestedFieldNoCopy(cluster.Object, "status", "conditions")
	conditions, _ := field.([]any)
	for _, item := range conditions {
		raw, _ := item.(map[string]any)
		if raw["type"] != requests.ConditionMembersCurrent {
			continue
		}
		var c metav1.Condition
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(raw, &c); err == nil {
			return c
		}
	}
	return metav1.Condition{}
}
