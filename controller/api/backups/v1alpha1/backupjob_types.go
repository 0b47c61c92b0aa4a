package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BackupJob takes one backup of an application. It either succeeds and creates a Backup, or fails with a reason.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=bjob,categories=cozy-etcd
// +kubebuilder:selectablefield:JSONPath=`.spec.applicationRef.apiGroup`
// +kubebuilder:selectablefield:JSONPath=`.spec.applicationRef.kind`
// +kubebuilder:selectablefield:JSONPath=`.spec.applicationRef.name`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Application",type=string,JSONPath=`.spec.applicationRef.name`
// +kubebuilder:printcolumn:name="Class",type=string,JSONPath=`.spec.backupClassName`,priority=1
// +kubebuilder:printcolumn:name="Backup",type=string,JSONPath=`.status.backupRef.name`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:metadata:annotations="options.cozystack.io/source.applicationRef.kind=appkind"
// +kubebuilder:metadata:annotations="options.cozystack.io/source.backupClassName=backupclass"
// +kubebuilder:metadata:annotations="options.cozystack.io/source.planRef.name=plan"
type BackupJob struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec defines what to back up and with which class.
	Spec BackupJobSpec `json:"spec,omitempty"`
	// Status reports the progress and the result of the job.
	Status BackupJobStatus `json:"status,omitempty"`
}

// BackupJobList is a list of BackupJob.
// +kubebuilder:object:root=true
type BackupJobList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []BackupJob `json:"items"`
}

// BackupJobSpec defines what to back up and with which class.
type BackupJobSpec struct {
	// PlanRef refers to the Plan that created this job. It is unset for a job that was created manually.
	// +optional
	PlanRef *corev1.LocalObjectReference `json:"planRef,omitempty"`
	// ApplicationRef refers to the application to back up, in the namespace of the job. Its apiGroup defaults to
	// apps.cozystack.io. For example: {kind: Etcd, name: etcd}.
	ApplicationRef corev1.TypedLocalObjectReference `json:"applicationRef"`
	// BackupClassName is the name of the BackupClass that selects the strategy. It is immutable.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="backupClassName cannot be changed: create another BackupJob"
	BackupClassName string `json:"backupClassName"`
}

// BackupJobStatus reports the progress and the result of a BackupJob.
type BackupJobStatus struct {
	// Phase summarizes the conditions as Pending, Running, Succeeded or Failed.
	// +optional
	Phase BackupJobPhase `json:"phase,omitempty"`
	// BackupRef refers to the Backup that the job created, in the same namespace.
	// +optional
	BackupRef *corev1.LocalObjectReference `json:"backupRef,omitempty"`
	// StartedAt is the time at which the job started. The deadline is measured from it.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// CompletedAt is the time at which the job succeeded or failed.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
	// Message is the message of the Ready condition.
	// +optional
	Message string `json:"message,omitempty"`
	// Conditions report the state of the job. Ready holds the result.
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}
