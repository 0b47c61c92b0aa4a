package v1alpha2

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// EtcdCluster is an etcd cluster that the operator manages.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.replicas,statuspath=.status.readyMembers,selectorpath=.status.selector
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.spec.version`
// +kubebuilder:printcolumn:name="Replicas",type=integer,JSONPath=`.spec.replicas`
// +kubebuilder:printcolumn:name="Ready",type=integer,JSONPath=`.status.readyMembers`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type EtcdCluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   EtcdClusterSpec   `json:"spec,omitempty"`
	Status EtcdClusterStatus `json:"status,omitempty"`
}

// EtcdClusterList is a list of EtcdCluster.
// +kubebuilder:object:root=true
type EtcdClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []EtcdCluster `json:"items"`
}

// EtcdClusterSpec is the desired state of a cluster. The operator applies only replicas to running members.
// +kubebuilder:validation:XValidation:rule="has(self.tls) == has(oldSelf.tls)",message="spec.tls cannot be added to or removed from an existing cluster"
// +kubebuilder:validation:XValidation:rule="!(has(self.tls) && has(oldSelf.tls)) || self.tls == oldSelf.tls",message="spec.tls cannot be changed: recreate the cluster"
// +kubebuilder:validation:XValidation:rule="has(self.auth) == has(oldSelf.auth)",message="spec.auth cannot be added to or removed from an existing cluster"
// +kubebuilder:validation:XValidation:rule="!(has(self.auth) && has(oldSelf.auth)) || self.auth == oldSelf.auth",message="spec.auth cannot be changed: recreate the cluster"
// +kubebuilder:validation:XValidation:rule="has(self.bootstrap) == has(oldSelf.bootstrap)",message="spec.bootstrap cannot be added to or removed from an existing cluster"
// +kubebuilder:validation:XValidation:rule="!(has(self.bootstrap) && has(oldSelf.bootstrap)) || self.bootstrap == oldSelf.bootstrap",message="spec.bootstrap cannot be changed: it is read at the first start only"
// +kubebuilder:validation:XValidation:rule="has(self.storage.storageClassName) == has(oldSelf.storage.storageClassName)",message="spec.storage.storageClassName cannot be added to or removed from an existing cluster"
// +kubebuilder:validation:XValidation:rule="!(has(self.storage.storageClassName) && has(oldSelf.storage.storageClassName)) || self.storage.storageClassName == oldSelf.storage.storageClassName",message="spec.storage.storageClassName cannot be changed: recreate the cluster"
// +kubebuilder:validation:XValidation:rule="!(has(self.storage) && has(self.storage.medium) && self.storage.medium == 'Memory' && has(self.replicas) && self.replicas == 0)",message="a cluster with spec.storage.medium Memory cannot be scaled to spec.replicas 0"
// +kubebuilder:validation:XValidation:rule="!(has(self.storage) && has(self.storage.medium) && self.storage.medium == 'Memory') || quantity(string(self.storage.size)).isGreaterThan(quantity('0'))",message="spec.storage.size must be above 0 with spec.storage.medium Memory"
// +kubebuilder:validation:XValidation:rule="!(has(self.storage) && has(self.storage.medium) && self.storage.medium == 'Memory' && has(self.bootstrap) && has(self.bootstrap.restore))",message="spec.bootstrap.restore needs persistent storage, not spec.storage.medium Memory"
// +kubebuilder:validation:XValidation:rule="!(has(self.auth) && self.auth.enabled) || (has(self.tls) && has(self.tls.client))",message="spec.auth.enabled needs spec.tls.client, so that passwords are not sent in plain text"
// +kubebuilder:validation:XValidation:rule="!(has(self.auth) && self.auth.enabled) || has(self.auth.rootCredentialsSecretRef)",message="spec.auth.enabled needs spec.auth.rootCredentialsSecretRef"
type EtcdClusterSpec struct {
	// Version is the etcd version in the form MAJOR.MINOR.PATCH, such as 3.6.11.
	// +kubebuilder:validation:Pattern=`^\d+\.\d+\.\d+$`
	Version string `json:"version"`
	// Replicas is the number of members. Defaults to 3. Set it to 0 to stop the cluster and keep its data.
	// +optional
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=0
	Replicas *int32 `json:"replicas,omitempty"`
	// Storage configures the volume of each member.
	// +optional
	// +kubebuilder:default={size: "1Gi", medium: ""}
	Storage StorageSpec `json:"storage,omitzero"`
	// Resources are the compute resources of each member's etcd container.
	// +optional
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
	// Options configure the etcd server.
	// +optional
	Options *EtcdOptions `json:"options,omitempty"`
	// TLS configures TLS for client and peer connections. Changing it requires recreating the cluster.
	// +optional
	TLS *TLSSpec `json:"tls,omitempty"`
	// Auth configures etcd authentication. It is immutable.
	// +optional
	Auth *AuthSpec `json:"auth,omitempty"`
	// Bootstrap defines the initial data of the cluster. It is immutable.
	// +optional
	Bootstrap *BootstrapSpec `json:"bootstrap,omitempty"`
	// Placement determines where the member Pods may run.
	Placement `json:",inline"`
	// AdditionalMetadata holds labels and annotations for the objects that the operator creates.
	// +optional
	AdditionalMetadata *AdditionalMetadata `json:"additionalMetadata,omitempty"`
	// ProgressDeadlineSeconds is how long a change, including the first start, may take. If the first member is not discovered in time, the
	// operator gives up permanently. Defaults to 600.
	// +optional
	// +kubebuilder:default=600
	// +kubebuilder:validation:Minimum=1
	ProgressDeadlineSeconds *int32 `json:"progressDeadlineSeconds,omitempty"`
}

// TLSSpec configures the certificates for client and peer connections.
type TLSSpec struct {
	// Client configures TLS between clients, including the operator, and members.
	// +optional
	Client *ClientTLS `json:"client,omitempty"`
	// Peer configures TLS between members.
	// +optional
	Peer *PeerTLS `json:"peer,omitempty"`
}

// ClientTLS takes the server certificate from a Secret or from cert-manager.
// +kubebuilder:validation:XValidation:rule="has(self.serverSecretRef) != has(self.certManager)",message="tls.client takes either serverSecretRef or certManager"
// +kubebuilder:validation:XValidation:rule="!(has(self.certManager) && has(self.operatorClientSecretRef))",message="tls.client.operatorClientSecretRef cannot be combined with certManager"
type ClientTLS struct {
	// ServerSecretRef refers to the Secret with the members' server certificate. Its ca.crt is also used to verify clients.
	// +optional
	ServerSecretRef *corev1.LocalObjectReference `json:"serverSecretRef,omitempty"`
	// OperatorClientSecretRef refers to the Secret with the operator's client certificate. If it is set, members require a certificate from
	// every client.
	// +optional
	OperatorClientSecretRef *corev1.LocalObjectReference `json:"operatorClientSecretRef,omitempty"`
	// CertManager makes the operator request the certificates from cert-manager.
	// +optional
	CertManager *ClientCertManager `json:"certManager,omitempty"`
}

// ClientCertManager names the issuers of the server and client certificates.
type ClientCertManager struct {
	// ServerIssuerRef refers to the issuer of the members' server certificates.
	ServerIssuerRef IssuerRef `json:"serverIssuerRef"`
	// OperatorClientIssuerRef refers to the issuer of the operator's client certificate.
	// +optional
	OperatorClientIssuerRef *IssuerRef `json:"operatorClientIssuerRef,omitempty"`
}

// PeerTLS takes the peer certificate from a Secret or from cert-manager.
// +kubebuilder:validation:XValidation:rule="has(self.secretRef) != has(self.certManager)",message="tls.peer takes either secretRef or certManager"
type PeerTLS struct {
	// SecretRef refers to the Secret with the members' peer certificate.
	// +optional
	SecretRef *corev1.LocalObjectReference `json:"secretRef,omitempty"`
	// CertManager makes the operator request the certificate from cert-manager.
	// +optional
	CertManager *PeerCertManager `json:"certManager,omitempty"`
}

// PeerCertManager names the issuer of the peer certificates.
type PeerCertManager struct {
	// IssuerRef refers to the issuer of the members' peer certificates.
	IssuerRef IssuerRef `json:"issuerRef"`
}

// IssuerRef names a cert-manager issuer.
type IssuerRef struct {
	// Name is the name of the issuer.
	// +kubebuilder:validation:MinLength=1
	Name string `json:"name"`
	// Kind is Issuer or ClusterIssuer. Defaults to Issuer.
	// +optional
	// +kubebuilder:default=Issuer
	// +kubebuilder:validation:Enum=Issuer;ClusterIssuer
	Kind string `json:"kind,omitempty"`
}

// AuthSpec configures etcd authentication.
type AuthSpec struct {
	// Enabled turns authentication on. It requires tls.client and rootCredentialsSecretRef. Defaults to false.
	// +optional
	Enabled bool `json:"enabled,omitempty"`
	// RootCredentialsSecretRef refers to the Secret with the user name and password of the root user.
	// +optional
	RootCredentialsSecretRef *corev1.LocalObjectReference `json:"rootCredentialsSecretRef,omitempty"`
}

// BootstrapSpec defines the initial data. It is read only at the first start.
type BootstrapSpec struct {
	// Restore starts the cluster from a snapshot instead of an empty database.
	// +optional
	Restore *RestoreSpec `json:"restore,omitempty"`
}

// EtcdClusterStatus is what the operator reports. It has no observedGeneration; each condition has its own.
type EtcdClusterStatus struct {
	// ReadyMembers is the number of ready members. It is not updated while a member is being added.
	// +optional
	ReadyMembers int32 `json:"readyMembers,omitempty"`
	// BrokenMembers is the number of members that the operator considers broken.
	// +optional
	BrokenMembers int32 `json:"brokenMembers,omitempty"`
	// ClusterID is the etcd cluster ID in hex. It is set once the first member is discovered.
	// +optional
	ClusterID string `json:"clusterID,omitempty"`
	// ClusterToken is the initial cluster token, which prevents members from joining another cluster.
	// +optional
	ClusterToken string `json:"clusterToken,omitempty"`
	// Observed is the part of the spec that the operator is currently applying.
	// +optional
	Observed *ObservedSpec `json:"observed,omitempty"`
	// ProgressDeadline is the time at which the operator gives up on the current change.
	// +optional
	ProgressDeadline *metav1.Time `json:"progressDeadline,omitempty"`
	// Selector is the label selector of the member Pods, for the scale subresource.
	// +optional
	Selector string `json:"selector,omitempty"`
	// AuthEnabled is true once authentication has been turned on.
	// +optional
	AuthEnabled bool `json:"authEnabled,omitempty"`
	// Conditions report the state of the cluster, such as Available, Progressing and Degraded.
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// ObservedSpec is the part of the spec that the operator is currently applying.
type ObservedSpec struct {
	// Version is the etcd version.
	Version string `json:"version"`
	// Replicas is the desired number of members.
	Replicas int32 `json:"replicas"`
	// Storage is the volume configuration of new members.
	Storage StorageSpec `json:"storage"`
	// Resources are the compute resources of new members.
	// +optional
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
	// Options are the etcd options of new members.
	// +optional
	Options *EtcdOptions `json:"options,omitempty"`
	// Placement determines where new members may run.
	Placement `json:",inline"`
	// AdditionalMetadata holds the extra labels and annotations of new members.
	// +optional
	AdditionalMetadata *AdditionalMetadata `json:"additionalMetadata,omitempty"`
}
