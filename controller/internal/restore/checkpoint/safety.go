package checkpoint

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
)

// SafetySnapshot is the snapshot of the live cluster that a restore can roll back to. The restore saves this
// description before it creates the EtcdSnapshot.
type SafetySnapshot struct {
	// ClusterUID identifies the live cluster, if there was one.
	ClusterUID types.UID `json:"clusterUID,omitempty"`
	// Skipped is the reason if no snapshot is taken.
	Skipped string `json:"skipped,omitempty"`

	// Snapshot and Backup are the names of the EtcdSnapshot and of its Backup.
	Snapshot string `json:"snapshot,omitempty"`
	Backup   string `json:"backup,omitempty"`
	// Source is the snapshot's object in S3, with the name of its Secret. It is next to the snapshot that is restored,
	// but a live restore may store it where the etcd's Plans save.
	Source location.Source `json:"source"`
	// Strategy and Parameters lead to Source.
	Strategy   string            `json:"strategy,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"`
	// Starts counts how often the controller has begun to take the snapshot itself, and Taken is its result.
	Starts int            `json:"starts,omitempty"`
	Taken  *TakenSnapshot `json:"taken,omitempty"`
	// WholeBecause says why a snapshot of the whole etcd has replaced one of the control plane.
	WholeBecause string `json:"wholeBecause,omitempty"`
	// Verified is the result of verifying Source. It is nil until verification has passed.
	Verified *snapshotinfo.Verified `json:"proof,omitempty"`
	// Staged is the staged snapshot for a rollback. It is planned once the restored cluster has failed. A stored
	// checkpoint may have it without a rollback, and the cleanup must still find it.
	Staged *snapshotinfo.StagedSnapshot `json:"prepared,omitempty"`
	// ReadyAt is when the snapshot was verified. It is zero until then.
	ReadyAt metav1.Time `json:"readyAt,omitzero"`
	// TakenAt and CompletedAt are when the operator began and completed the snapshot. They are set together with
	// Verified, but a stored checkpoint may lack them.
	TakenAt     metav1.Time `json:"takenAt,omitzero"`
	CompletedAt metav1.Time `json:"completedAt,omitzero"`
	// Retakes counts the earlier snapshots that were outdated by the time the data could be changed.
	Retakes int `json:"renewed,omitempty"`
	// Final marks a snapshot that a live restore takes after its control planes have stopped. It is verified later,
	// like any Backup.
	Final bool `json:"final,omitempty"`
	// Discarded means that a live restore has failed before it stopped or wrote anything, and keeps no safety snapshot.
	Discarded bool `json:"discarded,omitempty"`
	// Stamped means that the restore has succeeded, and has noted that in the Backups of its safety snapshots.
	// ExpiresAt is when retention was then going to delete the newest. It is zero if no rule would.
	Stamped   bool        `json:"stamped,omitempty"`
	ExpiresAt metav1.Time `json:"expiresAt,omitzero"`
	// Orphan is set if the restore has ended before the snapshot got its Backup. It holds the S3 key of Source, so that
	// the cleanup of staged snapshots deletes that object too.
	Orphan *snapshotinfo.StagedSnapshot `json:"orphan,omitempty"`
}

// TakenSnapshot is a snapshot that the controller has uploaded. Only that of one control plane was read back, so
// Verified is empty for a whole etcd.
type TakenSnapshot struct {
	Verified snapshotinfo.Verified `json:"verified"`
	// Metadata has the facts for its Backup's spec.driverMetadata.
	Metadata map[string]string `json:"metadata"`
}

// OfControlPlane reports whether the snapshot has only the restored control plane. It then has no EtcdSnapshot.
func (s *SafetySnapshot) OfControlPlane() bool { return s != nil && s.Source.OnlyPrefix != "" }

// TakenByController reports whether the controller takes the snapshot itself, and not the operator.
func (s *SafetySnapshot) TakenByController() bool {
	return s.OfControlPlane() || s != nil && s.Source.Private
}

// Wanted reports whether a safety snapshot has been or will be taken.
func (s *SafetySnapshot) Wanted() bool { return s != nil && s.Skipped == "" }

// Ready reports whether the safety snapshot is verified, so that a rollback is possible.
func (s *SafetySnapshot) Ready() bool { return s.Wanted() && s.Verified != nil }

// IsDiscarded reports whether there was a safety snapshot, which the restore has given up.
func (s *SafetySnapshot) IsDiscarded() bool { return s != nil && s.Discarded }

// BucketOf returns the bucket of an object that StagedSnapshots lists.
func (cp *Checkpoint) BucketOf(key string) string {
	if cp.Safety.Wanted() && cp.Safety.Source.Key == key {
		return cp.Safety.Source.Bucket
	}
	return cp.Source.Bucket
}

// Rollback describes the replacement of a failed restored cluster with one that starts from the safety snapshot.
type Rollback struct {
	// At is when the rollback was decided. Its deadline counts from then.
	At metav1.Time `json:"at"`
	// FailedUID and FailedClusterID identify the cluster that failed. The ID is empty if no quorum ever formed.
	FailedUID       types.UID `json:"failedUID"`
	FailedClusterID string    `json:"failedClusterID,omitempty"`
	// Cause describes the failure.
	Cause string `json:"cause"`
	// WrongData means that the cluster started with the wrong data, from which it cannot recover.
	WrongData bool `json:"wrongData,omitempty"`
}

