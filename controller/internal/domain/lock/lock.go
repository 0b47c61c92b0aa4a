// Package lock ensures that only one RestoreJob, EtcdOpsRequest or BackupJob works on an application at a time.
//
// The lock is one Lease per application, in the application's namespace. Its holderIdentity includes the holder's UID,
// and every write is a compare-and-swap on the version that was read.
//
// The Lease has no owner and outlives its holders, because it also stores longer-lived facts:
//
//   - The fence, which prevents an empty cluster from being created. An admission policy enforces its copy on the
//     Namespace: see package fence.
//   - The highest revision that clients may have seen.
//   - The periods in which live restores wrote keys.
//
// Package restorecleanup deletes the Lease once nothing is left of its etcd.
package lock

import (
	"strconv"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
)

// Labels and annotations of the Lease.
const (
	// Label is on every lock.
	Label      = "cozy-etcd.io/lock"
	LabelValue = "application"
	// LabelFence is set while the fence is active.
	LabelFence      = "cozy-etcd.io/fence"
	LabelFenceValue = "on"

	labelManagedBy = "app.kubernetes.io/managed-by"
	managedBy      = "etcd-controller"

	// AnnotationApplication is the name of the application and of its EtcdCluster.
	AnnotationApplication = "cozy-etcd.io/application"
	// AnnotationHighWater is the highest revision that a client may have seen, as recorded by restores.
	AnnotationHighWater = "cozy-etcd.io/high-water-revision"
	// AnnotationFenceJob is the RestoreJob that set the fence.
	AnnotationFenceJob = "cozy-etcd.io/fence-restorejob"
	// AnnotationFenceSource is the only snapshot that the EtcdCluster may be created from, as endpoint/bucket/key.
	AnnotationFenceSource = "cozy-etcd.io/fence-source"
	// AnnotationFenceRelease is the HelmRelease that would create an empty cluster, if there is one, as name/UID.
	AnnotationFenceRelease = "cozy-etcd.io/fence-helmrelease"
)

// highestRevision limits AnnotationHighWater, because a tenant may be able to edit it. A restore has to raise the new
// cluster's revision above the annotation's value. It could not do so for a value beyond this limit.
const highestRevision = 1 << 61

// Lock is the lock of one application, as it was read.
type Lock struct {
	Namespace, Application string
	// Holder is nil while the lock is free. Its CreatedAt is not set.
	Holder *Claim
	// Fence is nil unless a fence is active.
	Fence *Fence
	// HighWater is the highest revision that restores have recorded, or 0.
	HighWater int64
	// Writes are the latest live restores, which write keys into a running etcd. The oldest comes first.
	Writes []LiveWrite

	lease *coordinationv1.Lease // nil if it does not exist
}

// Fence restricts which EtcdCluster may be created.
type Fence struct {
	Job     string // name of the RestoreJob
	Source  string // endpoint/bucket/key
	Release string // name/UID of the HelmRelease, if any
	Since   time.Time
}

// Name returns the name of an application's Lease.
func Name(application string) string { return application + "-lock.cozy-etcd.io" }

// Key returns the Lease's namespace/name.
func (l *Lock) Key() string { return l.Namespace + "/" + Name(l.Application) }

// Acquire makes a claim the holder. The caller must save the lock.
func (l *Lock) Acquire(c Claim) { l.Holder = &c }

// Release clears the holder. The caller must save the lock.
func (l *Lock) Release() { l.Holder = nil }

// RaiseHighWater records a revision if it is the highest so far. The caller must save the lock.
func (l *Lock) RaiseHighWater(revision int64) {
	if revision <= highestRevision {
		l.HighWater = max(l.HighWater, revision)
	}
}

