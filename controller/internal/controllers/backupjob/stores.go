package backupjob

import (
	"context"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// stores holds the slots of each S3 endpoint that has a limit.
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

func snapshotsTo(endpoint string, snapshots []etcdv1alpha2.EtcdSnapshot) []etcdv1alpha2.EtcdSnapshot {
	var some []etcdv1alpha2.EtcdSnapshot
	for i := range snapshots {
		if d, ok := backupstrategy.DestinationOf(snapshots[i].Spec); ok && d.Endpoint == endpoint {
			some = append(some, snapshots[i])
		}
	}
	return some
}

// observeStore counts the snapshots in progress to the job's store, if its class limits them.
func (r *Reconciler) observeStore(own types.NamespacedName, snapshots []etcdv1alpha2.EtcdSnapshot, o *observation) {
	schedule, err := backupstrategy.ParseSchedule(o.entry.Parameters, nil)
	if err != nil || schedule.MaxRunning == 0 { // the strategy reports invalid parameters; they do not block a backup
		return
	}
	limit, endpoint := schedule.MaxRunning, o.destination.Endpoint
	o.state.Limits.MaxPerStore, o.state.Queue.Store = limit, endpoint
	o.state.Queue.RunningToStore = r.stores.at(endpoint).count(own, snapshotsTo(endpoint, snapshots), limit, o.state.Now)
}

// reserve takes a global slot, and one for the store if the class limits it.
func (r *Reconciler) reserve(ctx context.Context, own types.NamespacedName, o *observation) (bool, error) {
	list := func() ([]etcdv1alpha2.EtcdSnapshot, error) { return r.snapshots(ctx) }
	ok, err := r.slots.reserve(own, o.state.Limits.MaxRunning, o.state.Now, list)
	if !ok || err != nil || o.state.Limits.MaxPerStore == 0 {
		return ok, err
	}
	endpoint := o.state.Queue.Store
	ok, err = r.stores.at(endpoint).reserve(own, o.state.Limits.MaxPerStore, o.state.Now, func() ([]etcdv1alpha2.EtcdSnapshot, error) {
		all, err := list()
		return snapshotsTo(endpoint, all), err
	})
	if !ok || err != nil {
		r.slots.release(own)
	}
	return ok, err
}

// release undoes reserve.
func (r *Reconciler) release(own types.NamespacedName, o *observation) {
	r.slots.release(own)
	if o.state.Limits.MaxPerStore > 0 {
		r.stores.at(o.state.Queue.Store).release(own)
	}
}
