package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Plan creates BackupJobs on a schedule.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=bplan,categories=cozy-etcd
// +kubebuilder:selectablefield:JSONPath=`.spec.applicationRef.apiGroup`
// +kubebuilder:selectablefield:JSONPath=`.spec.applicationRef.kind`
// +kubebuilder:selectablefield:JSONPath=`.spec.applicationRef.name`
// +kubebuilder:printcolumn:name="Application",type=string,JSONPath=`.spec.applicationRef.name`
// +kubebuilder:printcolumn:name="Class",type=string,JSONPath=`.spec.backupClassName`
// +kubebuilder:printcolumn:name="Cron",type=string,JSONPath=`.spec.schedule.cron`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:metadata:annotations="options.cozystack.io/source.applicationRef.kind=appkind"
// +kubebuilder:metadata:annotations="options.cozystack.io/source.backupClassName=backupclass"
type Plan struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec defines what to back up, with which class, and when.
	Spec PlanSpec `json:"spec,omitempty"`
	// Status reports the state of the schedule and of retention.
	Status PlanStatus `json:"status,omitempty"`
}

// PlanList is a list of Plan.
// +kubebuilder:object:root=true
type PlanList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Plan `json:"items"`
}

// PlanSpec defines what to back up, with which class, and when.
type PlanSpec struct {
	// ApplicationRef refers to the application to back up, in the namespace of the Plan. Its apiGroup defaults to
	// apps.cozystack.io. For example: {kind: Etcd, name: etcd}.
	ApplicationRef corev1.TypedLocalObjectReference `json:"applicationRef"`
	// BackupClassName is the name of the BackupClass that each BackupJob uses.
	BackupClassName string `json:"backupClassName"`
	// Schedule defines when BackupJobs are created.
	Schedule PlanSchedule `json:"schedule"`
	// ConcurrencyPolicy defines what happens to a run that is due while an earlier run of this Plan is unfinished. Allow
	// creates its BackupJob anyway. Forbid delays it by up to five minutes and then skips it, unless the earlier run is
	// 24 hours old. If the field is not set, the run is skipped at once.
	// +optional
	ConcurrencyPolicy ConcurrencyPolicy `json:"concurrencyPolicy,omitempty"`
}

// ConcurrencyPolicy defines whether the runs of a Plan may overlap.
// +kubebuilder:validation:Enum=Allow;Forbid
type ConcurrencyPolicy string

// Values of ConcurrencyPolicy.
const (
	ConcurrencyAllow  ConcurrencyPolicy = "Allow"
	ConcurrencyForbid ConcurrencyPolicy = "Forbid"
)

// PlanSchedule is a recurring schedule.
type PlanSchedule struct {
	// Type is the format of the schedule. Defaults to cron, the only supported value.
	// +optional
	Type PlanScheduleType `json:"type,omitempty"`
	// Cron is a five-field cron expression, such as "0 */6 * * *". It is evaluated in UTC unless it starts with a time
	// zone, as in "CRON_TZ=Europe/Berlin 0 3 * * *".
	// +optional
	Cron string `json:"cron,omitempty"`
}

// PlanStatus is the observed state of a Plan.
type PlanStatus struct {
	// Conditions report the state of the Plan, such as Ready and Retention.
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// LastScheduleTime is the time up to which each scheduled run was started, skipped or missed.
	// +optional
	LastScheduleTime *metav1.Time `json:"lastScheduleTime,omitempty"`
}
