package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// ChangeRequestStatus summarizes the rollout of a spec.
// +kubebuilder:validation:Enum=Pending;InProgress;Current;Failed
type ChangeRequestStatus string

// Values of ChangeRequestStatus.
const (
	// Pending means that the rollout has not started.
	Pending ChangeRequestStatus = "Pending"
	// InProgress means that the cluster is being created or changed.
	InProgress ChangeRequestStatus = "InProgress"
	// Current means that every member runs with the current spec.
	Current ChangeRequestStatus = "Current"
	// Failed means that the spec was refused or a change failed. Nothing is retried until the next commit.
	Failed ChangeRequestStatus = "Failed"
)

// ChangeRequest describes an EtcdOpsRequest that was created for a change of the spec.
type ChangeRequest struct {
	// Name is the name of the EtcdOpsRequest.
	Name string `json:"name"`
	// Type is the type of the request, such as UpdateVersion.
	Type opsv1alpha1.Type `json:"type"`
	// Phase is the phase of the request.
	// +optional
	Phase opsv1alpha1.Phase `json:"phase,omitempty"`
	// Reason is the reason of the request's Ready condition, if it failed or was denied.
	// +optional
	Reason string `json:"reason,omitempty"`
	// Message explains why the request failed or was denied.
	// +optional
	Message string `json:"message,omitempty"`
}

// Generation lists the requests that were created for one generation of the spec.
type Generation struct {
	// Generation is metadata.generation of the spec.
	Generation int64 `json:"generation"`
	// Requests lists the requests in the order of their creation.
	// +optional
	// +listType=map
	// +listMapKey=name
	Requests []ChangeRequest `json:"requests,omitempty"`
}

// Override describes a field of the spec whose committed value is not rolled out, because the value of an
// EtcdAutoscaler applies instead.
type Override struct {
	// Field is size, quota or memory.
	Field string `json:"field"`
	// Committed is the value in the spec, in bytes. For memory it is the limit and the request, separated by a slash.
	Committed string `json:"committed"`
	// Message names the value that applies instead, and why.
	Message string `json:"message"`
}

// GitOpsStatus reports the rollout of the spec.
type GitOpsStatus struct {
	// ChangeRequestStatus summarizes the rollout of the last observed generation.
	// +optional
	ChangeRequestStatus ChangeRequestStatus `json:"changeRequestStatus,omitempty"`
	// ClusterUID is the UID of the last observed EtcdCluster.
	// +optional
	ClusterUID types.UID `json:"clusterUID,omitempty"`
	// Generations lists the last ten generations for which requests were created, newest first.
	// +optional
	// +listType=map
	// +listMapKey=generation
	Generations []Generation `json:"generations,omitempty"`
	// Overrides lists the fields of the spec in which the value of an EtcdAutoscaler applies instead.
	// +optional
	// +listType=map
	// +listMapKey=field
	Overrides []Override `json:"overrides,omitempty"`
}

// EtcdStatus is the status of the EtcdCluster plus the rollout of the spec. The conditions are those of the
// EtcdCluster, plus Ready, Reconciling and Stalled for the rollout.
type EtcdStatus struct {
	etcdv1alpha2.EtcdClusterStatus `json:",inline"`
	// ObservedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// GitOps reports the rollout of the spec.
	// +optional
	GitOps GitOpsStatus `json:"gitops,omitzero"`
}

// Etcd is the desired state of the EtcdCluster of the same name, for use with GitOps. The controller rolls out changes
// to the running members with EtcdOpsRequests, one member at a time.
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

	// Spec is the desired spec of the EtcdCluster. It has exactly the same fields.
	Spec etcdv1alpha2.EtcdClusterSpec `json:"spec"`
	// Settings define how the controller manages the EtcdCluster.
	// +optional
	Settings Settings `json:"settings,omitzero"`
	// Status is the status of the EtcdCluster plus the rollout of the spec.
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
