package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Type is the operation that a request performs.
// +kubebuilder:validation:Enum=Restart;VerticalScaling;Reconfigure;UpdateVersion;HorizontalScaling;VolumeExpansion;ReplaceMember;MoveLeader;Defragment;Compact;RecoverFromQuorumLoss;RotateAuth;StorageMigration;ReconfigureTLS
type Type string

// Request types. VerticalScaling, Reconfigure, UpdateVersion and VolumeExpansion roll out the current spec of the
// EtcdCluster to the existing members.
const (
	// Restart restarts each member once.
	Restart Type = "Restart"
	// VerticalScaling rolls out spec.resources.
	VerticalScaling Type = "VerticalScaling"
	// Reconfigure rolls out spec.options.
	Reconfigure Type = "Reconfigure"
	// UpdateVersion rolls out spec.version.
	UpdateVersion Type = "UpdateVersion"
	// HorizontalScaling changes the number of members.
	HorizontalScaling Type = "HorizontalScaling"
	// VolumeExpansion expands the volumes to spec.storage.size without a restart.
	VolumeExpansion Type = "VolumeExpansion"
	// ReplaceMember recreates one member with an empty volume. The new member gets its data from the others.
	ReplaceMember Type = "ReplaceMember"
	// MoveLeader transfers leadership to another member.
	MoveLeader Type = "MoveLeader"
	// RecoverFromQuorumLoss recreates a cluster that has lost quorum from the member with the most recent data.
	RecoverFromQuorumLoss Type = "RecoverFromQuorumLoss"
	// Compact discards old revisions.
	Compact Type = "Compact"
	// Defragment releases the free pages of each member's database file, and clears a NOSPACE alarm if that frees
	// enough space.
	Defragment Type = "Defragment"
	// RotateAuth changes the password of etcd's root user, first in etcd and then in the Secret that spec.auth refers
	// to.
	RotateAuth Type = "RotateAuth"
	// StorageMigration recreates the cluster, with all its data, on volumes of another StorageClass.
	StorageMigration Type = "StorageMigration"
	// ReconfigureTLS recreates the cluster, with all its data, with a different spec.tls.
	ReconfigureTLS Type = "ReconfigureTLS"
)

// Phase summarizes the state of a request. Successful, Failed, Denied and Skipped are final.
type Phase string

// Phases of a request.
const (
	// Proposed means that the request is waiting for approval.
	Proposed    Phase = "Proposed"
	Pending     Phase = "Pending"
	Progressing Phase = "Progressing"
	Successful  Phase = "Successful"
	Failed      Phase = "Failed"
	// Denied means that the request was refused and nothing was changed.
	Denied Phase = "Denied"
	// Skipped means that a newer request of the same type superseded this one before it started.
	Skipped Phase = "Skipped"
)

// Terminal reports whether the phase is final.
func (p Phase) Terminal() bool {
	return p == Successful || p == Failed || p == Denied || p == Skipped
}

