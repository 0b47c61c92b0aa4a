package drift

import (
	"context"
	"fmt"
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
)

// line are the clusters that wait for a place, the newest edit first: somebody waits for that one, and nobody has missed the old ones so far. It lives in memory, as each
// cluster is looked at after a start.
type line struct {
	mu      sync.Mutex
	waiting map[types.NamespacedName]time.Time // since when the edit is there
	looked  map[types.NamespacedName]bool      // at, since the start
	whole   bool                               // everybody who waited at the start is in the line
}

// leave takes a cluster out that is being looked at: it says itself whether it still waits.
func (l *line) leave(cluster types.NamespacedName) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting == nil {
		l.waiting, l.looked = map[types.NamespacedName]time.Time{}, map[types.NamespacedName]bool{}
	}
	delete(l.waiting, cluster)
	if !l.whole {
		l.looked[cluster] = true
	}
}

// join queues a cluster. It returns how many namespaces will get a slot before the cluster's own, and whether the cluster is the next
// in its namespace. Namespaces in busy already hold their slot.
func (l *line) join(cluster types.NamespacedName, since time.Time, busy sets.Set[string]) (ahead int, first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting[cluster] = since
	eligible := slices.DeleteFunc(l.order(), func(c types.NamespacedName) bool { return busy.Has(c.Namespace) })
	ahead = slices.Index(eligible, cluster)
	return ahead, ahead >= 0
}

// first are those whose turn is next.
func (l *line) first(n int) (requests []reconcile.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	order := l.order()
	for _, cluster := range order[:min(n, len(order))] {
		requests = append(requests, reconcile.Request{NamespacedName: cluster})
	}
	return requests
}

// order returns the next cluster of each namespace, newest edit first.
func (l *line) order() []types.NamespacedName {
	var order []types.NamespacedName
	for cluster := range l.waiting {
		order = append(order, cluster)
	}
	slices.SortFunc(order, func(a, b types.NamespacedName) int {
		if c := l.waiting[b].Compare(l.waiting[a]); c != 0 {
			return c
		}
		return strings.Compare(a.String(), b.String())
	})
	listed := sets.New[string]()
	return slices.DeleteFunc(order, func(c types.NamespacedName) bool {
		later := listed.Has(c.Namespace)
		listed.Insert(c.Namespace)
		return later
	})
}

// complete tells that each cluster was looked at since the start. Before that, nobody knows who has the newest edit.
func (l *line) complete(ctx context.Context, cached client.Reader) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.whole {
		return true, nil
	}
	all := &unstructured.UnstructuredList{}
	all.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdClusterList"))
	if err := cached.List(ctx, all, client.UnsafeDisableDeepCopy); err != nil { // they are only read
		return false, fmt.Errorf("list EtcdClusters: %w", err)
	}
	for i := range all.Items {
		if !l.looked[client.ObjectKeyFromObject(&all.Items[i])] {
			return false, nil
		}
	}
	l.whole, l.looked = true, nil
	return true, nil
}

// since tells how long an edit has been there at least: since its request was made, or since anybody who writes to the spec has changed the cluster last.
func since(whole *unstructured.Unstructured, request *opsv1alpha1.EtcdOpsRequest) time.Time {
	var last time.Time
	for _, entry := range whole.GetManagedFields() {
		if _, spec := clusterspec.DecodeFields(entry)["f:spec"]; spec && entry.Subresource == "" && entry.Time != nil && entry.Time.After(last) {
			last = entry.Time.Time
		}
	}
	if made := request.CreationTimestamp.Time; last.IsZero() || made.Before(last) {
		return made
	}
	return last
}
