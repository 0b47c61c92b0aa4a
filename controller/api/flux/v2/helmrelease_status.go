package v2

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// HelmReleaseStatus is what helm-controller reports.
// +kubebuilder:pruning:PreserveUnknownFields
type HelmReleaseStatus struct {
	// ObservedGeneration is the last one that was reconciled.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// LastAttemptedGeneration is the last generation for which an action was attempted.
	// +optional
	LastAttemptedGeneration int64 `json:"lastAttemptedGeneration,omitempty"`
	// LastAttemptedReleaseAction is install or upgrade.
	// +optional
	// +kubebuilder:validation:Enum=install;upgrade
	LastAttemptedReleaseAction string `json:"lastAttemptedReleaseAction,omitempty"`
	// LastAttemptedRevision is the chart's version.
	// +optional
	LastAttemptedRevision string `json:"lastAttemptedRevision,omitempty"`
	// LastAttemptedConfigDigest is the digest of the values.
	// +optional
	LastAttemptedConfigDigest string `json:"lastAttemptedConfigDigest,omitempty"`
	// LastHandledForceAt is the last value of the annotation that asks for an upgrade.
	// +optional
	LastHandledForceAt string `json:"lastHandledForceAt,omitempty"`
	// LastHandledReconcileAt is the last value of the annotation that asks for a reconciliation.
	// +optional
	LastHandledReconcileAt string `json:"lastHandledReconcileAt,omitempty"`
	// StorageNamespace holds Helm's release history.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	StorageNamespace string `json:"storageNamespace,omitempty"`
	// History of the release, the newest first.
	// +optional
	History []Snapshot `json:"history,omitempty"`
	// Failures since the last success.
	// +optional
	Failures int64 `json:"failures,omitempty"`
	// InstallFailures since the last success.
	// +optional
	InstallFailures int64 `json:"installFailures,omitempty"`
	// UpgradeFailures since the last success.
	// +optional
	UpgradeFailures int64 `json:"upgradeFailures,omitempty"`
	// Conditions include Ready and Reconciling.
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Snapshot is one revision of the release.
// +kubebuilder:pruning:PreserveUnknownFields
type Snapshot struct {
	// Digest of the stored release.
	Digest string `json:"digest"`
	// Name of the release.
	Name string `json:"name"`
	// Namespace of the release.
	Namespace string `json:"namespace"`
	// Version is Helm's revision.
	Version int `json:"version"`
	// Status of the revision, such as deployed.
	Status string `json:"status"`
	// ChartName of the revision.
	ChartName string `json:"chartName"`
	// ChartVersion of the revision.
	ChartVersion string `json:"chartVersion"`
	// AppVersion of the revision.
	// +optional
	AppVersion string `json:"appVersion,omitempty"`
	// ConfigDigest of the values.
	ConfigDigest string `json:"configDigest"`
	// FirstDeployed is when the release was first deployed.
	FirstDeployed metav1.Time `json:"firstDeployed"`
	// LastDeployed is when this revision was deployed.
	LastDeployed metav1.Time `json:"lastDeployed"`
	// Deleted is set once the release is uninstalled.
	// +optional
	Deleted *metav1.Time `json:"deleted,omitempty"`
}
