package backupjob

import (
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// forgetAfter ends the memory of a snapshot that never showed up in the cache.
const forgetAfter = time.Minute

// slotTime is how long a snapshot keeps its slot. One that takes longer is of a large database or hangs, for half an hour at the most, and ten that hang must not
// keep everybody else's backups waiting as long.
const slotTime = 10 * time.Minute

// slowAfter is when a snapshot counts as slow. A few tenants whose store hangs must not take all slots, however many they are.
const slowAfter = time.Minute

// slots keeps jobs that start in the same instant to the limit: it remembers snapshots that this process has asked for and its cache does not show yet.
type slots struct {
	mu      sync.Mutex
	pending map[types.NamespacedName]time.Time
}

// look counts the slots that are taken beside that of the snapshot called own, as far as they are known.
func (s *slots) look(own types.NamespacedName, cached []etcdv1alpha2.EtcdSnapshot, limit int, now time.Time) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lookLocked(own, cached, limit, now)
}

func (s *slots) lookLocked(own types.NamespacedName, cached []etcdv1alpha2.EtcdSnapshot, limit int, now time.Time) int {
	quick, slow := 0, 0
	for i := range cached {
		name := types.NamespacedName{Namespace: cached[i].Namespace, Name: cached[i].Name}
		delete(s.pending, name)
		age := now.Sub(cached[i].CreationTimestamp.Time)
		switch {
		case !underWay(&cached[i]) || name == own || age >= slotTime:
		case age >= slowAfter:
			slow++
		default:
			quick++
		}
	}
	for name, at := range s.pending {
		if now.Sub(at) > forgetAfter {
			delete(s.pending, name)
			continue
		}
		if name != own {
			quick++
		}
	}
	return quick + min(slow, limit-forQuick(limit))
}

// forQuick is how many slots the slow snapshots leave free together: a fifth of them, and one at least where there are two.
func forQuick(limit int) int { return (limit + 3) / 5 }

// reserve takes a slot for the snapshot, unless limit are taken. list reads the cache, inside the mutex: an entry that a fresher look has dropped must not be
// missed by an older list.
func (s *slots) reserve(own types.NamespacedName, limit int, now time.Time, list func() ([]etcdv1alpha2.EtcdSnapshot, error)) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cached, err := list()
	if err != nil || s.lookLocked(own, cached, limit, now) >= limit {
		return false, err
	}
	if s.pending == nil {
		s.pending = map[types.NamespacedName]time.Time{}
	}
	s.pending[own] = now
	return true, nil
}

// release gives the slot of a snapshot back that was not created.
func (s *slots) release(own types.NamespacedName) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pending, own)
}
