package backupjob

import (
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// reservationTTL is when a reservation expires if its snapshot never appears in the cache.
const reservationTTL = time.Minute

// slotTTL is how long a snapshot keeps its slot. A large or stuck snapshot can take 30 minutes, and ten of those must not block all other
// backups for that long.
const slotTTL = 10 * time.Minute

// slowAfter is when a snapshot counts as slow. Tenants with an unresponsive store must not take all slots.
const slowAfter = time.Minute

// slots enforces the limit for jobs that start at the same time, by remembering the snapshots that are not in the cache yet.
type slots struct {
	mu      sync.Mutex
	pending map[types.NamespacedName]time.Time
}

// count returns the number of slots taken by snapshots other than own.
func (s *slots) count(own types.NamespacedName, cached []etcdv1alpha2.EtcdSnapshot, limit int, now time.Time) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.countLocked(own, cached, limit, now)
}

func (s *slots) countLocked(own types.NamespacedName, cached []etcdv1alpha2.EtcdSnapshot, limit int, now time.Time) int {
	quick, slow := 0, 0
	for i := range cached {
		name := types.NamespacedName{Namespace: cached[i].Namespace, Name: cached[i].Name}
		delete(s.pending, name)
		age := now.Sub(cached[i].CreationTimestamp.Time)
		switch {
		case !inProgress(&cached[i]) || name == own || age >= slotTTL:
		case age >= slowAfter:
			slow++
		default:
			quick++
		}
	}
	for name, at := range s.pending {
		if now.Sub(at) > reservationTTL {
			delete(s.pending, name)
			continue
		}
		if name != own {
			quick++
		}
	}
	return quick + min(slow, limit-fastSlots(limit))
}

// fastSlots returns how many slots slow snapshots cannot take: a fifth, and at least one if the limit is two or more.
func fastSlots(limit int) int { return (limit + 3) / 5 }

type listFunc func() ([]etcdv1alpha2.EtcdSnapshot, error)

// reserve takes a slot unless the limit is reached. It calls list under the mutex: an older list could miss a snapshot whose reservation a
// concurrent count has just dropped.
func (s *slots) reserve(own types.NamespacedName, limit int, now time.Time, list listFunc) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cached, err := list()
	if err != nil || s.countLocked(own, cached, limit, now) >= limit {
		return false, err
	}
	if s.pending == nil {
		s.pending = map[types.NamespacedName]time.Time{}
	}
	s.pending[own] = now
	return true, nil
}

// release frees the slot of a snapshot that was not created.
func (s *slots) release(own types.NamespacedName) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pending, own)
}