// decode returns the lock that a Lease stores. A nil Lease is a free lock.
func decode(namespace, application string, lease *coordinationv1.Lease) *Lock {
	l := &Lock{Namespace: namespace, Application: application, lease: lease}
	if lease == nil {
		return l
	}

	l.Holder = HolderOf(lease)
	annotations := lease.Annotations
	l.Writes = decodeWrites(annotations[AnnotationLiveWrites])
	if revision, err := strconv.ParseInt(annotations[AnnotationHighWater], 10, 64); err == nil && revision > 0 {
		l.RaiseHighWater(revision)
	}
	if lease.Labels[LabelFence] == LabelFenceValue {
		l.Fence = &Fence{
			Job:     annotations[AnnotationFenceJob],
			Source:  annotations[AnnotationFenceSource],
			Release: annotations[AnnotationFenceRelease],
		}
		if lease.Spec.RenewTime != nil {
			l.Fence.Since = lease.Spec.RenewTime.Time
		}
	}
	return l
}

// HolderOf returns the holder of a Lease, or nil.
func HolderOf(lease *coordinationv1.Lease) *Claim {
	id := lease.Spec.HolderIdentity
	if id == nil || *id == "" {
		return nil
	}
	c := parseIdentity(*id)
	c.Since = lease.CreationTimestamp.Time
	if at := lease.Spec.AcquireTime; at != nil {
		c.Since = at.Time
	}
	return &c
}

// encode returns the Lease to save. It preserves what other clients have written.
func (l *Lock) encode(now time.Time) *coordinationv1.Lease {
	lease := &coordinationv1.Lease{Namespace: l.Namespace, Name: Name(l.Application)}
	if l.lease != nil {
		lease = l.lease.DeepCopy()
	}
	before := decode(l.Namespace, l.Application, l.lease)

	// The optional entries are removed first, and set again below if they apply.
	setOrDelete(&lease.Labels, map[string]string{Label: LabelValue, labelManagedBy: managedBy, LabelFence: ""})
	setOrDelete(&lease.Annotations, map[string]string{
		AnnotationApplication:  l.Application,
		AnnotationLiveWrites:   encodeWrites(l.Writes),
		AnnotationHighWater:    "",
		AnnotationFenceJob:     "",
		AnnotationFenceSource:  "",
		AnnotationFenceRelease: "",
	})
	if l.HighWater > 0 {
		lease.Annotations[AnnotationHighWater] = strconv.FormatInt(l.HighWater, 10)
	}
	if f := l.Fence; f != nil {
		lease.Labels[LabelFence] = LabelFenceValue
		setOrDelete(&lease.Annotations, map[string]string{
			AnnotationFenceJob:     f.Job,
			AnnotationFenceSource:  f.Source,
			AnnotationFenceRelease: f.Release,
		})
		// The Lease's renewTime stores Fence.Since.
		fenceChanged := before.Fence == nil || *before.Fence != *f
		if fenceChanged {
			lease.Spec.RenewTime = new(metav1.NewMicroTime(now))
		}
	}
	l.encodeHolder(lease, before.Holder, now)
	return lease
}

func (l *Lock) encodeHolder(lease *coordinationv1.Lease, before *Claim, now time.Time) {
	if l.Holder == nil {
		lease.Spec.HolderIdentity = nil
		lease.Spec.AcquireTime = nil
		return
	}
	if before != nil && before.UID == l.Holder.UID {
		return
	}
	lease.Spec.HolderIdentity = new(l.Holder.identity())
	lease.Spec.AcquireTime = new(metav1.NewMicroTime(now))
	lease.Spec.LeaseTransitions = new(ptr.Deref(lease.Spec.LeaseTransitions, 0) + 1)
}

// setOrDelete copies entries into a map, and deletes the keys whose new value is empty.
func setOrDelete(to *map[string]string, entries map[string]string) {
	if *to == nil {
		*to = map[string]string{}
	}
	for key, value := range entries {
		if value == "" {
			delete(*to, key)
		} else {
			(*to)[key] = value
		}
	}
}

// ReleaseRef formats Fence.Release.
func ReleaseRef(name string, uid types.UID) string { return name + "/" + string(uid) }

func parseRelease(ref string) (name string, uid types.UID, ok bool) {
	name, id, ok := strings.Cut(ref, "/")
	return name, types.UID(id), ok && name != ""
}
