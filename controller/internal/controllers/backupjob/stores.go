package backupjob

import (
	"context"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// stores has the slots of each store whose snapshots a class limits.
type stores struct {
	mu  sync.Mutex
	all map[string]*slots
}

func (s *stores) at(endpoint string) *slots {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[string]*slots{}
	}
	if s.all[endpoint] == nil {
		s.all[endpoint] = &slots{}
	}
	return s.all[endpoint]
}

// to are the snapshots that go to a store.
func to(endpoint string, snapshots []etcdv1alpha2.EtcdSnapshot) []etcdv1alpha2.EtcdSnapshot {
	var some []etcdv1alpha2.EtcdSnapshot
	for i := range snapshots {
		if d, ok := backupstrategy.DestinationOf(snapshots[i].Spec); ok && d.Endpoint == endpoint {
			some = append(some, snapshots[i])
		}
	}
	return some
}

// observeStore tells whether the store takes another snapshot now, by the class that the run is of.
func (r *Reconciler) observeStore(own types.NamespacedName, snapshots []etcdv1alpha2.EtcdSnapshot, o *observation) {
	schedule, err := backupstrategy.ParseSchedule(o.row.Parameters, nil)
	if err != nil || schedule.MaxRunning == 0 { // the strategy's Ready tells what is wrong, which keeps no backup from being made
		return
	}
	limit, endpoint := schedule.MaxRunning, o.destination.Endpoint
	o.seen.Limits.AtStore, o.seen.Queue.Store = limit, endpoint
	o.seen.Queue.AtStore = r.stores.at(endpoint).look(own, to(endpoint, snapshots), limit, o.seen.Now)
}

// reserve takes a slot, and one at the store where the class limits those.
func (r *Reconciler) reserve(ctx context.Context, own types.NamespacedName, o *observation) (bool, error) {
	list := func() ([]etcdv1alpha2.EtcdSnapshot, error) { return r.snapshots(ctx) }
	ok, err := r.slots.reserve(own, o.seen.Limits.MaxRunning, o.seen.Now, list)
	if !ok || err != nil || o.seen.Limits.AtStore == 0 {
		return ok, err
	}
	ok, err = r.stores.at(o.seen.Queue.Store).reserve(own, o.seen.Limits.AtStore, o.seen.Now, func() ([]etcdv1alpha2.EtcdSnapshot, error) {
		all, err := list()
		return to(o.seen.Queue.Store, all), err
	})
	if !ok || err != nil {
		r.slots.release(own)
	}
	return ok, err
}

// release gives back what reserve took, as there is no snapshot.
func (r *Reconciler) release(own types.NamespacedName, o *observation) {
	r.slots.release(own)
	if o.seen.Limits.AtStore > 0 {
		r.stores.at(o.seen.Queue.Store).release(own)
	}
}
