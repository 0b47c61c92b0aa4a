package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// RestoreJob replaces the current data of an application with the data of a Backup. It runs once.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=rjob,categories=cozy-etcd
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Backup",type=string,JSONPath=`.spec.backupRef.name`
// +kubebuilder:printcolumn:name="Serving",type=string,JSONPath=`.status.conditions[?(@.type=="Serving")].status`,priority=1
// +kubebuilder:printcolumn:name="Stalled",type=string,JSONPath=`.status.conditions[?(@.type=="Stalled")].reason`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:metadata:annotations="options.cozystack.io/source.backupRef.name=backup"
// +kubebuilder:metadata:annotations="options.cozystack.io/source.targetApplicationRef.kind=appkind"
type RestoreJob struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec defines which Backup to restore, and how.
	Spec RestoreJobSpec `json:"spec,omitempty"`
	// Status reports the progress and the result of the restore.
	Status RestoreJobStatus `json:"status,omitempty"`
}

// RestoreJobList is a list of RestoreJob.
// +kubebuilder:object:root=true
type RestoreJobList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []RestoreJob `json:"items"`
}

// RestoreJobSpec defines which Backup to restore, and how.
type RestoreJobSpec struct {
	// BackupRef refers to the Backup to restore, in the namespace of the job.
	BackupRef corev1.LocalObjectReference `json:"backupRef"`
	// TargetApplicationRef refers to the application to restore. Defaults to the application of the Backup, which is
	// the only target that the Etcd strategy supports.
	// +optional
	TargetApplicationRef *corev1.TypedLocalObjectReference `json:"targetApplicationRef,omitempty"`
	// Options are specific to the strategy that created the Backup. For example, with the Etcd strategy {dryRun: true}
	// runs all checks and changes nothing, and {controlPlane: NAMESPACE/NAME} restores a single control plane.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	Options *runtime.RawExtension `json:"options,omitempty"`
}

// RestoreJobStatus reports the progress and the result of a RestoreJob.
type RestoreJobStatus struct {
	// Phase summarizes the conditions as Pending, Running, Succeeded or Failed.
	// +optional
	Phase RestoreJobPhase `json:"phase,omitempty"`
	// StartedAt is the time at which the restore started. The deadline is measured from it.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// CompletedAt is the time at which the restore succeeded or failed.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
	// Message is the message of the Ready condition.
	// +optional
	Message string `json:"message,omitempty"`
	// Conditions report the state of each step of the restore. Ready holds the result.
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}
