package v1alpha2

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// StorageMedium is the type of storage for a member's data.
// +kubebuilder:validation:Enum="";Memory
type StorageMedium string

// Storage media.
const (
	StorageMediumDisk   StorageMedium = ""
	StorageMediumMemory StorageMedium = "Memory"
)

// StorageSpec is a member's volume.
type StorageSpec struct {
	// Size is the size of the volume. Defaults to 1Gi. It cannot be reduced.
	// +optional
	// +kubebuilder:default="1Gi"
	// +kubebuilder:validation:XValidation:rule="quantity(string(self)).compareTo(quantity(string(oldSelf))) >= 0",message="storage.size cannot shrink"
	Size resource.Quantity `json:"size,omitzero"`
	// Medium is empty for a persistent volume, which is the default, or Memory. It is immutable.
	// +optional
	// +kubebuilder:default=""
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="storage.medium cannot be changed: recreate the cluster"
	Medium StorageMedium `json:"medium,omitempty"`
	// StorageClassName is the StorageClass of the volume. Defaults to the default StorageClass. Changing it requires recreating the cluster.
	// +optional
	StorageClassName *string `json:"storageClassName,omitempty"`
}

// EtcdOptions configure the etcd server.
type EtcdOptions struct {
	// QuotaBackendBytes is the maximum size of the database in bytes (--quota-backend-bytes).
	// +optional
	// +kubebuilder:validation:Minimum=0
	QuotaBackendBytes *int64 `json:"quotaBackendBytes,omitempty"`
	// AutoCompactionMode is periodic or revision. It defines how autoCompactionRetention is interpreted.
	// +optional
	// +kubebuilder:validation:Enum=periodic;revision
	AutoCompactionMode string `json:"autoCompactionMode,omitempty"`
	// AutoCompactionRetention is how much history to keep: a duration such as 5m, or a number of revisions.
	// +optional
	// +kubebuilder:validation:Pattern=`^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$|^[0-9]+$`
	AutoCompactionRetention string `json:"autoCompactionRetention,omitempty"`
	// SnapshotCount is the number of raft entries between two raft snapshots.
	// +optional
	// +kubebuilder:validation:Minimum=1
	SnapshotCount *int64 `json:"snapshotCount,omitempty"`
}

// AdditionalMetadata holds labels and annotations for the objects that the operator creates.
type AdditionalMetadata struct {
	// Labels are added to each object.
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
	// Annotations are added to each object.
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
}

// RestoreSpec identifies the snapshot to restore.
// +kubebuilder:validation:XValidation:rule="!has(self.source.s3) || (has(self.source.s3.key) && size(self.source.s3.key) > 0)",message="restore.source.s3.key must be the key of one object"
// +kubebuilder:validation:XValidation:rule="!has(self.source.pvc) || (has(self.source.pvc.subPath) && size(self.source.pvc.subPath) > 0)",message="restore.source.pvc.subPath must be the path of one file"
type RestoreSpec struct {
	// Source is the location of the snapshot.
	Source SnapshotLocation `json:"source"`
}

// SnapshotLocation is a location in an S3 bucket or on a volume: a prefix when taking a snapshot, and the exact path when restoring.
// +kubebuilder:validation:XValidation:rule="has(self.s3) != has(self.pvc)",message="either s3 or pvc must be set, and not both"
type SnapshotLocation struct {
	// S3 is a location in an S3 bucket.
	// +optional
	S3 *S3Location `json:"s3,omitempty"`
	// PVC is a location on a PersistentVolumeClaim.
	// +optional
	PVC *PVCLocation `json:"pvc,omitempty"`
}

// S3Location is a location in an S3 bucket.
// +kubebuilder:validation:XValidation:rule="!has(self.caSecretRef) || (has(self.caSecretRef.name) && size(self.caSecretRef.name) != 0 && size(self.caSecretRef.key) != 0)",message="caSecretRef.name and caSecretRef.key must not be empty"
// +kubebuilder:validation:XValidation:rule="!(has(self.caSecretRef) && has(self.caSecretRef.optional) && self.caSecretRef.optional)",message="caSecretRef.optional must not be true"
// +kubebuilder:validation:XValidation:rule="!has(self.caSecretRef) || !has(self.insecureSkipTLSVerify) || !self.insecureSkipTLSVerify",message="set either caSecretRef or insecureSkipTLSVerify, and not both"
type S3Location struct {
	// Endpoint is the URL of the object store.
	// +kubebuilder:validation:MinLength=1
	Endpoint string `json:"endpoint"`
	// Bucket is the name of the bucket.
	// +kubebuilder:validation:MinLength=1
	Bucket string `json:"bucket"`
	// Key is the key of the object to restore, or the key prefix of a new snapshot.
	// +optional
	Key string `json:"key,omitempty"`
	// Region is the region of the bucket.
	// +optional
	Region string `json:"region,omitempty"`
	// ForcePathStyle puts the bucket name in the URL path instead of the host name. Defaults to false.
	// +optional
	ForcePathStyle bool `json:"forcePathStyle,omitempty"`
	// CredentialsSecretRef names the Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
	CredentialsSecretRef corev1.LocalObjectReference `json:"credentialsSecretRef"`
	// CASecretRef selects PEM certificates in a Secret of the cluster's namespace, which are trusted in addition to the
	// system roots. It requires etcd-operator v0.6.0.
	// +optional
	CASecretRef *corev1.SecretKeySelector `json:"caSecretRef,omitempty"`
	// InsecureSkipTLSVerify accepts any certificate of the object store. It requires etcd-operator v0.6.0.
	// +optional
	InsecureSkipTLSVerify bool `json:"insecureSkipTLSVerify,omitempty"`
}

// PVCLocation is a location on a PersistentVolumeClaim.
type PVCLocation struct {
	// ClaimName is the name of the PersistentVolumeClaim.
	// +kubebuilder:validation:MinLength=1
	ClaimName string `json:"claimName"`
	// SubPath is the file to restore, or the directory of a new snapshot.
	// +optional
	SubPath string `json:"subPath,omitempty"`
}
