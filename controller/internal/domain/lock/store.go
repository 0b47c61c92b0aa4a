package lock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,verbs=get;list;watch;create;update;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs;restorejobs,verbs=get;list;watch

// DefaultQueueLimit is how long a job waits for the lock before it fails.
const DefaultQueueLimit = 24 * time.Hour

// Store reads and writes locks.
type Store struct {
	Client client.Client // writes
	// Leases reads the Leases. It may be a cache, because a write based on a stale version fails.
	Leases client.Reader
	// Uncached checks whether a holder has ended.
	Uncached deps.Uncached
	// Cached is optional. If it contains the holder, Uncached is not read. A stale answer is safe: an ended job never
	// resumes, and a watch reports a later end.
	Cached client.Reader
	Now    func() time.Time

	// endedHolders maps each lock to the last holder that is known to have ended. The Lease keeps naming that holder
	// until another job acquires the lock.
	endedHolders sync.Map
}

// UncachedStore is a Store that reads locks and their holders from the API server.
type UncachedStore struct{ Store }

// NewUncachedStore returns a store that writes with c, and reads with reader.
func NewUncachedStore(c client.Client, reader deps.Uncached, now func() time.Time) *UncachedStore {
	return &UncachedStore{Store{Client: c, Leases: reader, Uncached: reader, Now: now}}
}

// Get reads the lock of an application. A lock without a Lease is free.
func (s *Store) Get(ctx context.Context, namespace, application string) (*Lock, error) {
	lease := &coordinationv1.Lease{}
	err := s.Leases.Get(ctx, types.NamespacedName{Namespace: namespace, Name: Name(application)}, lease)
	if apierrors.IsNotFound(err) {
		lease = nil
	} else if err != nil {
		return nil, fmt.Errorf("read the lock of %s/%s: %w", namespace, application, err)
	}
	return decode(namespace, application, lease), nil
}

// Save writes the lock. It returns a fault.Conflict if the Lease has changed since it was read.
func (s *Store) Save(ctx context.Context, l *Lock) error {
	lease := l.encode(s.Now())
	var err error
	if l.lease == nil {
		err = s.Client.Create(ctx, lease)
		if apierrors.IsAlreadyExists(err) {
			err = errors.Join(s.restoreLabel(ctx, lease), err)
		}
	} else {
		err = s.Client.Update(ctx, lease)
	}

	deletedSinceRead := l.lease != nil && apierrors.IsNotFound(err)
	switch {
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), deletedSinceRead:
		err = fmt.Errorf("the lock %s was modified concurrently: %w", l.Key(), err)
		return &fault.Error{Class: fault.Conflict, Reason: backupsv1alpha1.ReasonWaitingForLock, Err: err}
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return fault.Terminalf(backupsv1alpha1.ReasonDeleted, "the namespace is being deleted: %w", err)
	case err != nil:
		return fmt.Errorf("save the lock %s: %w", l.Key(), err)
	}
	l.lease = lease
	return nil
}

// Delete deletes the Lease with all that it stores. It does nothing if the Lease has changed since it was read.
func (s *Store) Delete(ctx context.Context, l *Lock) error {
	if l.lease == nil {
		return nil
	}
	err := s.Client.Delete(ctx, l.lease, client.Preconditions{UID: &l.lease.UID, ResourceVersion: &l.lease.ResourceVersion})
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		return fmt.Errorf("delete the lock %s: %w", l.Key(), err)
	}
	return nil
}

// restoreLabel adds the lock's label to a Lease that has lost it. The cache selects by that label, so it would never
// see such a Lease.
func (s *Store) restoreLabel(ctx context.Context, hidden *coordinationv1.Lease) error {
	lease := &coordinationv1.Lease{}
	if err := s.Uncached.Get(ctx, client.ObjectKeyFromObject(hidden), lease); err != nil {
		return client.IgnoreNotFound(err)
	}
	if lease.Labels[Label] == LabelValue {
		return nil
	}
	metav1.SetMetaDataLabel(&lease.ObjectMeta, Label, LabelValue)
	return s.Client.Update(ctx, lease)
}