// MemberConfig is what the members of the captured cluster ran with. Edits of an EtcdCluster apply to new members only,
// so its spec may have values that were never used.
type MemberConfig struct {
	Version   string                      `json:"version"`
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
}

// Volume is a retained PersistentVolume of the previous cluster.
type Volume struct {
	Name     string    `json:"name"`
	ClaimUID types.UID `json:"claimUID"`
	// Policy is the reclaim policy that the volume had before the restore.
	Policy string `json:"policy"`
}

// DefaultVolumeRetention is how long the previous cluster's volumes are retained if no safety snapshot can be taken.
const DefaultVolumeRetention = 72 * time.Hour

// VolumeRetention returns how long the previous cluster's volumes are retained, or 0 if they are not.
func (cp *Checkpoint) VolumeRetention() time.Duration {
	skippedSafety := cp.Safety != nil && !cp.Safety.Wanted()
	if cp.KeepVolumesSeconds == 0 && skippedSafety {
		return DefaultVolumeRetention
	}
	return time.Duration(cp.KeepVolumesSeconds) * time.Second
}

// bootstrapSnapshot is a snapshot that the recreated cluster can start from.
type bootstrapSnapshot struct {
	source   location.Source
	revision int64
	verified *snapshotinfo.Verified
	staged   *snapshotinfo.StagedSnapshot
}

// rollsBackToSafety reports whether the recreated cluster starts from the safety snapshot.
func (cp *Checkpoint) rollsBackToSafety() bool { return cp.Rollback != nil && cp.Safety != nil }

// snapshotToStartFrom returns the Backup's snapshot, or the safety snapshot during a rollback.
func (cp *Checkpoint) snapshotToStartFrom() bootstrapSnapshot {
	if cp.rollsBackToSafety() {
		return bootstrapSnapshot{source: cp.Safety.Source, verified: cp.Safety.Verified, staged: cp.Safety.Staged}
	}
	return bootstrapSnapshot{source: cp.Source, revision: cp.Revision, verified: cp.Verified, staged: cp.Staged}
}

// BootstrapVerified returns the verification result of the snapshot that the cluster starts from, or nil.
func (cp *Checkpoint) BootstrapVerified() *snapshotinfo.Verified {
	return cp.snapshotToStartFrom().verified
}

// BootstrapSource returns the object that the cluster starts from, which is the staged snapshot once that is uploaded.
func (cp *Checkpoint) BootstrapSource() location.Source {
	snapshot := cp.snapshotToStartFrom()
	source := snapshot.source
	if snapshot.staged.Stored() {
		source.Key = snapshot.staged.Key
		source.SizeBytes = snapshot.staged.SizeBytes
		source.Checksum = snapshot.staged.Checksum
	}
	if cp.StagesOnClaims() {
		source.Key = cp.BootstrapClaim().Key()
	}
	return source
}

// BootstrapRevision returns a lower bound of the recreated cluster's revision, or 0 if unknown.
func (cp *Checkpoint) BootstrapRevision() int64 {
	snapshot := cp.snapshotToStartFrom()
	if snapshot.staged.Stored() {
		return snapshot.staged.Revision
	}
	return snapshot.revision
}

// BootstrapKeys returns the number of keys in the snapshot that the cluster starts from, or 0 until that is verified.
func (cp *Checkpoint) BootstrapKeys() int64 {
	if verified := cp.BootstrapVerified(); verified != nil {
		return verified.Keys
	}
	return 0
}

// StagedKey returns the S3 key of the staged snapshot, from when that is planned until it is deleted.
func (cp *Checkpoint) StagedKey() string {
	if !cp.Staged.Pending() {
		return ""
	}
	return cp.Staged.Key
}

// RollbackCause says why the restore rolls back, or plans to. It is empty otherwise.
func (cp *Checkpoint) RollbackCause() string {
	if rollback := cmp.Or(cp.Rollback, cp.PlannedRollback); rollback != nil {
		return rollback.Cause
	}
	return ""
}

// HighestRevision returns the highest revision that this restore knows of. The safety snapshot counts only in a
// rollback.
func (cp *Checkpoint) HighestRevision() int64 {
	highest := max(cp.HighWater, cp.Revision)
	if cp.Staged != nil {
		highest = max(highest, cp.Staged.Live, cp.Staged.Revision)
	}
	if cp.rollsBackToSafety() && cp.Safety.Staged != nil {
		highest = max(highest, cp.Safety.Staged.Live, cp.Safety.Staged.Revision)
	}
	return highest
}

// ClusterToDelete identifies the captured cluster, or the failed cluster during a rollback.
func (cp *Checkpoint) ClusterToDelete() (uid types.UID, clusterID string) {
	if cp.Rollback != nil {
		return cp.Rollback.FailedUID, cp.Rollback.FailedClusterID
	}
	return cp.PreviousUID, cp.PreviousClusterID
}

// StagedSnapshots returns the staged snapshots that may still exist in S3, and an orphaned safety snapshot.
func (cp *Checkpoint) StagedSnapshots() []*snapshotinfo.StagedSnapshot {
	all := []*snapshotinfo.StagedSnapshot{cp.Staged}
	if cp.Safety != nil {
		all = append(all, cp.Safety.Staged, cp.Safety.Orphan)
	}
	return slices.DeleteFunc(all, func(staged *snapshotinfo.StagedSnapshot) bool {
		return staged == nil || staged.Discarded
	})
}
