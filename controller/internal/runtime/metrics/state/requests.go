package state

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

var (
	requestCount  = newDesc("opsrequests", "EtcdOpsRequests of a cluster, by phase.", "namespace", "application", "phase")
	requestFailed = newDesc("opsrequest_failed", "An EtcdOpsRequest that failed, and whose change is still wanted. Always 1.",
		"namespace", "application", "type", "request", "reason")
	requestProposed = newDesc("opsrequest_proposed_timestamp_seconds", "When an EtcdOpsRequest that awaits approval was created.",
		"namespace", "application", "type", "request")
	requestProgress = newDesc("opsrequest_progress_timestamp_seconds",
		"When an approved, unfinished EtcdOpsRequest was created, started or last finished a member.",
		"namespace", "application", "type", "request")
)

// conditionMembersCurrent is the condition in which the drift controller reports whether the members run with the spec.
const conditionMembersCurrent = "MembersCurrent"

type request = opsv1alpha1.EtcdOpsRequest

// collectRequests emits at most one series per metric, cluster and type or phase, however many requests a tenant creates.
func (o *objects) collectRequests(emit emitFunc) {
	clusters := map[client.ObjectKey]*unstructured.Unstructured{}
	for i := range o.clusters.Items {
		clusters[client.ObjectKeyFromObject(&o.clusters.Items[i])] = &o.clusters.Items[i]
	}
	byCluster := map[client.ObjectKey][]*request{}
	for i := range o.requests.Items {
		r := &o.requests.Items[i]
		// A request that has started may have deleted its cluster. Any other name is just text that a tenant wrote.
		if key := (client.ObjectKey{Namespace: r.Namespace, Name: r.Spec.ClusterRef.Name}); clusters[key] != nil || r.Status.StartedAt != nil {
			byCluster[key] = append(byCluster[key], r)
		}
	}
	for key, requests := range byCluster {
		slices.SortFunc(requests, func(a, b *request) int {
			return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
		})
		collectPhases(emit, key, requests)
		collectUnfinished(emit, key, requests)
		collectFailures(emit, key, requests, clusters[key])
	}
}

func collectPhases(emit emitFunc, key client.ObjectKey, requests []*request) {
	counts := map[opsv1alpha1.Phase]int64{}
	for _, r := range requests {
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
		d, since := requestProgress, lastProgress(r)
		if r.AwaitsWord() {
			d, since = requestProposed, r.CreationTimestamp.Time
		}
		if !r.Status.Phase.Terminal() && !reported[d].Has(r.Spec.Type) {
			reported[d].Insert(r.Spec.Type)
			emit(d, since.Unix(), key.Namespace, key.Name, string(r.Spec.Type), r.Name)
		}
	}
}

func lastProgress(r *request) time.Time {
	last := cmp.Or(r.Status.StartedAt, &r.CreationTimestamp).Time
	for _, m := range r.Status.Members {
		if m.Current && m.Since != nil && m.Since.After(last) {
			last = m.Since.Time
		}
	}
	return last
}

// collectFailures reports the newest unresolved failure of each type. The cluster may be nil.
func collectFailures(emit emitFunc, key client.ObjectKey, oldestFirst []*request, cluster *unstructured.Unstructured) {
	reported, retried := sets.New[opsv1alpha1.Type](), sets.New[opsv1alpha1.Type]()
	for _, r := range slices.Backward(oldestFirst) {
		if failed(r) && !reported.Has(r.Spec.Type) && unresolved(r, retried.Has(r.Spec.Type), cluster) {
			reported.Insert(r.Spec.Type)
			emit(requestFailed, 1, key.Namespace, key.Name, string(r.Spec.Type), r.Name, readyReason(r.Status.Conditions))
		}
		if r.Status.StartedAt != nil || r.Status.Phase == opsv1alpha1.Successful {
			retried.Insert(r.Spec.Type)
		}
	}
}

// failed counts a denial only if the controller created the request. It changed nothing, and a user who wrote it sees the answer.
func failed(r *request) bool {
	return r.Status.Phase == opsv1alpha1.Failed || r.Status.Phase == opsv1alpha1.Denied && metav1.GetControllerOfNoCopy(r) != nil
}

// unresolved reports whether a failure still needs attention. A failed request is kept after its cause is gone.
func unresolved(r *request, retried bool, cluster *unstructured.Unstructured) bool {
	if r.Labels[opsv1alpha1.LabelEdited] == "" || cluster == nil {
		return !retried
	}
	c := membersCurrent(cluster)
	if c.Status != metav1.ConditionFalse {
		return false // the edit was corrected or reverted
	}
	// An edit that is made again after a revert reuses its old request. Only the message shows that.
	if strings.Contains(c.Message, strconv.Quote(r.Name)) {
		return true
	}
	return !retried && !r.Status.CompletedAt.Before(&c.LastTransitionTime)
}

// membersCurrent returns the cluster's condition of that name, or the zero value.
func membersCurrent(cluster *unstructured.Unstructured) metav1.Condition {
	field, _, _ := unstructured.NestedFieldNoCopy(cluster.Object, "status", "conditions")
	conditions, _ := field.([]any)
	for _, item := range conditions {
		var c metav1.Condition
		if raw, _ := item.(map[string]any); raw["type"] == conditionMembersCurrent &&
			runtime.DefaultUnstructuredConverter.FromUnstructured(raw, &c) == nil {
			return c
		}
	}
	return metav1.Condition{}
}
