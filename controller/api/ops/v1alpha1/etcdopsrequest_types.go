package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Type is what a request brings to the members.
// +kubebuilder:validation:Enum=Restart;VerticalScaling;Reconfigure;UpdateVersion;HorizontalScaling;VolumeExpansion;ReplaceMember;MoveLeader;Defragment;Compact;RecoverFromQuorumLoss;RotateAuth;StorageMigration;ReconfigureTLS
type Type string

// Types. VerticalScaling, Reconfigure, UpdateVersion and VolumeExpansion bring what the EtcdCluster's spec says by now to the members that were made before.
const (
	// Restart restarts each member once.
	Restart Type = "Restart"
	// VerticalScaling brings spec.resources.
	VerticalScaling Type = "VerticalScaling"
	// Reconfigure brings spec.options.
	Reconfigure Type = "Reconfigure"
	// UpdateVersion brings spec.version.
	UpdateVersion Type = "UpdateVersion"
	// HorizontalScaling changes the number of members.
	HorizontalScaling Type = "HorizontalScaling"
	// VolumeExpansion brings spec.storage.size to the volumes, and restarts nobody.
	VolumeExpansion Type = "VolumeExpansion"
	// ReplaceMember has one member made anew, with an empty volume that it fills from the others.
	ReplaceMember Type = "ReplaceMember"
	// MoveLeader has another member lead.
	MoveLeader Type = "MoveLeader"
	// RecoverFromQuorumLoss makes the cluster anew from what the member has that has the most, where too few are left for a quorum.
	RecoverFromQuorumLoss Type = "RecoverFromQuorumLoss"
	// Compact has etcd forget old revisions.
	Compact Type = "Compact"
	// Defragment gives the free pages of each member's database file back to its volume, and lifts an alarm of a full database that has room again.
	Defragment Type = "Defragment"
	// RotateAuth gives etcd's root another password, in etcd and then in the Secret that spec.auth names.
	RotateAuth Type = "RotateAuth"
	// StorageMigration makes the cluster anew on volumes of another StorageClass, with all its data.
	StorageMigration Type = "StorageMigration"
	// ReconfigureTLS makes the cluster anew with another spec.tls, with all its data.
	ReconfigureTLS Type = "ReconfigureTLS"
)

// Phase sums a request up. The last four are final.
type Phase string

// Phases.
const (
	// Proposed tells that an edit of the EtcdCluster asks for this, and somebody has to say go.
	Proposed    Phase = "Proposed"
	Pending     Phase = "Pending"
	Progressing Phase = "Progressing"
	Successful  Phase = "Successful"
	Failed      Phase = "Failed"
	// Denied tells that the request was refused, and nothing was changed.
	Denied Phase = "Denied"
	// Skipped tells that a newer request of the same type took its place before it began.
	Skipped Phase = "Skipped"
)

// Terminal tells whether a phase is final.
func (p Phase) Terminal() bool {
	return p == Successful || p == Failed || p == Denied || p == Skipped
}