// Evaluate decides whether a claim holds the lock, may acquire it, or has to wait. It calls waiters only if the lock
// has no active holder.
func (s *Store) Evaluate(
	ctx context.Context, l *Lock, claimant Claim, waiters func() ([]Claim, error),
) (Verdict, error) {
	ended := false
	if l.Holder != nil && l.Holder.UID != claimant.UID {
		var err error
		if ended, err = s.holderEnded(ctx, l); err != nil {
			return Verdict{}, err
		}
	}
	if l.Holder != nil && !ended {
		// The holder is active, so the waiters do not matter.
		return Evaluate(claimant, l.Holder, ended, nil), nil
	}
	all, err := waiters()
	if err != nil {
		return Verdict{}, err
	}
	return Evaluate(claimant, l.Holder, ended, all), nil
}

// MarkEnded records that a job, which may be the lock's holder, has ended.
func (s *Store) MarkEnded(namespace, application string, job types.UID) {
	l := Lock{Namespace: namespace, Application: application}
	s.endedHolders.Store(l.Key(), job)
}

// holderEnded reports whether the lock's holder has ended. It remembers a holder that has ended, and does not read that
// holder again.
func (s *Store) holderEnded(ctx context.Context, l *Lock) (bool, error) {
	if known, ok := s.endedHolders.Load(l.Key()); ok && known == l.Holder.UID {
		return true, nil
	}
	ended, err := s.Ended(ctx, l.Namespace, *l.Holder)
	if ended {
		s.MarkEnded(l.Namespace, l.Application, l.Holder.UID)
	}
	return ended, err
}

// Restoring reports whether a RestoreJob that has not ended holds the lock.
func (s *Store) Restoring(ctx context.Context, l *Lock) (bool, error) {
	if l.Holder == nil || l.Holder.Kind != "RestoreJob" {
		return false, nil
	}
	ended, err := s.Ended(ctx, l.Namespace, *l.Holder)
	return !ended, err
}

// unknownHolderTTL is how long a holder of an unknown kind keeps the lock, because its end cannot be detected.
const unknownHolderTTL = 24 * time.Hour

// Ended reports whether a holder has finished or was deleted.
func (s *Store) Ended(ctx context.Context, namespace string, holder Claim) (bool, error) {
	var object client.Object
	var ended func() bool
	switch holder.Kind {
	case "RestoreJob":
		job := &backupsv1alpha1.RestoreJob{}
		object = job
		ended = func() bool {
			// Until its finalizer is removed, the job is still cleaning up, which includes the fence.
			cleaningUp := controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer)
			return job.Status.Phase.Terminal() && !cleaningUp
		}
	case "BackupJob":
		job := &backupsv1alpha1.BackupJob{}
		object = job
		ended = func() bool { return backupEnded(job) }
	case "EtcdOpsRequest":
		request := &opsv1alpha1.EtcdOpsRequest{}
		object = request
		ended = func() bool { return request.Status.Phase.Terminal() }
	default:
		return s.unknownHolderExpired(holder), nil
	}

	key := types.NamespacedName{Namespace: namespace, Name: holder.Name}
	if s.Cached != nil {
		// If the cache fails or lacks the holder, the API server decides.
		if err := s.Cached.Get(ctx, key, object); err == nil && object.GetUID() == holder.UID {
			return ended(), nil
		}
	}

	err := s.Uncached.Get(ctx, key, object)
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	if meta.IsNoMatchError(err) { // the CRD was uninstalled
		return s.unknownHolderExpired(holder), nil
	}
	if err != nil {
		return false, fmt.Errorf("check whether the lock holder %s has ended: %w", holder, err)
	}
	replaced := object.GetUID() != holder.UID
	return replaced || ended(), nil
}

func (s *Store) unknownHolderExpired(holder Claim) bool {
	return !s.Now().Before(holder.Since.Add(unknownHolderTTL))
}
