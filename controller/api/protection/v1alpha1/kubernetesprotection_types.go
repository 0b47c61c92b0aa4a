package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// AnnotationOutdatedKubernetes on the controller's Lease lists the UIDs of the KubernetesProtections that it cannot
// update, separated by spaces.
const AnnotationOutdatedKubernetes = Group + "/outdated-kubernetes"

// ProblemMigrating means that Kamaji is moving the control plane to another DataStore.
const ProblemMigrating = "Migrating"

// KubernetesProtection reports the health and the backups of the Kubernetes application with the same name. It is in
// the application's namespace, and reveals nothing about other control planes on the same etcd. The controller
// maintains it while the TenantControlPlane exists, and afterwards while the application's own etcd has Backups.
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=k8sprot
// +kubebuilder:printcolumn:name="Health",type=string,JSONPath=`.status.health`
// +kubebuilder:printcolumn:name="Protection",type=string,JSONPath=`.status.protection`
// +kubebuilder:printcolumn:name="Last Backup",type=date,JSONPath=`.status.newestBackup.takenAt`
// +kubebuilder:printcolumn:name="Change Log",type=string,JSONPath=`.status.changeLog.reason`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Attention",type=string,JSONPath=`.status.attention[0].reason`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.attention[0].message`,priority=1
type KubernetesProtection struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Status is the assessment of the application. It is not a subresource, so the controller creates the object
	// together with its status.
	Status KubernetesProtectionStatus `json:"status,omitzero"`
}

// KubernetesProtectionList is a list of KubernetesProtection.
// +kubebuilder:object:root=true
type KubernetesProtectionList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []KubernetesProtection `json:"items"`
}

// KubernetesProtectionStatus is the assessment of an application as the controller stores it.
type KubernetesProtectionStatus struct {
	ApplicationAssessment `json:",inline"`
	// ControllerNamespace is the namespace of the Lease cozy-etcd-protection, which shows whether the status is
	// current.
	ControllerNamespace string `json:"controllerNamespace,omitempty"`
	// Conditions has Ready, which is True if nothing needs attention.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// ApplicationAssessment is the state of one Kubernetes application. It does not change just because time passes.
type ApplicationAssessment struct {
	// Health is Healthy, ScaledToZero, Starting, Restoring, ControlPlaneDown or Unknown. It is Degraded or Unavailable
	// if the application's etcd is in that state, and Deleted or Missing if the application is gone.
	Health Health `json:"health"`
	// Protection is Protected, NoBackup, NotRestorable, NoPlan, PlanNotReady, Overdue, MirrorBehind, ChangeLogBehind,
	// Retained or Unknown.
	Protection Protection `json:"protection"`
	// NewestBackup is the application's newest good Backup. That is no safety snapshot, unless a restore has returned to it.
	// A Backup that was restored counts as taken at the end of that restore.
	NewestBackup *ApplicationBackup `json:"newestBackup,omitempty"`
	// NextRun is the time of the etcd's next scheduled backup.
	NextRun metav1.Time `json:"nextRun,omitzero"`
	// ChangeLog has the state of the etcd's change log, and the windows in which this application can be restored. Its
	// fields plan and message are always empty. It is not set if the application may not use the etcd's Backups.
	ChangeLog *ChangeLog `json:"changeLog,omitempty"`
	// DeletedApplications lists the applications of this name that had their own etcd, are gone and have not returned,
	// newest first.
	DeletedApplications []DeletedApplication `json:"deletedApplications,omitempty"`
	// Attention lists the problems that need attention. Problems with the application's health come first.
	Attention []Problem `json:"attention,omitempty"`
}

// ApplicationBackup describes the Backup of a Kubernetes application.
type ApplicationBackup struct {
	// Name is the name of the Backup in the application's namespace.
	Name string `json:"name"`
	// TakenAt is when its snapshot was taken.
	TakenAt metav1.Time `json:"takenAt"`
	// Verification is the highest level of verification that the Backup's snapshot has passed.
	Verification string `json:"verification,omitempty"`
}
