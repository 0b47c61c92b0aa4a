package v2

import (
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// HelmRelease is a Helm release that Flux manages.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=hr,categories=all;fluxcd;fluxcd-appliers
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
type HelmRelease struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec HelmReleaseSpec `json:"spec,omitempty"`
	// +kubebuilder:default:={"observedGeneration":-1}
	Status HelmReleaseStatus `json:"status,omitempty"`
}

// HelmReleaseList is a list of HelmRelease.
// +kubebuilder:object:root=true
type HelmReleaseList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []HelmRelease `json:"items"`
}

// HelmReleaseSpec is the desired release. Fields that are not mirrored are preserved.
// +kubebuilder:pruning:PreserveUnknownFields
// +kubebuilder:validation:XValidation:rule="has(self.chart) != has(self.chartRef)",message="either chart or chartRef must be set, and not both"
type HelmReleaseSpec struct {
	// Chart is a template for the source's chart object.
	// +optional
	Chart *ChartTemplate `json:"chart,omitempty"`
	// ChartRef points at a chart object that exists.
	// +optional
	ChartRef *ChartRef `json:"chartRef,omitempty"`
	// Interval between two reconciliations.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$`
	Interval metav1.Duration `json:"interval"`
	// Suspend stops reconciliation.
	// +optional
	Suspend bool `json:"suspend,omitempty"`
	// ReleaseName defaults to TARGETNAMESPACE-NAME, or to the name alone without a target namespace.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=53
	ReleaseName string `json:"releaseName,omitempty"`
	// TargetNamespace of the release; the object's own when absent.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	TargetNamespace string `json:"targetNamespace,omitempty"`
	// StorageNamespace holds Helm's release history. Defaults to the object's namespace.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	StorageNamespace string `json:"storageNamespace,omitempty"`
	// Timeout of a single Helm action.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$`
	Timeout *metav1.Duration `json:"timeout,omitempty"`
	// MaxHistory is the number of revisions that Helm keeps.
	// +optional
	MaxHistory *int `json:"maxHistory,omitempty"`
	// Install configures the Helm install.
	// +optional
	Install *Install `json:"install,omitempty"`
	// Upgrade configures Helm upgrades.
	// +optional
	Upgrade *Upgrade `json:"upgrade,omitempty"`
	// Rollback configures the remediation of a failed upgrade.
	// +optional
	Rollback *Rollback `json:"rollback,omitempty"`
	// Uninstall configures the Helm uninstall.
	// +optional
	Uninstall *Uninstall `json:"uninstall,omitempty"`
	// DriftDetection compares the live objects with the release.
	// +optional
	DriftDetection *DriftDetection `json:"driftDetection,omitempty"`
	// HealthCheckExprs define when objects of a kind are ready.
	// +optional
	HealthCheckExprs []HealthCheck `json:"healthCheckExprs,omitempty"`
	// ValuesFrom are merged in their order, before Values.
	// +optional
	ValuesFrom []ValuesReference `json:"valuesFrom,omitempty"`
	// Values of the release.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	Values *apiextensionsv1.JSON `json:"values,omitempty"`
}

// ChartTemplate describes a chart in a source.
// +kubebuilder:pruning:PreserveUnknownFields
type ChartTemplate struct {
	// Spec of the chart.
	Spec ChartTemplateSpec `json:"spec"`
}

// ChartTemplateSpec identifies a chart and its source.
// +kubebuilder:pruning:PreserveUnknownFields
type ChartTemplateSpec struct {
	// Chart is a name or a path in the source.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	Chart string `json:"chart"`
	// Version is a range.
	// +optional
	// +kubebuilder:default=*
	Version string `json:"version,omitempty"`
	// SourceRef names the source.
	SourceRef SourceRef `json:"sourceRef"`
	// ReconcileStrategy defines what counts as a new chart.
	// +optional
	// +kubebuilder:default=ChartVersion
	// +kubebuilder:validation:Enum=ChartVersion;Revision
	ReconcileStrategy string `json:"reconcileStrategy,omitempty"`
}

// SourceRef names a source of charts.
type SourceRef struct {
	// APIVersion of the source.
	// +optional
	APIVersion string `json:"apiVersion,omitempty"`
	// Kind of the source.
	// +kubebuilder:validation:Enum=HelmRepository;GitRepository;Bucket
	Kind string `json:"kind"`
	// Name of the source.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Namespace of the source.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
}

// ChartRef points at a chart object.
type ChartRef struct {
	// APIVersion of the object.
	// +optional
	APIVersion string `json:"apiVersion,omitempty"`
	// Kind of the object.
	// +kubebuilder:validation:Enum=OCIRepository;HelmChart;ExternalArtifact
	Kind string `json:"kind"`
	// Name of the object.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Namespace of the object.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
}

// StrategyRetryOnFailure is the strategy that retries a failed action, instead of remediating it.
const StrategyRetryOnFailure = "RetryOnFailure"

// HealthCheck holds CEL expressions for the objects of a kind.
type HealthCheck struct {
	// APIVersion of the kind.
	APIVersion string `json:"apiVersion"`
	// Kind of the objects.
	// +optional
	Kind string `json:"kind,omitempty"`
	// InProgress is evaluated first.
	// +optional
	InProgress string `json:"inProgress,omitempty"`
	// Failed is evaluated next, and ends the wait.
	// +optional
	Failed string `json:"failed,omitempty"`
	// Current is evaluated last.
	Current string `json:"current"`
}

