package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// EtcdAutoscalerSpec defines what may grow, when, and how far.
// +kubebuilder:validation:XValidation:rule="has(self.storage) || has(self.compute)",message="set storage, compute or both"
type EtcdAutoscalerSpec struct {
	// EtcdRef refers to the Etcd (gitops.cozy-etcd.io), in the namespace of the autoscaler. It is immutable.
	// +kubebuilder:validation:XValidation:rule="has(self.name) && size(self.name) <= 253 && self.name.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",message="name must be the name of an Etcd in the namespace of the autoscaler, such as etcd, without a namespace or kind"
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="etcdRef is immutable: delete this autoscaler and create another"
	EtcdRef corev1.LocalObjectReference `json:"etcdRef"`
	// Storage makes the autoscaler own spec.storage.size and spec.options.quotaBackendBytes of the Etcd.
	// +optional
	Storage *StorageSpec `json:"storage,omitempty"`
	// Compute makes the autoscaler own the memory limit and request in spec.resources of the Etcd.
	// +optional
	Compute *ComputeSpec `json:"compute,omitempty"`
}

// StorageSpec configures defragmentation, volume expansion and the quota.
type StorageSpec struct {
	// MaxSize is the largest size of a member's volume, such as 20Gi. The quota is raised to at most half of what
	// the file system and 384Mi for etcd's log leave, so that a defragmentation fits.
	// +kubebuilder:validation:XValidation:rule="isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi')) >= 0 && quantity(string(self)).compareTo(quantity('1Pi')) <= 0",message="must be from 1Mi to 1Pi, such as 20Gi"
	MaxSize resource.Quantity `json:"maxSize"`
	// MaxQuota is the upper limit for the database quota. Defaults to 8Gi, the largest size with which etcd is tested.
	// +optional
	// +kubebuilder:default="8Gi"
	// +kubebuilder:validation:XValidation:rule="isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi')) >= 0 && quantity(string(self)).compareTo(quantity('1Pi')) <= 0",message="must be from 1Mi to 1Pi, such as 8Gi"
	MaxQuota resource.Quantity `json:"maxQuota,omitzero"`
	// Threshold is the percentage of the quota that the database must reach before the autoscaler acts. The autoscaler
	// acts earlier if the database would be full within ten minutes at its current rate of growth. Defaults to 80.
	// +optional
	// +kubebuilder:default=80
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=95
	Threshold int32 `json:"threshold,omitempty"`
	// Step is the percentage by which the quota is raised. For a fast-growing database, the autoscaler uses a step of
	// up to 300 percent. Defaults to 50.
	// +optional
	// +kubebuilder:default=50
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=300
	Step int32 `json:"step,omitempty"`
}

// ComputeSpec configures the members' memory.
type ComputeSpec struct {
	// MaxMemory is the largest memory limit of a member, such as 4Gi.
	// +kubebuilder:validation:XValidation:rule="isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('16Mi')) >= 0 && quantity(string(self)).compareTo(quantity('1Pi')) <= 0",message="must be from 16Mi to 1Pi, such as 4Gi"
	MaxMemory resource.Quantity `json:"maxMemory"`
	// Threshold is the percentage of the memory limit that a member must use before the limit is raised. The page cache
	// does not count as usage. Defaults to 80.
	// +optional
	// +kubebuilder:default=80
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=95
	Threshold int32 `json:"threshold,omitempty"`
	// Step is the percentage by which the memory limit is raised. Defaults to 50.
	// +optional
	// +kubebuilder:default=50
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=300
	Step int32 `json:"step,omitempty"`
	// Cooldown is how long the autoscaler waits after it has changed the memory. During that time, neither high usage
	// nor an OOM kill causes another change. Defaults to 10m.
	// +optional
	// +kubebuilder:default="10m"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^ *[+]?(0|( *([0-9]+[.]?[0-9]*|[.][0-9]+|(?i:an? )) *(m|(?i:[nuµm]?s|[hdwy]|(sec|second|min|minute|hr|hour|day|wk|week|yr|year)s?)),?( *(?i:and ))?)+) *$')",message="must be a duration such as 90s, 10m or 1h30m"
	Cooldown *metav1.Duration `json:"cooldown,omitempty"`
}

// EtcdAutoscalerStatus records the values that the autoscaler wants. The controller of the Etcd writes them to the
// EtcdCluster.
type EtcdAutoscalerStatus struct {
	// ObservedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Size is the size of each volume. It is set while the autoscaler owns it.
	// +optional
	Size *resource.Quantity `json:"size,omitempty"`
	// Quota is the database size at which etcd refuses writes. It is set while the autoscaler owns it.
	// +optional
	Quota *resource.Quantity `json:"quota,omitempty"`
	// Memory is the memory limit of each member. It is set while the autoscaler owns it.
	// +optional
	Memory *resource.Quantity `json:"memory,omitempty"`
	// MemoryChangedAt is the time from which spec.compute.cooldown is counted.
	// +optional
	MemoryChangedAt *metav1.Time `json:"memoryChangedAt,omitempty"`
	// Conditions are Ready, Reconciling, Stalled, StoragePressure, StorageLimited, MemoryPressure and MemoryLimited.
	// Ready stays true at a limit, so that tools that wait for it can still upgrade the release.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// EtcdAutoscaler grows the volumes, the quota and the memory of a GitOps Etcd as its database and its usage grow.
// EtcdOpsRequests roll out the changes. It never lowers a value.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=etcdas
// +kubebuilder:printcolumn:name="Etcd",type=string,JSONPath=`.spec.etcdRef.name`
// +kubebuilder:printcolumn:name="Size",type=string,JSONPath=`.status.size`
// +kubebuilder:printcolumn:name="Quota",type=string,JSONPath=`.status.quota`
// +kubebuilder:printcolumn:name="Memory",type=string,JSONPath=`.status.memory`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
type EtcdAutoscaler struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec defines what may grow, when, and how far.
	Spec EtcdAutoscalerSpec `json:"spec"`
	// Status records the values that the autoscaler wants, and what limits them.
	// +optional
	Status EtcdAutoscalerStatus `json:"status,omitzero"`
}

// EtcdAutoscalerList is a list of EtcdAutoscaler.
// +kubebuilder:object:root=true
type EtcdAutoscalerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []EtcdAutoscaler `json:"items"`
}
