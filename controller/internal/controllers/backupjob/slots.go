package backupjob

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// reservationTTL is when a reservation expires if its snapshot never appears in the cache.
const reservationTTL = time.Minute

// slotTTL is how long a snapshot keeps its slot. A large or stuck snapshot can take 30 minutes, and ten of those must not block all other
// backups for that long.
const slotTTL = 10 * time.Minute

// slowAfter is when a snapshot counts as slow. Tenants with an unresponsive store must not take all slots.
const slowAfter = time.Minute

// slots enforces the limits for jobs that start at the same time, by remembering the snapshots that are not in the cache yet.
type slots struct {
	mu      sync.Mutex
	pending map[types.NamespacedName]reservation
}

type reservation struct {
	at    time.Time
	store string // the S3 endpoint, if the job's class limits the snapshots to it
}

// observe sets the number of slots that snapshots other than own take, in all and for the job's store. With reserve, it also takes a
// slot unless a limit is reached. It lists under the mutex: an older list could miss a snapshot whose reservation was just dropped.
func (t *slots) observe(own types.NamespacedName, s *Observed, reserve bool, list func() ([]etcdv1alpha2.EtcdSnapshot, error)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	cached, err := list()
	if err != nil {
		return err
	}
	for i := range cached {
		delete(t.pending, client.ObjectKeyFromObject(&cached[i]))
	}
	maps.DeleteFunc(t.pending, func(_ types.NamespacedName, p reservation) bool { return s.Now.Sub(p.at) > reservationTTL })
	s.Queue.Running = t.taken(own, cached, "", s.Limits.MaxRunning, s.Now)
	if limit, store := s.Limits.MaxPerStore, s.Queue.Store; limit > 0 {
		s.Queue.RunningToStore = t.taken(own, snapshotsTo(store, cached), store, limit, s.Now)
	}
	if reserve && !s.slotsFull() {
		if t.pending == nil {
			t.pending = map[types.NamespacedName]reservation{}
		}
		t.pending[own] = reservation{s.Now, s.Queue.Store}
	}
	return nil
}

func (r *Reconciler) countSlots(ctx context.Context, own types.NamespacedName, s *Observed, reserve bool) error {
	return r.slots.observe(own, s, reserve, func() ([]etcdv1alpha2.EtcdSnapshot, error) { return r.snapshots(ctx) })
}

// taken counts the cached snapshots that hold a slot, and the reservations for a store, or for any store if that is empty.
func (t *slots) taken(own types.NamespacedName, cached []etcdv1alpha2.EtcdSnapshot, store string, limit int, now time.Time) int {
	quick, slow := 0, 0
	for i := range cached {
		switch age := now.Sub(cached[i].CreationTimestamp.Time); {
		case !inProgress(&cached[i]) || client.ObjectKeyFromObject(&cached[i]) == own || age >= slotTTL:
		case age >= slowAfter:
			slow++
		default:
			quick++
		}
	}
	for name, p := range t.pending {
		if name != own && (store == "" || p.store == store) {
			quick++
		}
	}
	return quick + min(slow, limit-fastSlots(limit))
}

// fastSlots returns how many slots slow snapshots cannot take: a fifth, and at least one if the limit is two or more.
func fastSlots(limit int) int { return (limit + 3) / 5 }

// release frees the slot of a snapshot that was not created.
func (t *slots) release(own types.NamespacedName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.pending, own)
}

func snapshotsTo(endpoint string, snapshots []etcdv1alpha2.EtcdSnapshot) []etcdv1alpha2.EtcdSnapshot {
	return slices.DeleteFunc(slices.Clone(snapshots), func(s etcdv1alpha2.EtcdSnapshot) bool {
		d, ok := backupstrategy.DestinationOf(s.Spec)
		return !ok || d.Endpoint != endpoint
	})
}
