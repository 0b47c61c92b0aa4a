// Package identity keeps what a deleted Kubernetes application needs besides its data in order to return as the same
// cluster: its keys, its values and its pools. Each control plane with its own etcd and at least one Backup has one
// Secret in its namespace. The Secret has no owner, and is deleted with the last Backup that lists the control plane.
package identity

import (
	"encoding/json"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

const (
	// Grace is how long before an application its pools and Plans may be deleted, and still count as its own. A GitOps
	// tool deletes them together, in any order.
	Grace = 10 * time.Minute
	// MinimumKeep is how long the data of a deleted application stay at least.
	MinimumKeep = 7 * 24 * time.Hour

	// deletionMargin is added to a deletionTimestamp, which is rounded down to a second. The other second allows for
	// the way from etcd to the writer of the change log, and for their clocks. Cozystack's hook changes nothing that
	// soon, because it first has to start a Job and suspend the application's addons.
	deletionMargin = 2 * time.Second
)

// Identity is the content of an identity Secret. A user who can write Secrets in the namespace can forge it, so
// the names in it must not be trusted.
type Identity struct {
	// Namespace is that of the Secret.
	Namespace string `json:"-"`
	// Application is the name of the Kubernetes application.
	Application string `json:"application"`
	// UID, DataStore and Schema are those of the control plane, as the Backups of its etcd list them.
	UID       types.UID             `json:"uid"`
	DataStore string                `json:"dataStore"`
	Schema    backupstrategy.Schema `json:"schema"`
	// Release is the UID of the application's HelmRelease, and Values are its values.
	Release types.UID       `json:"release,omitempty"`
	Values  json.RawMessage `json:"values"`
	// Secrets are the CA, the service-account key and the Talos Secrets.
	Secrets []cozystack.Secret `json:"secrets"`
	// Pools includes those that were deleted recently. Use ReturningPools.
	Pools     []Pool    `json:"pools,omitempty"`
	Retention Retention `json:"retention,omitzero"`
	// Deletion is nil while the application lives. Once it is set, the fields above no longer change.
	Deletion *Deletion `json:"deletion,omitempty"`

	// stored is the Secret that was read or written last, or nil.
	stored *corev1.Secret
}

// Pool is a pool of workers, and the time of its deletion if it is gone.
type Pool struct {
	cozystack.Pool
	DeletedAt time.Time `json:"deletedAt,omitzero"`
}

// ReturnsAfterDeletionAt reports whether the pool counts as part of an application that was deleted at a time. If that
// time is unknown, a pool that was seen to go before it does not.
func (p Pool) ReturnsAfterDeletionAt(deletedAt time.Time) bool {
	withinGrace := !deletedAt.IsZero() && !deletedAt.After(p.DeletedAt.Add(Grace))
	return p.DeletedAt.IsZero() || withinGrace
}

// Retention is what the Plans of the application's etcd say about the age of its Backups.
type Retention struct {
	// MaxAge is the longest maxAge of these Plans. It is zero if one of them has none.
	MaxAge metav1.Duration `json:"maxAge"`
	Plans  []string        `json:"plans,omitempty"`
	// Next is what the Plans say since NextSince, if that does not apply yet.
	Next      *Retention `json:"next,omitempty"`
	NextSince time.Time  `json:"nextSince,omitzero"`
}

// Deletion is the deletion of an application.
type Deletion struct {
	// BeganAt is the deletionTimestamp of the HelmRelease. It is zero if the controller has not seen it.
	BeganAt time.Time `json:"beganAt,omitzero"`
	// WriterAhead is how far the clock of the change log's writer was then ahead of the clock that set BeganAt.
	WriterAhead metav1.Duration `json:"writerAhead,omitzero"`
	// Claims are the PersistentVolumeClaims that the namespace then had. They include the disks of all the cluster's
	// volumes. It is nil if they are unknown.
	Claims []string `json:"claims,omitzero"`
	// ExpiresAt is when the data expire. It is zero if they stay, and while the control plane exists.
	ExpiresAt time.Time `json:"expiresAt,omitzero"`
	// AnnouncedAt is when the notice of that expiry was given, or zero.
	AnnouncedAt time.Time `json:"announcedAt,omitzero"`
	// ReturnedAs is the UID of the control plane that has received the data, and ReturnedAt when that was seen.
	ReturnedAs types.UID `json:"returnedAs,omitempty"`
	ReturnedAt time.Time `json:"returnedAt,omitzero"`
}

// Key returns the namespace and the name of the application.
func (i *Identity) Key() client.ObjectKey {
	return client.ObjectKey{Namespace: i.Namespace, Name: i.Application}
}

// Secret returns the saved Secret of a name.
func (i *Identity) Secret(name string) (cozystack.Secret, bool) {
	for _, secret := range i.Secrets {
		if secret.Name == name {
			return secret, true
		}
	}
	return cozystack.Secret{}, false
}

// DeletedAt returns when the application's deletion began. It is zero if the controller has not seen a deletion.
func (i *Identity) DeletedAt() time.Time {
	if i.Deletion == nil {
		return time.Time{}
	}
	return i.Deletion.BeganAt
}

// LastMoment returns the time in the change log that has every write from before the deletion, and none of its
// effects. It is zero if the controller has not seen a deletion.
func (i *Identity) LastMoment() time.Time {
	if i.DeletedAt().IsZero() {
		return time.Time{}
	}
	return i.DeletedAt().Add(deletionMargin + i.Deletion.WriterAhead.Duration)
}

// PrecedesDeletion reports whether a snapshot of a time cannot show an effect of the deletion, as far as is known.
func (i *Identity) PrecedesDeletion(takenAt time.Time) bool {
	return i.DeletedAt().IsZero() || !takenAt.After(i.DeletedAt().Add(deletionMargin))
}

// ReturningPools returns the pools that existed within Grace before the application's deletion.
func (i *Identity) ReturningPools() []cozystack.Pool {
	var pools []cozystack.Pool
	for _, pool := range i.Pools {
		if pool.ReturnsAfterDeletionAt(i.DeletedAt()) {
			pools = append(pools, pool.Pool)
		}
	}
	return pools
}