// EtcdOpsRequestSpec says what is to be done, once.
// +kubebuilder:validation:XValidation:rule="self == oldSelf || (oldSelf.type == 'RecoverFromQuorumLoss' && !has(oldSelf.member) && self.type == oldSelf.type && self.clusterRef == oldSelf.clusterRef) || (has(self.confirm) && !has(oldSelf.confirm) && self.type == oldSelf.type && self.clusterRef == oldSelf.clusterRef)",message="a request is made once: delete this one and create another"
// +kubebuilder:validation:XValidation:rule="self.type == 'RecoverFromQuorumLoss' || (self.type in ['ReplaceMember', 'MoveLeader']) == has(self.member)",message="member goes with the types ReplaceMember and MoveLeader, which need it, with RecoverFromQuorumLoss, and with no other"
// +kubebuilder:validation:XValidation:rule="(self.type in ['RecoverFromQuorumLoss', 'StorageMigration', 'ReconfigureTLS']) == has(self.backupClassName)",message="backupClassName goes with the types RecoverFromQuorumLoss, StorageMigration and ReconfigureTLS, which need it, and with no other"
// +kubebuilder:validation:XValidation:rule="(self.type == 'StorageMigration') == has(self.storageMigration)",message="storageMigration.storageClassName goes with type StorageMigration, which needs it, and with no other"
// +kubebuilder:validation:XValidation:rule="(self.type == 'ReconfigureTLS') == has(self.reconfigureTLS)",message="reconfigureTLS.tls goes with type ReconfigureTLS, which needs it, and with no other"
// +kubebuilder:validation:XValidation:rule="!has(self.confirm) || self.type in ['StorageMigration', 'ReconfigureTLS']",message="confirm goes with the types StorageMigration and ReconfigureTLS only"
// +kubebuilder:validation:XValidation:rule="(self.type == 'HorizontalScaling') == has(self.horizontalScaling)",message="horizontalScaling.replicas goes with type HorizontalScaling, which needs it, and with no other"
// +kubebuilder:validation:XValidation:rule="!has(self.revision) || self.type == 'Compact'",message="revision goes with type Compact only"
type EtcdOpsRequestSpec struct {
	// ClusterRef names the EtcdCluster, in the namespace of the request.
	// +kubebuilder:validation:XValidation:rule="has(self.name) && size(self.name) <= 253 && self.name.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",message="name must be the name of an EtcdCluster in the namespace of the request, such as etcd, without a namespace or kind"
	ClusterRef corev1.LocalObjectReference `json:"clusterRef"`
	// Type is what is done to each member. VerticalScaling brings what spec.resources of the EtcdCluster says by now, Reconfigure spec.options, UpdateVersion
	// spec.version, VolumeExpansion spec.storage.size. Restart brings spec.affinity, topologySpreadConstraints and imagePullSecrets.
	// Defragment restarts nobody: it gives the free pages of the database file back.
	Type Type `json:"type"`
	// Member is the EtcdMember that ReplaceMember replaces, or that leads after MoveLeader. RecoverFromQuorumLoss names one in its message, and does nothing before that name is
	// written here.
	// +optional
	// +kubebuilder:validation:MinLength=1
	Member string `json:"member,omitempty"`
	// BackupClassName says where RecoverFromQuorumLoss keeps a copy of what is left, as for a BackupJob; and StorageMigration and ReconfigureTLS one of all data.
	// +optional
	// +kubebuilder:validation:MinLength=1
	BackupClassName string `json:"backupClassName,omitempty"`
	// HorizontalScaling says how many members there are to be.
	// +optional
	HorizontalScaling *HorizontalScalingSpec `json:"horizontalScaling,omitempty"`
	// StorageMigration says which volumes the members have then.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="a request is made once: delete this one and create another"
	StorageMigration *StorageMigrationSpec `json:"storageMigration,omitempty"`
	// ReconfigureTLS says what spec.tls of the EtcdCluster is then.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="a request is made once: delete this one and create another"
	ReconfigureTLS *ReconfigureTLSSpec `json:"reconfigureTLS,omitempty"`
	// Confirm is namespace/name of the EtcdCluster. StorageMigration and ReconfigureTLS tell in their message for how long etcd is away, and do nothing before this is written.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Confirm string `json:"confirm,omitempty"`
	// Revision is the one that Compact compacts to; by default that at its start.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Revision int64 `json:"revision,omitempty"`
	// Timeout is how long one member may take to be back. It then gets its former values again, and the others are left alone.
	// +optional
	// +kubebuilder:default="10m"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,6}([.][0-9]+)?(ms|s|m|h))+$') && duration(self) > duration('0s')",messageExpression=`'"' + self + '" is no time to wait: write one such as 90s, 10m or 1h30m'`
	Timeout *metav1.Duration `json:"timeout,omitempty"`
	// AllowDowntime lets an etcd of a single member be away while that restarts.
	// The annotation cozy-etcd.io/allow-downtime: "true" on the EtcdCluster has the same effect.
	// +optional
	AllowDowntime bool `json:"allowDowntime,omitempty"`
	// Apply tells whether the request begins while a member is not healthy. IfReady waits until all are, or crash: those come first then. Always begins where the
	// quorum can do without the next member. The quorum is kept in both cases.
	// +optional
	// +kubebuilder:default=IfReady
	Apply Apply `json:"apply,omitempty"`
	// MaxRetries is how often it is tried again with members that did not come back.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10
	MaxRetries int32 `json:"maxRetries,omitempty"`
}

