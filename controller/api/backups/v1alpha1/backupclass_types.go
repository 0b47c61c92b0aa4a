package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BackupClass defines how each kind of application is backed up. An administrator creates it, and tenants refer to it
// in their BackupJobs and Plans.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=bclass
// +kubebuilder:printcolumn:name="Kinds",type=string,JSONPath=`.spec.strategies[*].application.kind`
// +kubebuilder:printcolumn:name="Strategies",type=string,JSONPath=`.spec.strategies[*].strategyRef.name`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type BackupClass struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec maps kinds of applications to strategies.
	Spec BackupClassSpec `json:"spec,omitempty"`
	// Status is the observed state of the class.
	Status BackupClassStatus `json:"status,omitempty"`
}

// BackupClassList is a list of BackupClass.
// +kubebuilder:object:root=true
type BackupClassList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []BackupClass `json:"items"`
}

// BackupClassSpec maps kinds of applications to strategies.
type BackupClassSpec struct {
	// Strategies lists the entries of the class. The first entry that matches an application is used. An application
	// that matches no entry cannot be backed up with this class.
	Strategies []BackupClassStrategy `json:"strategies"`
}

// BackupClassStrategy is one entry of a BackupClass.
type BackupClassStrategy struct {
	// StrategyRef refers to the cluster-scoped strategy that performs the backup.
	StrategyRef corev1.TypedLocalObjectReference `json:"strategyRef"`
	// Application selects the kind of application to which the entry applies.
	Application ApplicationSelector `json:"application"`
	// Parameters are available to the strategy's templates as .Parameters. They also configure retention, scheduling,
	// verification and restores, for example retention.maxCount: "14". They are copied into the status of each Backup,
	// which tenants can read, so they must not contain secrets.
	// +optional
	Parameters map[string]string `json:"parameters,omitempty"`
}

// ApplicationSelector selects applications by kind.
type ApplicationSelector struct {
	// APIGroup is the API group of the application. Defaults to apps.cozystack.io.
	// +optional
	APIGroup *string `json:"apiGroup,omitempty"`
	// Kind is the kind of the application, such as Etcd.
	Kind string `json:"kind"`
}

// BackupClassStatus is the observed state of a BackupClass.
type BackupClassStatus struct {
	// Conditions report the state of the class.
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}
