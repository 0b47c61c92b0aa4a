package backupjob

import (
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// reservationTTL is how long a reservation lasts if its snapshot never appears in the cache.
const reservationTTL = time.Minute

// slotTTL is how long a snapshot keeps its slot at most. After that it continues to run, but is no longer counted. A
// large or stuck snapshot can take 30 minutes, and ten such snapshots must not block all other backups for that long.
const slotTTL = 10 * time.Minute

// slotSlowAfter is the age from which a snapshot counts as slow when slots are counted. Slow snapshots cannot take all
// slots, so that tenants with an unresponsive store do not block the others.
const slotSlowAfter = time.Minute

// Transfers cost the controller's CPU, memory and scratch space, so they have limits of their own. Slow transfers do
// not count towards maxRecentTransfers, but worker.MaxBackupTransfers bounds all of them.
const (
	maxRecentTransfers       = 4
	maxTransfersPerNamespace = 2
)

// slots enforces the limits on concurrent snapshots: each running snapshot takes one slot. A new snapshot appears in
// the cache only after a delay, so jobs that start together could exceed the limits. slots therefore holds a
// reservation for each snapshot until it is in the cache. A transfer keeps its reservation until it ends.
type slots struct {
	mu sync.Mutex
	// reservations has the names of the snapshots as its keys.
	reservations map[types.NamespacedName]reservation
}

type reservation struct {
	madeAt time.Time
	// store is the S3 endpoint, if the job's class limits the snapshots to that endpoint.
	store string
	// transfer means that the controller takes the snapshot itself.
	transfer bool
}

// These values say whether slots.observe also reserves a slot.
const (
	countOnly       = false
	countAndReserve = true
)

// anyStore makes countTaken count the reservations of all stores.
const anyStore = ""

// countSlots sets in s.Queue how many slots other snapshots take.
func (r *Reconciler) countSlots(ctx context.Context, own types.NamespacedName, s *Observed) error {
	list := func() ([]etcdv1alpha2.EtcdSnapshot, error) { return r.cachedSnapshots(ctx) }
	return r.slots.observe(own, s, countOnly, list)
}

// reserveSlot is like countSlots, and also reserves a slot for the job's own snapshot. If s.slotsFull is true
// afterwards, no slot was free.
func (r *Reconciler) reserveSlot(ctx context.Context, own types.NamespacedName, s *Observed) error {
	list := func() ([]etcdv1alpha2.EtcdSnapshot, error) { return r.cachedSnapshots(ctx) }
	return r.slots.observe(own, s, countAndReserve, list)
}

// cachedSnapshots returns the snapshots of BackupJobs that are in progress or have recently finished. They are the
// cache's own objects, and must not be modified.
func (r *Reconciler) cachedSnapshots(ctx context.Context) ([]etcdv1alpha2.EtcdSnapshot, error) {
	var list etcdv1alpha2.EtcdSnapshotList
	ofBackupJobs := client.HasLabels{backupsv1alpha1.LabelBackupJobNamespace}
	if err := r.List(ctx, &list, ofBackupJobs, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list EtcdSnapshots: %w", err)
	}
	return list.Items, nil
}

// observe sets in s.Queue how many slots the snapshots other than own take, in total and for the job's store. If
// reserve is true, it also reserves a slot for own, unless a limit is reached.
func (sl *slots) observe(
	own types.NamespacedName, s *Observed, reserve bool, list func() ([]etcdv1alpha2.EtcdSnapshot, error),
) error {
	sl.mu.Lock()
	defer sl.mu.Unlock()

	// The snapshots are listed under the mutex. An older list could miss a snapshot whose reservation another job has
	// just dropped.
	cached, err := list()
	if err != nil {
		return err
	}
	sl.dropReservations(cached, s.Now)

	s.Queue.Running = sl.countTaken(own, cached, anyStore, s.Limits.MaxRunning, s.Now)
	store := s.Queue.Store
	if s.Limits.MaxPerStore > 0 {
		s.Queue.RunningToStore = sl.countTaken(own, snapshotsTo(store, cached), store, s.Limits.MaxPerStore, s.Now)
	}

	s.Queue.TransfersFull = s.Transfer.Private && sl.transfersFull(own, s.Now)

	if reserve && !s.slotsFull() {
		if sl.reservations == nil {
			sl.reservations = map[types.NamespacedName]reservation{}
		}
		sl.reservations[own] = reservation{madeAt: s.Now, store: store, transfer: s.Transfer.Private}
	}
	return nil
}

// dropReservations deletes the reservations that have expired, or whose snapshots have appeared in the cache. The
// caller must hold the mutex.
func (sl *slots) dropReservations(cached []etcdv1alpha2.EtcdSnapshot, now time.Time) {
	for i := range cached {
		delete(sl.reservations, client.ObjectKeyFromObject(&cached[i]))
	}
	for name, reserved := range sl.reservations {
		if !reserved.transfer && now.Sub(reserved.madeAt) > reservationTTL {
			delete(sl.reservations, name)
		}
	}
}

// countTaken returns how many slots are taken, by the given snapshots and by the reservations for the store. It does
// not count own, which is the job's snapshot. Slow snapshots count only up to their share of the limit. The caller must
// hold the mutex.
func (sl *slots) countTaken(
	own types.NamespacedName, cached []etcdv1alpha2.EtcdSnapshot, store string, limit int, now time.Time,
) int {
	var recent, slow int
	count := func(since time.Time) {
		if age := now.Sub(since); age < slotSlowAfter {
			recent++
		} else if age < slotTTL {
			slow++
		}
	}
	for i := range cached {
		if snapshot := &cached[i]; inProgress(snapshot) && client.ObjectKeyFromObject(snapshot) != own {
			count(snapshot.CreationTimestamp.Time)
		}
	}
	for name, reserved := range sl.reservations {
		forStore := store == anyStore || reserved.store == store
		if forStore && name != own {
			count(reserved.madeAt)
		}
	}

	maxSlow := limit - fastSlots(limit)
	return recent + min(slow, maxSlow)
}

// transfersFull reports whether the transfers other than own leave no slot for it. The caller must hold the mutex.
func (sl *slots) transfersFull(own types.NamespacedName, now time.Time) bool {
	var all, recent, inNamespace int
	for name, reserved := range sl.reservations {
		if !reserved.transfer || name == own {
			continue
		}
		all++
		if now.Sub(reserved.madeAt) < slotSlowAfter {
			recent++
		}
		if name.Namespace == own.Namespace {
			inNamespace++
		}
	}
	return all >= worker.MaxBackupTransfers || recent >= maxRecentTransfers || inNamespace >= maxTransfersPerNamespace
}

// transfersPerNamespace returns how many transfers each namespace has in progress.
func (sl *slots) transfersPerNamespace() map[string]int {
	sl.mu.Lock()
	defer sl.mu.Unlock()
	counts := map[string]int{}
	for name, reserved := range sl.reservations {
		if reserved.transfer {
			counts[name.Namespace]++
		}
	}
	return counts
}

// fastSlots returns how many slots slow snapshots cannot take. That is about a fifth of the limit. It is 0 for a limit
// of 1, 1 for limits from 2 to 6, 2 for limits from 7 to 11, and so on.
func fastSlots(limit int) int { return (limit + 3) / 5 }

// release frees the slot of a snapshot that was not created, or of a transfer that has ended.
func (sl *slots) release(own types.NamespacedName) {
	sl.mu.Lock()
	defer sl.mu.Unlock()
	delete(sl.reservations, own)
}

// inProgress reports whether a snapshot has not finished, and is not being deleted.
func inProgress(snapshot *etcdv1alpha2.EtcdSnapshot) bool {
	return snapshot.DeletionTimestamp.IsZero() && !isFinalPhase(snapshot.Status.Phase)
}

// snapshotsTo returns the snapshots that are uploaded to an S3 endpoint.
func snapshotsTo(endpoint string, snapshots []etcdv1alpha2.EtcdSnapshot) []etcdv1alpha2.EtcdSnapshot {
	var found []etcdv1alpha2.EtcdSnapshot
	for i := range snapshots {
		destination, ok := backupstrategy.DestinationOf(snapshots[i].Spec)
		if ok && destination.Endpoint == endpoint {
			found = append(found, snapshots[i])
		}
	}
	return found
}