// Install configures the Helm install.
// +kubebuilder:pruning:PreserveUnknownFields
type Install struct {
	// Strategy for a failed install; RemediateOnFailure when absent.
	// +optional
	Strategy *ActionStrategy `json:"strategy,omitempty"`
	// Remediation of a failed install.
	// +optional
	Remediation *Remediation `json:"remediation,omitempty"`
	// DisableWait returns before the objects are ready.
	// +optional
	DisableWait bool `json:"disableWait,omitempty"`
	// ServerSideApply instead of a client-side create.
	// +optional
	ServerSideApply *bool `json:"serverSideApply,omitempty"`
}

// Upgrade configures Helm upgrades.
// +kubebuilder:pruning:PreserveUnknownFields
type Upgrade struct {
	// Strategy for a failed upgrade; RemediateOnFailure when absent.
	// +optional
	Strategy *ActionStrategy `json:"strategy,omitempty"`
	// Remediation of a failed upgrade.
	// +optional
	Remediation *UpgradeRemediation `json:"remediation,omitempty"`
	// Force replaces what cannot be patched; with server-side apply it takes over fields of others.
	// +optional
	Force bool `json:"force,omitempty"`
	// ServerSideApply is enabled, disabled or auto.
	// +optional
	// +kubebuilder:validation:Enum=enabled;disabled;auto
	ServerSideApply string `json:"serverSideApply,omitempty"`
	// DisableWait returns before the objects are ready.
	// +optional
	DisableWait bool `json:"disableWait,omitempty"`
}

// ActionStrategy defines what happens after a failure.
// +kubebuilder:validation:XValidation:rule="!has(self.retryInterval) || self.name == 'RetryOnFailure'",message="retryInterval is only allowed for strategy RetryOnFailure"
type ActionStrategy struct {
	// Name of the strategy.
	// +kubebuilder:validation:Enum=RemediateOnFailure;RetryOnFailure
	Name string `json:"name"`
	// RetryInterval of RetryOnFailure.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$`
	RetryInterval *metav1.Duration `json:"retryInterval,omitempty"`
}

// Remediation uninstalls after a failed install.
// +kubebuilder:pruning:PreserveUnknownFields
type Remediation struct {
	// Retries before giving up. A negative value means unlimited.
	// +optional
	Retries int `json:"retries,omitempty"`
	// RemediateLastFailure also remediates when no retry is left. Defaults to true if Retries is not 0.
	// +optional
	RemediateLastFailure *bool `json:"remediateLastFailure,omitempty"`
}

// UpgradeRemediation rolls back or uninstalls after a failed upgrade.
// +kubebuilder:pruning:PreserveUnknownFields
type UpgradeRemediation struct {
	// Retries before giving up. A negative value means unlimited.
	// +optional
	Retries int `json:"retries,omitempty"`
	// RemediateLastFailure also remediates when no retry is left. Defaults to true if Retries is not 0.
	// +optional
	RemediateLastFailure *bool `json:"remediateLastFailure,omitempty"`
	// Strategy is rollback or uninstall.
	// +optional
	// +kubebuilder:validation:Enum=rollback;uninstall
	Strategy string `json:"strategy,omitempty"`
}

// RemediationUninstall is the strategy of a remediation that does not roll back.
const RemediationUninstall = "uninstall"

// Rollback configures the rollback of a failed upgrade.
// +kubebuilder:pruning:PreserveUnknownFields
type Rollback struct {
	// Force replaces what cannot be patched; with server-side apply it has no effect.
	// +optional
	Force bool `json:"force,omitempty"`
	// ServerSideApply is enabled, disabled or auto.
	// +optional
	// +kubebuilder:validation:Enum=enabled;disabled;auto
	ServerSideApply string `json:"serverSideApply,omitempty"`
}

// Uninstall configures the Helm uninstall.
// +kubebuilder:pruning:PreserveUnknownFields
type Uninstall struct {
	// DeletionPropagation of the objects.
	// +optional
	// +kubebuilder:default=background
	// +kubebuilder:validation:Enum=background;foreground;orphan
	DeletionPropagation string `json:"deletionPropagation,omitempty"`
	// DisableWait returns before the objects are gone.
	// +optional
	DisableWait bool `json:"disableWait,omitempty"`
	// KeepHistory keeps Helm's release history.
	// +optional
	KeepHistory bool `json:"keepHistory,omitempty"`
}

// DriftDetection compares the live objects with the release.
// +kubebuilder:pruning:PreserveUnknownFields
type DriftDetection struct {
	// Mode is enabled, warn or disabled.
	// +optional
	// +kubebuilder:validation:Enum=enabled;warn;disabled
	Mode string `json:"mode,omitempty"`
}

// ValuesReference names values in a Secret or ConfigMap of the object's namespace.
// +kubebuilder:pruning:PreserveUnknownFields
type ValuesReference struct {
	// Kind of the object.
	// +kubebuilder:validation:Enum=Secret;ConfigMap
	Kind string `json:"kind"`
	// Name of the object.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// ValuesKey in the object; values.yaml when absent.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[\-._a-zA-Z0-9]+$`
	ValuesKey string `json:"valuesKey,omitempty"`
	// TargetPath is the path in the values at which the value is set.
	// +optional
	// +kubebuilder:validation:MaxLength=250
	// +kubebuilder:validation:Pattern=`^([a-zA-Z0-9_\-.\\\/]|\[[0-9]{1,5}\])+$`
	TargetPath string `json:"targetPath,omitempty"`
	// Optional lets the object be absent.
	// +optional
	Optional bool `json:"optional,omitempty"`
}