// EtcdOpsRequestSpec defines a one-time operation. It is immutable, except that member and confirm can be added to
// confirm a request.
// +kubebuilder:validation:XValidation:rule="self == oldSelf || (oldSelf.type == 'RecoverFromQuorumLoss' && !has(oldSelf.member) && self.type == oldSelf.type && self.clusterRef == oldSelf.clusterRef) || (has(self.confirm) && !has(oldSelf.confirm) && self.type == oldSelf.type && self.clusterRef == oldSelf.clusterRef)",message="spec is immutable: delete this request and create another"
// +kubebuilder:validation:XValidation:rule="self.type == 'RecoverFromQuorumLoss' || (self.type in ['ReplaceMember', 'MoveLeader']) == has(self.member)",message="member is required for types ReplaceMember and MoveLeader, optional for RecoverFromQuorumLoss, and not allowed for other types"
// +kubebuilder:validation:XValidation:rule="(self.type in ['RecoverFromQuorumLoss', 'StorageMigration', 'ReconfigureTLS']) == has(self.backupClassName)",message="backupClassName is required for types RecoverFromQuorumLoss, StorageMigration and ReconfigureTLS, and not allowed for other types"
// +kubebuilder:validation:XValidation:rule="(self.type == 'StorageMigration') == has(self.storageMigration)",message="storageMigration.storageClassName is required for type StorageMigration, and not allowed for other types"
// +kubebuilder:validation:XValidation:rule="(self.type == 'ReconfigureTLS') == has(self.reconfigureTLS)",message="reconfigureTLS.tls is required for type ReconfigureTLS, and not allowed for other types"
// +kubebuilder:validation:XValidation:rule="!has(self.confirm) || self.type in ['StorageMigration', 'ReconfigureTLS']",message="confirm is only allowed for types StorageMigration and ReconfigureTLS"
// +kubebuilder:validation:XValidation:rule="(self.type == 'HorizontalScaling') == has(self.horizontalScaling)",message="horizontalScaling.replicas is required for type HorizontalScaling, and not allowed for other types"
// +kubebuilder:validation:XValidation:rule="!has(self.revision) || self.type == 'Compact'",message="revision is only allowed for type Compact"
type EtcdOpsRequestSpec struct {
	// ClusterRef refers to the EtcdCluster, in the namespace of the request.
	// +kubebuilder:validation:XValidation:rule="has(self.name) && size(self.name) <= 253 && self.name.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",message="name must be the name of an EtcdCluster in the namespace of the request, such as etcd, without a namespace or kind"
	ClusterRef corev1.LocalObjectReference `json:"clusterRef"`
	// Type is the operation to perform.
	//
	// These types roll out the current spec of the EtcdCluster: VerticalScaling (spec.resources), Reconfigure
	// (spec.options), UpdateVersion (spec.version), VolumeExpansion (spec.storage.size) and Restart (spec.affinity,
	// spec.topologySpreadConstraints, spec.tolerations and spec.imagePullSecrets).
	//
	// HorizontalScaling changes the number of members. ReplaceMember recreates one member with an empty volume.
	// MoveLeader transfers leadership. Compact discards old revisions. Defragment releases free pages of the database
	// files, and may restart the members for that. RotateAuth changes the root password.
	//
	// RecoverFromQuorumLoss, StorageMigration and ReconfigureTLS recreate the cluster, and wait for confirmation first.
	Type Type `json:"type"`
	// Member is the name of an EtcdMember: the member to replace for ReplaceMember, or the new leader for MoveLeader.
	// RecoverFromQuorumLoss proposes a member in status.message, and changes nothing until that name is set here.
	// +optional
	// +kubebuilder:validation:MinLength=1
	Member string `json:"member,omitempty"`
	// AllowStaleMember lets RecoverFromQuorumLoss use a member that is behind the newest Backup or the change log,
	// which loses the writes in between. Defaults to false. Other types ignore it.
	// +optional
	AllowStaleMember bool `json:"allowStaleMember,omitempty"`
	// BackupClassName is the BackupClass that stores the data while the cluster is recreated. Required for
	// RecoverFromQuorumLoss, StorageMigration and ReconfigureTLS, and not allowed for other types.
	// +optional
	// +kubebuilder:validation:MinLength=1
	BackupClassName string `json:"backupClassName,omitempty"`
	// HorizontalScaling sets the number of members. Required for type HorizontalScaling.
	// +optional
	HorizontalScaling *HorizontalScalingSpec `json:"horizontalScaling,omitempty"`
	// StorageMigration defines the new volumes. Required for type StorageMigration.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec is immutable: delete this request and create another"
	StorageMigration *StorageMigrationSpec `json:"storageMigration,omitempty"`
	// ReconfigureTLS defines the new spec.tls of the EtcdCluster. Required for type ReconfigureTLS.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec is immutable: delete this request and create another"
	ReconfigureTLS *ReconfigureTLSSpec `json:"reconfigureTLS,omitempty"`
	// Confirm approves a StorageMigration or ReconfigureTLS. Set it to NAMESPACE/NAME of the EtcdCluster, such as
	// tenant-a/etcd. Until then, the request reports the estimated downtime in status.message and changes nothing.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Confirm string `json:"confirm,omitempty"`
	// Revision is the revision up to which Compact discards history. Defaults to the current revision when the request
	// starts.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Revision int64 `json:"revision,omitempty"`
	// Timeout is how long each member may take to become healthy again, such as 90s or 1h30m. After that the member is
	// rolled back, and the remaining members are not changed. Defaults to 10m.
	// +optional
	// +kubebuilder:default="10m"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^ *[+]?(0|( *([0-9]+[.]?[0-9]*|[.][0-9]+|(?i:an? )) *(m|(?i:[nuµm]?s|[hdwy]|(sec|second|min|minute|hr|hour|day|wk|week|yr|year)s?)),?( *(?i:and ))?)+) *$') && self.matches('[1-9]|(?i:^ *an? )')",messageExpression=`'"' + self + '" is not a valid timeout: use a positive duration such as 90s, 10m or 1h30m'`
	Timeout *metav1.Duration `json:"timeout,omitempty"`
	// AllowDowntime allows a single-member cluster to be unavailable while its member restarts. Defaults to false. The
	// annotation cozy-etcd.io/allow-downtime: "true" on the EtcdCluster has the same effect.
	// +optional
	AllowDowntime bool `json:"allowDowntime,omitempty"`
	// Apply defines whether the request starts while a member is unhealthy. With IfReady, the default, the request
	// waits until every member is either healthy or crashing, and changes the crashing members first. With Always, it
	// starts as soon as the cluster would keep its quorum without the next member. Quorum is preserved in both cases.
	// +optional
	// +kubebuilder:default=IfReady
	Apply Apply `json:"apply,omitempty"`
	// MaxRetries is the number of retries for members that do not become healthy again. Defaults to 0.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10
	MaxRetries int32 `json:"maxRetries,omitempty"`
}

