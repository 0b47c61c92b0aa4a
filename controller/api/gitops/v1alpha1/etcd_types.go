package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// ChangeRequestStatus sums up how far the spec has come.
// +kubebuilder:validation:Enum=Pending;InProgress;Current;Failed
type ChangeRequestStatus string

// Sums of a spec.
const (
	// Pending: nothing is under way yet.
	Pending ChangeRequestStatus = "Pending"
	// InProgress: the cluster is being made, or changed.
	InProgress ChangeRequestStatus = "InProgress"
	// Current: every member runs with what the spec says.
	Current ChangeRequestStatus = "Current"
	// Failed: the spec was refused, or a change has failed. Nothing more happens before another commit.
	Failed ChangeRequestStatus = "Failed"
)

// ChangeRequest is an EtcdOpsRequest that a change of the spec has led to.
type ChangeRequest struct {
	// Name of the EtcdOpsRequest.
	Name string `json:"name"`
	// Type is what it brings to the members.
	Type opsv1alpha1.Type `json:"type"`
	// Phase is how far it is.
	// +optional
	Phase opsv1alpha1.Phase `json:"phase,omitempty"`
	// Reason is the reason of the request's Ready condition, if it failed or was denied.
	// +optional
	Reason string `json:"reason,omitempty"`
	// Message says why the request failed, or was denied.
	// +optional
	Message string `json:"message,omitempty"`
}

// Generation is what became of one generation of the spec.
type Generation struct {
	// Generation is metadata.generation of the spec.
	Generation int64 `json:"generation"`
	// Requests that it led to, in the order in which they were made.
	// +optional
	// +listType=map
	// +listMapKey=name
	Requests []ChangeRequest `json:"requests,omitempty"`
}

// GitOpsStatus is how far the spec has come.
type GitOpsStatus struct {
	// ChangeRequestStatus sums it up for the generation that was observed last.
	// +optional
	ChangeRequestStatus ChangeRequestStatus `json:"changeRequestStatus,omitempty"`
	// ClusterUID is the EtcdCluster that was seen last.
	// +optional
	ClusterUID types.UID `json:"clusterUID,omitempty"`
	// Generations that led to requests, the latest first, ten at most.
	// +optional
	// +listType=map
	// +listMapKey=generation
	Generations []Generation `json:"generations,omitempty"`
}

// EtcdStatus is the status of the EtcdCluster, and how far the spec has come. Its conditions are those of the EtcdCluster, and Ready, Reconciling and Stalled of the spec.
type EtcdStatus struct {
	etcdv1alpha2.EtcdClusterStatus `json:",inline"`
	// ObservedGeneration is the generation of the spec that the rest is about.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// GitOps tells how far the spec has come.
	// +optional
	GitOps GitOpsStatus `json:"gitops,omitzero"`
}

// Etcd is the wish for an EtcdCluster of the same name, as it is kept in Git. Its spec is that of the EtcdCluster, to the letter. What reaches running members is brought
// to them by EtcdOpsRequests, one by one.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=etcdgit
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.spec.version`
// +kubebuilder:printcolumn:name="Replicas",type=integer,JSONPath=`.spec.replicas`
// +kubebuilder:printcolumn:name="Ready",type=integer,JSONPath=`.status.readyMembers`
// +kubebuilder:printcolumn:name="Changes",type=string,JSONPath=`.status.gitops.changeRequestStatus`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
type Etcd struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec etcdv1alpha2.EtcdClusterSpec `json:"spec"`
	// +optional
	Status EtcdStatus `json:"status,omitzero"`
}

// EtcdList is a list of Etcd.
// +kubebuilder:object:root=true
type EtcdList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Etcd `json:"items"`
}
