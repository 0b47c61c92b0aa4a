package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// LabelVolumeReader is set on the Pods through which a RecoverFromQuorumLoss reads the volumes of members. Its value is
// the UID of the request.
const LabelVolumeReader = "cozy-etcd.io/volume-reader"

// Reasons of a RecoverFromQuorumLoss that reads volumes.
const (
	ReasonReadingVolumes   = "ReadingVolumes"
	ReasonVolumeUnreadable = "VolumeUnreadable"
)

// VolumeStatus describes the data on the volume of a member that does not respond.
type VolumeStatus struct {
	// Member is the name of the EtcdMember.
	Member string `json:"member"`
	// ClaimUID is the UID of the PersistentVolumeClaim that was read.
	ClaimUID types.UID `json:"claimUID"`
	// ReadAt is the time at which the volume was read.
	ReadAt metav1.Time `json:"readAt"`
	// Revision is the latest revision in the database. It is unset if the volume has no usable database.
	// +optional
	Revision int64 `json:"revision,omitempty"`
	// RaftIndex is the index of the last entry that was applied to the database.
	// +optional
	RaftIndex int64 `json:"raftIndex,omitempty"`
	// LogOnlyEntries is the number of committed entries that exist only in the write-ahead log. They are not recovered.
	// It is unset if the log cannot be read.
	// +optional
	LogOnlyEntries *int64 `json:"logOnlyEntries,omitempty"`
	// UncommittedEntries is the number of further entries in the log. The member does not know whether the others
	// committed them. They are not recovered.
	// +optional
	UncommittedEntries int64 `json:"uncommittedEntries,omitempty"`
	// Empty is true if etcd has stored nothing on the volume.
	// +optional
	Empty bool `json:"empty,omitempty"`
	// Message explains why the database or the log cannot be read.
	// +optional
	Message string `json:"message,omitempty"`
}