// HorizontalScalingSpec configures a HorizontalScaling request, which writes the value to spec.replicas of the
// EtcdCluster.
type HorizontalScalingSpec struct {
	// Replicas is the desired number of members: 1, 3, 5 or 7.
	Replicas int32 `json:"replicas"`
}

// StorageMigrationSpec configures a StorageMigration request. The StorageClass of an existing EtcdCluster is immutable.
type StorageMigrationSpec struct {
	// StorageClassName is the StorageClass of the new volumes.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	StorageClassName string `json:"storageClassName"`
	// Size is the size of the new volumes, such as 8Gi. It may be smaller than the current size, which is the default.
	// +optional
	Size *resource.Quantity `json:"size,omitempty"`
}

// ReconfigureTLSSpec configures a ReconfigureTLS request. The spec.tls of an existing EtcdCluster is immutable.
type ReconfigureTLSSpec struct {
	// TLS replaces the entire spec.tls of the EtcdCluster.
	TLS etcdv1alpha2.TLSSpec `json:"tls"`
}

// Apply defines when a request starts.
// +kubebuilder:validation:Enum=IfReady;Always
type Apply string

// Values of Apply.
const (
	ApplyIfReady Apply = "IfReady"
	ApplyAlways  Apply = "Always"
)

// MemberStatus is the progress of a request on one member.
type MemberStatus struct {
	// Name is the name of the EtcdMember.
	Name string `json:"name"`
	// Current is true if the change has been applied to the member.
	Current bool `json:"current"`
	// Since is the time at which Current last changed.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
	// DBSizeBefore is the size of the member's database file, in bytes, when a Defragment started on it.
	// +optional
	DBSizeBefore int64 `json:"dbSizeBefore,omitempty"`
	// Message describes a problem with the member, if there is one.
	// +optional
	Message string `json:"message,omitempty"`
}

// CarriedRequest refers to a request whose change another request applies.
type CarriedRequest struct {
	// Name is the name of the EtcdOpsRequest.
	Name string `json:"name"`
	// UID is the UID of the EtcdOpsRequest.
	UID types.UID `json:"uid"`
	// Type is the type of the EtcdOpsRequest.
	Type Type `json:"type"`
}

// Proposal describes what a request would do if it were approved.
type Proposal struct {
	// Summary is the request's message without the command that approves it.
	Summary string `json:"summary"`
	// Member is the survivor from which a RecoverFromQuorumLoss would recreate the cluster. Setting spec.member to it
	// confirms the request.
	// +optional
	Member string `json:"member,omitempty"`
	// Revision is the latest revision of that member.
	// +optional
	Revision int64 `json:"revision,omitempty"`
}

