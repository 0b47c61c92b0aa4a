// Package snapshotinfo has what checkpoints and Backups record about a snapshot. Its readers need not depend on the
// verifier and its workers.
package snapshotinfo

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Verified describes a snapshot that was read completely. It is stored in the checkpoint of the restore.
type Verified struct {
	SizeBytes int64  `json:"sizeBytes"`
	Checksum  string `json:"checksum"` // sha256:<hex> over all bytes

	DatabaseBytes int64 `json:"databaseBytes"` // without the trailing sha256
	InUseBytes    int64 `json:"inUseBytes"`    // in pages that are not free
	// Minor is the etcd minor version, such as 3.6. It is empty if neither the database nor the Backup records it.
	Minor     string `json:"minor,omitempty"`
	Revision  int64  `json:"revision"`
	Revisions int64  `json:"revisions"` // entries, history included
	Keys      int64  `json:"keys"`      // live keys
	// UnleasedKeys counts the live keys without a lease. It is recorded only if the RestoreJob has the option
	// "unwritten", which stops the restore if etcd was modified after the Backup.
	UnleasedKeys *int64 `json:"unleasedKeys,omitempty"`
	AuthEnabled  bool   `json:"authEnabled,omitempty"`
	// CorruptMember is the hex ID of a member with a CORRUPT alarm in the snapshot, if there is one.
	CorruptMember string `json:"corruptMember,omitempty"`
}

// StagedSnapshot is the copy of a snapshot from which the restored cluster starts. It is saved in the checkpoint before
// the upload, so that the object can be found after a controller restart.
type StagedSnapshot struct {
	Key string `json:"key"` // next to the source's key
	// Bump is added to the revision. Live is the highest revision that a member reported, or 0.
	Bump int64 `json:"bump"`
	Live int64 `json:"live,omitempty"`

	// Revision is the initial revision of the cluster. It is 0 until the upload has finished.
	Revision  int64  `json:"revision,omitempty"`
	SizeBytes int64  `json:"sizeBytes,omitempty"`
	Checksum  string `json:"checksum,omitempty"`
	Etcdutl   string `json:"etcdutl,omitempty"`
	// Discarded means that the object needs no further cleanup.
	Discarded bool `json:"discarded,omitempty"`
	// FailedAt is the time of the first failed deletion. From then on, the periodic sweep retries it.
	FailedAt *metav1.Time `json:"failedAt,omitempty"`
}

// Stored reports whether the upload has finished.
func (s *StagedSnapshot) Stored() bool { return s != nil && s.Revision > 0 }

// Pending reports whether the restore has not yet tried to delete the object.
func (s *StagedSnapshot) Pending() bool { return s != nil && !s.Discarded && s.FailedAt == nil }