// HorizontalScalingSpec is what HorizontalScaling brings. It is the one type with a value of its own, which it writes to spec.replicas of the EtcdCluster.
type HorizontalScalingSpec struct {
	// Replicas is the number of members in the end: 1, 3, 5 or 7.
	Replicas int32 `json:"replicas"`
}

// StorageMigrationSpec is what StorageMigration brings: the API server lets nobody change it on an EtcdCluster.
type StorageMigrationSpec struct {
	// StorageClassName of the new volumes.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	StorageClassName string `json:"storageClassName"`
	// Size of the new volumes, which may be smaller than the present ones; by default the same.
	// +optional
	Size *resource.Quantity `json:"size,omitempty"`
}

// ReconfigureTLSSpec is what ReconfigureTLS brings: the API server lets nobody change it on an EtcdCluster.
type ReconfigureTLSSpec struct {
	// TLS takes the place of spec.tls of the EtcdCluster as a whole.
	TLS etcdv1alpha2.TLSSpec `json:"tls"`
}

// Apply tells when a request begins.
// +kubebuilder:validation:Enum=IfReady;Always
type Apply string

// Values of Apply.
const (
	ApplyIfReady Apply = "IfReady"
	ApplyAlways  Apply = "Always"
)

// MemberStatus is how far one member is.
type MemberStatus struct {
	// Name of the EtcdMember.
	Name string `json:"name"`
	// Current tells that the member has what the request brings.
	Current bool `json:"current"`
	// Since is when Current changed last.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
	// DBSizeBefore is the size of the member's database file, in bytes, when a Defragment started on it.
	// +optional
	DBSizeBefore int64 `json:"dbSizeBefore,omitempty"`
	// Message says what is not well with the member; empty otherwise.
	// +optional
	Message string `json:"message,omitempty"`
}

// EtcdOpsRequestStatus is how far a request is.
type EtcdOpsRequestStatus struct {
	// Phase sums the request up.
	// +optional
	Phase Phase `json:"phase,omitempty"`
	// StartedAt is when the first change was made ready.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// CompletedAt is when the request ended.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
	// Message says what is going on, or how it ended.
	// +optional
	Message string `json:"message,omitempty"`
	// Done says how many members are current, such as 2/3.
	// +optional
	Done string `json:"done,omitempty"`
	// Members are those of the cluster.
	// +optional
	// +listType=map
	// +listMapKey=name
	Members []MemberStatus `json:"members,omitempty"`
	// Retries is how often a member that did not come back was tried again.
	// +optional
	Retries int32 `json:"retries,omitempty"`
	// Revision is the one that a Compact compacts to.
	// +optional
	Revision int64 `json:"revision,omitempty"`
	// Replicas is what spec.replicas of the EtcdCluster was when a HorizontalScaling looked last. If somebody else changes it, the request ends.
	// +optional
	Replicas int32 `json:"replicas,omitempty"`
	// RestoreJob is the one that a RecoverFromQuorumLoss, StorageMigration or ReconfigureTLS has left the rest to. It restores the Backup of the same name.
	// +optional
	RestoreJob string `json:"restoreJob,omitempty"`
	// WaitingSince is since when the request gets no further.
	// +optional
	WaitingSince *metav1.Time `json:"waitingSince,omitempty"`
	// Conditions are Ready, Reconciling and Stalled.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// EtcdOpsRequest is one change that reaches the running members of an etcd, one by one, with quorum kept.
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

	Spec EtcdOpsRequestSpec `json:"spec"`
	// +optional
	Status EtcdOpsRequestStatus `json:"status,omitzero"`
}

// EtcdOpsRequestList is a list of requests.
// +kubebuilder:object:root=true
type EtcdOpsRequestList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []EtcdOpsRequest `json:"items"`
}
