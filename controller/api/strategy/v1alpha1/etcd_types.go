package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// EtcdKind is the kind of the strategy in the strategyRef of a BackupClass.
const EtcdKind = "Etcd"

// ConditionPrivate is set while a strategy uses a private store. Its lastTransitionTime is the time of the switch.
const ConditionPrivate = "Private"

// Etcd is the backup strategy that stores etcd snapshots in S3 and restores them.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,path=etcds,shortName=etcdstrategy
// +kubebuilder:printcolumn:name="Bucket",type=string,JSONPath=`.spec.template.destination.s3.bucket`
// +kubebuilder:printcolumn:name="Endpoint",type=string,JSONPath=`.spec.template.destination.s3.endpoint`
// +kubebuilder:printcolumn:name="Prefix",type=string,JSONPath=`.spec.template.destination.s3.key`,priority=1
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Keys sealed",type=string,JSONPath=`.status.conditions[?(@.type=="KeysSealed")].status`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Etcd struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec defines where snapshots are stored.
	Spec EtcdSpec `json:"spec,omitempty"`
	// Status reports whether the strategy is valid.
	Status EtcdStatus `json:"status,omitempty"`
}

// EtcdList is a list of Etcd.
// +kubebuilder:object:root=true
type EtcdList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Etcd `json:"items"`
}

// EtcdSpec defines where snapshots are stored.
type EtcdSpec struct {
	// Template is rendered for each job. Every string in it is a Go template with the variables .Application (the
	// application object) and .Parameters (the parameters of the BackupClass entry). A missing key is an error.
	Template EtcdTemplate `json:"template"`
}

// EtcdTemplate holds the Go templates of a strategy.
type EtcdTemplate struct {
	// Destination is where snapshots are stored.
	Destination EtcdDestination `json:"destination"`
}

// EtcdDestination is an object store. Only S3 is supported.
// +kubebuilder:validation:XValidation:rule="has(self.s3)",message="destination.s3 must be set: the Etcd strategy supports only S3"
type EtcdDestination struct {
	// S3 is a location in an S3-compatible object store.
	S3 *EtcdS3 `json:"s3"`
}

// EtcdS3 is a location in an S3 bucket.
// +kubebuilder:validation:XValidation:rule="!has(self.caSecretRef) || (has(self.caSecretRef.name) && size(self.caSecretRef.name) != 0 && size(self.caSecretRef.key) != 0)",message="caSecretRef.name and caSecretRef.key must not be empty"
// +kubebuilder:validation:XValidation:rule="!(has(self.caSecretRef) && has(self.caSecretRef.optional) && self.caSecretRef.optional)",message="caSecretRef.optional must not be true"
type EtcdS3 struct {
	// Endpoint is the http or https URL of the object store, such as https://s3.example.com.
	// +kubebuilder:validation:MinLength=1
	Endpoint string `json:"endpoint"`
	// Bucket is the name of the bucket.
	// +kubebuilder:validation:MinLength=1
	Bucket string `json:"bucket"`
	// Key is the prefix of the object keys, such as "{{ .Application.metadata.namespace }}/{{
	// .Application.metadata.name }}/". The name of each snapshot is appended to it, after a slash if the prefix does
	// not end with one.
	// +optional
	Key string `json:"key,omitempty"`
	// Region is the region of the bucket, if the object store requires one.
	// +optional
	Region string `json:"region,omitempty"`
	// ForcePathStyle puts the bucket name in the URL path instead of the host name. Defaults to false.
	// +optional
	ForcePathStyle bool `json:"forcePathStyle,omitempty"`
	// CredentialsSecretRef refers to a Secret in the application's namespace with the keys AWS_ACCESS_KEY_ID and
	// AWS_SECRET_ACCESS_KEY.
	CredentialsSecretRef SecretRef `json:"credentialsSecretRef"`
	// CASecretRef selects PEM certificates in a Secret of the application's namespace, which are trusted in addition to
	// the system roots. Its name can be a template. It requires etcd-operator v0.6.0.
	// +optional
	CASecretRef *corev1.SecretKeySelector `json:"caSecretRef,omitempty"`
	// InsecureSkipTLSVerify accepts any certificate of the object store. Together with caSecretRef, it applies only in
	// namespaces that lack those certificates. It requires etcd-operator v0.6.0. Defaults to false.
	// +optional
	InsecureSkipTLSVerify bool `json:"insecureSkipTLSVerify,omitempty"`
}

// SecretRef refers to a Secret.
type SecretRef struct {
	// Name is the name of the Secret. It can be a template.
	// +kubebuilder:validation:MinLength=1
	Name string `json:"name"`
}

// EtcdStatus is the observed state of the strategy.
type EtcdStatus struct {
	// Conditions report the state of the strategy: Ready and KeysSealed.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}