// EtcdOpsRequestStatus reports the progress and the result of a request.
type EtcdOpsRequestStatus struct {
	// Phase is Proposed (waiting for approval), Pending, Progressing, Successful, Failed, Denied (refused without any
	// change) or Skipped (superseded by a newer request). The last four are final.
	// +optional
	Phase Phase `json:"phase,omitempty"`
	// StartedAt is the time at which the request started, just before its first change.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// CompletedAt is the time at which the request reached a final phase.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
	// Message describes the current step or the result.
	// +optional
	Message string `json:"message,omitempty"`
	// Proposal describes what the request would do. It is set while the request waits for approval.
	// +optional
	Proposal *Proposal `json:"proposal,omitempty"`
	// Restarting is the name of the member that is being restarted.
	// +optional
	Restarting string `json:"restarting,omitempty"`
	// RestartsFirst means that a Defragment restarts each member before it defragments that member, so that clients
	// move to the others. It is decided when the request starts.
	// +optional
	RestartsFirst bool `json:"restartsFirst,omitempty"`
	// NoRestartCause explains why a Defragment restarts no member.
	// +optional
	NoRestartCause string `json:"noRestartCause,omitempty"`
	// Done is the number of updated members and the total, such as 2/3.
	// +optional
	Done string `json:"done,omitempty"`
	// Members reports the progress of each member of the cluster.
	// +optional
	// +listType=map
	// +listMapKey=name
	Members []MemberStatus `json:"members,omitempty"`
	// Carries lists the other requests whose changes this request applies in its rolling restart, so that each member
	// restarts once.
	// +optional
	// +listType=atomic
	Carries []CarriedRequest `json:"carries,omitempty"`
	// CarriedBy is the name of the request that applies this request's change. That request holds the lock, and if it
	// fails, so does this one.
	// +optional
	CarriedBy string `json:"carriedBy,omitempty"`
	// Retries counts the retries of members that did not become healthy again.
	// +optional
	Retries int32 `json:"retries,omitempty"`
	// Revision is the target revision of a Compact.
	// +optional
	Revision int64 `json:"revision,omitempty"`
	// Replicas is the value of the EtcdCluster's spec.replicas that a HorizontalScaling request last observed. If
	// another client changes that field, the request ends.
	// +optional
	Replicas int32 `json:"replicas,omitempty"`
	// RestoreJob is the name of the RestoreJob that recreates the cluster for a RecoverFromQuorumLoss, StorageMigration
	// or ReconfigureTLS. It restores the Backup of the same name.
	// +optional
	RestoreJob string `json:"restoreJob,omitempty"`
	// Volumes describes the volumes that a RecoverFromQuorumLoss has read, for the members that do not respond.
	// +optional
	// +listType=map
	// +listMapKey=member
	Volumes []VolumeStatus `json:"volumes,omitempty"`
	// BlocksGeneration is set if this request has failed or was denied, and so has stopped a rollout. It is the latest
	// generation of the EtcdCluster whose rollout was stopped.
	// +optional
	BlocksGeneration int64 `json:"blocksGeneration,omitempty"`
	// WaitingSince is the time since which the request has made no progress.
	// +optional
	WaitingSince *metav1.Time `json:"waitingSince,omitempty"`
	// Conditions are Ready, Reconciling and Stalled.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// EtcdOpsRequest performs one operation on a running etcd cluster, such as a rolling update. It changes one member at a
// time and preserves quorum, except for the types that recreate the cluster.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=etcdops
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.spec.clusterRef.name`
// +kubebuilder:printcolumn:name="Type",type=string,JSONPath=`.spec.type`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Members",type=string,JSONPath=`.status.done`
// +kubebuilder:printcolumn:name="Since",type=date,JSONPath=`.status.startedAt`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.message`,priority=1
type EtcdOpsRequest struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec defines the operation.
	Spec EtcdOpsRequestSpec `json:"spec"`
	// Status reports the progress and the result of the operation.
	// +optional
	Status EtcdOpsRequestStatus `json:"status,omitzero"`
}

// EtcdOpsRequestList is a list of EtcdOpsRequest.
// +kubebuilder:object:root=true
type EtcdOpsRequestList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []EtcdOpsRequest `json:"items"`
}
