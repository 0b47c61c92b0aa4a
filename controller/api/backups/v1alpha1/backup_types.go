package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Backup describes one stored snapshot of an application's data. It has no owner, so deleting its BackupJob or Plan
// does not delete it.
//
// The kind has no status subresource: the status is written together with the object.
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=bkp,categories=cozy-etcd
// +kubebuilder:selectablefield:JSONPath=`.spec.applicationRef.apiGroup`
// +kubebuilder:selectablefield:JSONPath=`.spec.applicationRef.kind`
// +kubebuilder:selectablefield:JSONPath=`.spec.applicationRef.name`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Application",type=string,JSONPath=`.spec.applicationRef.name`
// +kubebuilder:printcolumn:name="Proof",type=string,JSONPath=`.metadata.labels['cozy-etcd\.io/proof']`
// +kubebuilder:printcolumn:name="Taken",type=date,JSONPath=`.spec.takenAt`
// +kubebuilder:printcolumn:name="Bytes",type=integer,JSONPath=`.status.artifact.sizeBytes`
// +kubebuilder:printcolumn:name="Revision",type=string,JSONPath=`.spec.driverMetadata['cozy-etcd\.io/revision']`
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.spec.driverMetadata['cozy-etcd\.io/etcd-version']`,priority=1
// +kubebuilder:printcolumn:name="URI",type=string,JSONPath=`.status.artifact.uri`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:metadata:annotations="options.cozystack.io/source.applicationRef.kind=appkind"
type Backup struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec describes what was backed up, when, and with which strategy.
	Spec BackupSpec `json:"spec,omitempty"`
	// Status describes the stored object and the results of its verification.
	Status BackupStatus `json:"status,omitempty"`
}

// BackupList is a list of Backup.
// +kubebuilder:object:root=true
type BackupList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Backup `json:"items"`
}

// BackupSpec describes what was backed up, when, and with which strategy.
type BackupSpec struct {
	// ApplicationRef refers to the application that was backed up.
	ApplicationRef corev1.TypedLocalObjectReference `json:"applicationRef"`
	// PlanRef refers to the Plan that scheduled the backup, if any.
	// +optional
	PlanRef *corev1.LocalObjectReference `json:"planRef,omitempty"`
	// StrategyRef refers to the strategy that created the Backup and can restore it.
	StrategyRef corev1.TypedLocalObjectReference `json:"strategyRef"`
	// TakenAt is the time at which the snapshot was taken.
	TakenAt metav1.Time `json:"takenAt"`
	// DriverMetadata holds what the strategy needs to locate and restore the snapshot, such as the bucket and the etcd
	// version. It contains no secrets.
	// +optional
	DriverMetadata map[string]string `json:"driverMetadata,omitempty"`
}

// BackupStatus is the observed state of a Backup.
type BackupStatus struct {
	// Phase is Pending, Ready or Failed.
	// +optional
	Phase BackupPhase `json:"phase,omitempty"`
	// Artifact describes the stored object.
	// +optional
	Artifact *BackupArtifact `json:"artifact,omitempty"`
	// UnderlyingResources is a strategy-specific document, identified by its kind and apiVersion. The Etcd strategy
	// writes an EtcdBackupSnapshot, which holds the rendered destination and the class parameters.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	UnderlyingResources *runtime.RawExtension `json:"underlyingResources,omitempty"`
	// Conditions report the state of the Backup, such as Ready, Stored, Verified and Restorable.
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// BackupArtifact locates a stored object and allows its integrity to be verified.
type BackupArtifact struct {
	// URI is the location of the object, such as s3://bucket/key.
	URI string `json:"uri"`
	// SizeBytes is the size of the object in bytes.
	// +optional
	SizeBytes int64 `json:"sizeBytes,omitempty"`
	// Checksum is the digest of the entire object in the form ALGORITHM:HEX, such as sha256:9f86d0….
	// +optional
	Checksum string `json:"checksum,omitempty"`
}

// UnderlyingSnapshot is the document that the Etcd strategy writes to status.underlyingResources of a Backup. The API
// server does not serve it as a kind.
// +kubebuilder:object:generate=false
type UnderlyingSnapshot struct {
	// Kind must be UnderlyingSnapshotKind, UnderlyingEncryptedKind or UnderlyingControlPlaneKind.
	Kind string `json:"kind"`
	// APIVersion must be UnderlyingSnapshotAPIVersion.
	APIVersion string `json:"apiVersion"`
	// Destination is the rendered destination of the strategy.
	Destination UnderlyingDestination `json:"destination"`
	// Parameters are the parameters of the BackupClass entry.
	Parameters map[string]string `json:"parameters,omitempty"`
}

// UnderlyingDestination is a rendered destination. Only S3 is supported.
// +kubebuilder:object:generate=false
type UnderlyingDestination struct {
	S3 *UnderlyingS3 `json:"s3,omitempty"`
}

// UnderlyingS3 is a rendered S3 destination. Key is the prefix under which the snapshot was stored.
// +kubebuilder:object:generate=false
type UnderlyingS3 struct {
	Bucket               string                      `json:"bucket"`
	Endpoint             string                      `json:"endpoint"`
	Key                  string                      `json:"key,omitempty"`
	Region               string                      `json:"region,omitempty"`
	ForcePathStyle       bool                        `json:"forcePathStyle,omitempty"`
	CredentialsSecretRef corev1.LocalObjectReference `json:"credentialsSecretRef"`
	// Only Cozystack's built-in driver reads these two. The controller takes them from the strategy.
	CASecretRef           *corev1.SecretKeySelector `json:"caSecretRef,omitempty"`
	InsecureSkipTLSVerify bool                      `json:"insecureSkipTLSVerify,omitempty"`
}
