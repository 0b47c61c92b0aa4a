package drift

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

// queue holds the clusters that wait for a slot. The newest edit comes first, because a user is probably waiting for it. The queue is
// kept in memory, since every cluster is reconciled after a restart.
type queue struct {
	mu         sync.Mutex
	waiting    map[types.NamespacedName]time.Time // with the time of the edit
	reconciled map[types.NamespacedName]bool      // since the controller started
	synced     bool                               // every cluster has been reconciled once
}

// leave removes a cluster at the start of its reconcile, which adds it again if it still waits.
func (q *queue) leave(cluster types.NamespacedName) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == nil {
		q.waiting, q.reconciled = map[types.NamespacedName]time.Time{}, map[types.NamespacedName]bool{}
	}
	delete(q.waiting, cluster)
	if !q.synced {
		q.reconciled[cluster] = true
	}
}

// join queues a cluster. It returns how many namespaces will get a slot before the cluster's own, and whether the cluster is the next
// in its namespace. Namespaces in busy already hold their slot.
func (q *queue) join(cluster types.NamespacedName, since time.Time, busy sets.Set[string]) (ahead int, first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting[cluster] = since
	eligible := slices.DeleteFunc(q.order(), func(c types.NamespacedName) bool { return busy.Has(c.Namespace) })
	ahead = slices.Index(eligible, cluster)
	return ahead, ahead >= 0
}

// first returns the next n clusters.
func (q *queue) first(n int) (requests []reconcile.Request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	order := q.order()
	for _, cluster := range order[:min(n, len(order))] {
		requests = append(requests, reconcile.Request{NamespacedName: cluster})
	}
	return requests
}

// order returns the next cluster of each namespace, newest edit first.
func (q *queue) order() []types.NamespacedName {
	order := slices.SortedFunc(maps.Keys(q.waiting), func(a, b types.NamespacedName) int {
		return cmp.Or(q.waiting[b].Compare(q.waiting[a]), strings.Compare(a.String(), b.String()))
	})
	listed := sets.New[string]()
	return slices.DeleteFunc(order, func(c types.NamespacedName) bool {
		later := listed.Has(c.Namespace)
		listed.Insert(c.Namespace)
		return later
	})
}

// hasSynced reports whether every cluster has been reconciled since the start. Until then, the newest edit is unknown.
func (q *queue) hasSynced(ctx context.Context, cached client.Reader) (bool, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.synced {
		return true, nil
	}
	all := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	if err := cached.List(ctx, all, client.UnsafeDisableDeepCopy); err != nil { // they are only read
		return false, fmt.Errorf("list EtcdClusters: %w", err)
	}
	for i := range all.Items {
		if !q.reconciled[client.ObjectKeyFromObject(&all.Items[i])] {
			return false, nil
		}
	}
	q.synced, q.reconciled = true, nil
	return true, nil
}

// editTime returns the latest time at which the edit can have been made: when its request was created, or when a manager of the spec last
// changed the cluster, whichever is earlier.
func editTime(raw *unstructured.Unstructured, request *opsv1alpha1.EtcdOpsRequest) time.Time {
	var last time.Time
	for _, entry := range raw.GetManagedFields() {
		if _, spec := clusterspec.DecodeFields(entry)["f:spec"]; spec && entry.Subresource == "" && entry.Time != nil && entry.Time.After(last) {
			last = entry.Time.Time
		}
	}
	if created := request.CreationTimestamp.Time; last.IsZero() || created.Before(last) {
		return created
	}
	return last
}
