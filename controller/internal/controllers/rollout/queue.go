package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// slotQueue holds the clusters that wait for a slot, which is a permit for one automatic change. The newest edit comes
// first, because a user is probably waiting for it. The queue is kept only in memory, because every cluster is
// reconciled after a restart and joins again.
type slotQueue struct {
	mu sync.Mutex
	// waiting maps each waiting cluster to the time of its edit.
	waiting map[types.NamespacedName]time.Time
	// reconciled has the clusters that were reconciled since the controller started. It is dropped once synced is set.
	reconciled map[types.NamespacedName]bool
	// synced reports that every cluster has been reconciled once.
	synced bool
}

// leave removes a cluster from the queue, and notes that it was reconciled. Every reconcile starts with this call, and
// adds the cluster again if it still has to wait.
func (q *slotQueue) leave(cluster types.NamespacedName) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.waiting == nil {
		q.waiting = map[types.NamespacedName]time.Time{}
		q.reconciled = map[types.NamespacedName]bool{}
	}
	delete(q.waiting, cluster)
	if !q.synced {
		q.reconciled[cluster] = true
	}
}

// join adds a cluster to the queue. busy has the namespaces that already hold a slot. leave must have run before,
// because it creates the maps.
//
// nextInNamespace is false if the cluster's namespace is busy, or if another of its clusters comes first. Otherwise
// namespacesAhead is the number of namespaces that get a slot before the cluster's own.
func (q *slotQueue) join(
	cluster types.NamespacedName, editedAt time.Time, busy sets.Set[string],
) (namespacesAhead int, nextInNamespace bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.waiting[cluster] = editedAt
	isBusy := func(other types.NamespacedName) bool { return busy.Has(other.Namespace) }
	eligible := slices.DeleteFunc(q.nextOfEachNamespace(), isBusy)
	namespacesAhead = slices.Index(eligible, cluster)
	nextInNamespace = namespacesAhead >= 0
	return namespacesAhead, nextInNamespace
}

// first returns reconcile requests for the n clusters at the front of the queue.
func (q *slotQueue) first(n int) []reconcile.Request {
	q.mu.Lock()
	defer q.mu.Unlock()

	clusters := q.nextOfEachNamespace()
	var requests []reconcile.Request
	for _, cluster := range clusters[:min(n, len(clusters))] {
		requests = append(requests, reconcile.Request{NamespacedName: cluster})
	}
	return requests
}

// nextOfEachNamespace returns the next cluster of each namespace, newest edit first. The caller holds the mutex.
func (q *slotQueue) nextOfEachNamespace() []types.NamespacedName {
	newestFirst := slices.SortedFunc(maps.Keys(q.waiting), func(a, b types.NamespacedName) int {
		return cmp.Or(q.waiting[b].Compare(q.waiting[a]), strings.Compare(a.String(), b.String()))
	})

	var next []types.NamespacedName
	listedNamespaces := sets.New[string]()
	for _, cluster := range newestFirst {
		if !listedNamespaces.Has(cluster.Namespace) {
			listedNamespaces.Insert(cluster.Namespace)
			next = append(next, cluster)
		}
	}
	return next
}

// hasSynced reports whether every cluster has been reconciled since the controller started. Until then, the cluster
// with the newest edit may be missing from the queue.
func (q *slotQueue) hasSynced(ctx context.Context, cached client.Reader) (bool, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.synced {
		return true, nil
	}

	// The clusters are only read, so they need not be copied.
	all := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	if err := cached.List(ctx, all, client.UnsafeDisableDeepCopy); err != nil {
		return false, fmt.Errorf("list EtcdClusters: %w", err)
	}
	for i := range all.Items {
		if !q.reconciled[client.ObjectKeyFromObject(&all.Items[i])] {
			return false, nil
		}
	}

	q.synced = true
	q.reconciled = nil
	return true, nil
}

// editTime estimates when an edit was made. The edit happened before its request was created, and no later than the
// last write by a field manager of the spec. So the estimate is the earlier of these two times.
func editTime(cluster *unstructured.Unstructured, request *opsv1alpha1.EtcdOpsRequest) time.Time {
	var lastChange time.Time
	for _, entry := range cluster.GetManagedFields() {
		if entry.Subresource != "" || entry.Time == nil {
			continue
		}
		_, managesSpec := clusterspec.DecodeFields(entry)["f:spec"]
		if managesSpec && entry.Time.After(lastChange) {
			lastChange = entry.Time.Time
		}
	}

	requestCreated := request.CreationTimestamp.Time
	if lastChange.IsZero() || requestCreated.Before(lastChange) {
		return requestCreated
	}
	return lastChange
}
