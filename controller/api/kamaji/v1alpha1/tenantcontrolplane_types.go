package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TenantControlPlane is a tenant's Kubernetes control plane. Only what concerns its DataStore is typed.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=tcp,categories=kamaji
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.spec.kubernetes.version`
// +kubebuilder:printcolumn:name="Datastore",type=string,JSONPath=`.status.storage.dataStoreName`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type TenantControlPlane struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   TenantControlPlaneSpec   `json:"spec,omitempty"`
	Status TenantControlPlaneStatus `json:"status,omitempty"`
}

// TenantControlPlaneList is a list of TenantControlPlane.
// +kubebuilder:object:root=true
type TenantControlPlaneList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []TenantControlPlane `json:"items"`
}

// TenantControlPlaneSpec is the desired control plane. Fields that are not mirrored are preserved.
// +kubebuilder:pruning:PreserveUnknownFields
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.dataStore) || has(self.dataStore)",message="dataStore cannot be removed"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.dataStoreSchema) || has(self.dataStoreSchema)",message="dataStoreSchema cannot be removed"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.dataStoreUsername) || has(self.dataStoreUsername)",message="dataStoreUsername cannot be removed"
// +kubebuilder:validation:XValidation:rule="has(self.networkProfile)",message="networkProfile must be set: Kamaji's validation rules read it"
type TenantControlPlaneSpec struct {
	// ControlPlane configures the Deployment and Service of the API server.
	ControlPlane ControlPlane `json:"controlPlane"`
	// Kubernetes holds the version and the kubelet configuration.
	Kubernetes KubernetesSpec `json:"kubernetes"`
	// NetworkProfile is where the API server listens. Kamaji's schema declares it optional, but rejects a spec without it.
	// +optional
	NetworkProfile *NetworkProfile `json:"networkProfile,omitempty"`
	// DataStore names the DataStore.
	// +optional
	DataStore string `json:"dataStore,omitempty"`
	// DataStoreOverrides put single resources into other DataStores.
	// +optional
	DataStoreOverrides []DataStoreOverride `json:"dataStoreOverrides,omitempty"`
	// DataStoreSchema is the prefix in an etcd.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="dataStoreSchema cannot be changed"
	DataStoreSchema string `json:"dataStoreSchema,omitempty"`
	// DataStoreUsername is the user in an etcd.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="dataStoreUsername cannot be changed"
	DataStoreUsername string `json:"dataStoreUsername,omitempty"`
}

// ControlPlane configures the Deployment and Service of the API server.
// +kubebuilder:pruning:PreserveUnknownFields
type ControlPlane struct {
	// Deployment of the API server.
	// +optional
	Deployment Deployment `json:"deployment,omitzero"`
	// Service of the API server.
	Service ControlPlaneService `json:"service"`
}

// Deployment of the API server.
// +kubebuilder:pruning:PreserveUnknownFields
type Deployment struct {
	// Replicas of the API server.
	// +optional
	// +kubebuilder:default=2
	Replicas *int32 `json:"replicas,omitempty"`
}

// ControlPlaneService exposes the API server.
// +kubebuilder:pruning:PreserveUnknownFields
type ControlPlaneService struct {
	// ServiceType of the Service.
	// +kubebuilder:validation:Enum=ClusterIP;NodePort;LoadBalancer
	ServiceType string `json:"serviceType"`
}

// NetworkProfile is where the API server listens.
// +kubebuilder:pruning:PreserveUnknownFields
type NetworkProfile struct {
	// Address of the API server, as tenants see it.
	// +optional
	Address string `json:"address,omitempty"`
	// Port of the API server.
	// +optional
	// +kubebuilder:default=6443
	Port int32 `json:"port,omitempty"`
}

// KubernetesSpec holds the version and the kubelet configuration.
// +kubebuilder:pruning:PreserveUnknownFields
type KubernetesSpec struct {
	// Version of Kubernetes.
	Version string `json:"version"`
	// Kubelet is the nodes' configuration.
	Kubelet KubeletSpec `json:"kubelet"`
}

// KubeletSpec is the nodes' configuration.
// +kubebuilder:pruning:PreserveUnknownFields
type KubeletSpec struct {
	// CGroupFS is the cgroup driver.
	// +optional
	// +kubebuilder:validation:Enum=systemd;cgroupfs
	CGroupFS string `json:"cgroupfs,omitempty"`
}

// DataStoreOverride puts one resource into another DataStore.
type DataStoreOverride struct {
	// Resource such as /events.
	// +optional
	Resource string `json:"resource,omitempty"`
	// DataStore for it.
	// +optional
	DataStore string `json:"dataStore,omitempty"`
}

// TenantControlPlaneStatus is what Kamaji reports.
// +kubebuilder:pruning:PreserveUnknownFields
type TenantControlPlaneStatus struct {
	// ObservedGeneration is the last reconciled generation.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Storage describes the DataStore that is currently in use.
	// +optional
	Storage StorageStatus `json:"storage,omitzero"`
	// Certificates refer to the CA and service-account keys.
	// +optional
	Certificates CertificatesStatus `json:"certificates,omitzero"`
	// Kubernetes describes the running control plane.
	// +optional
	Kubernetes KubernetesStatus `json:"kubernetesResources,omitzero"`
}

// KubernetesStatus describes the running control plane.
// +kubebuilder:pruning:PreserveUnknownFields
type KubernetesStatus struct {
	// Version is the running version and its state.
	// +optional
	Version KubernetesVersion `json:"version,omitzero"`
}

// VersionMigrating is the state of a control plane whose keys Kamaji is copying to another DataStore.
const VersionMigrating = "Migrating"

// KubernetesVersion is the running version and its state.
type KubernetesVersion struct {
	// Version of Kubernetes that runs. It differs from the spec until an upgrade has finished.
	// +optional
	Version string `json:"version,omitempty"`
	// Status such as Ready, Upgrading or Migrating.
	// +optional
	Status string `json:"status,omitempty"`
}

// CertificatesStatus refers to the CA and service-account keys.
// +kubebuilder:pruning:PreserveUnknownFields
type CertificatesStatus struct {
	// CA signs the certificates of servers, nodes and users.
	// +optional
	CA KeyPairStatus `json:"ca,omitzero"`
	// SA signs the tokens of service accounts.
	// +optional
	SA KeyPairStatus `json:"sa,omitzero"`
}

// KeyPairStatus is a pair of keys.
// +kubebuilder:pruning:PreserveUnknownFields
type KeyPairStatus struct {
	// SecretName of the pair.
	// +optional
	SecretName string `json:"secretName,omitempty"`
	// LastUpdate is when Kamaji last wrote the Secret.
	// +optional
	LastUpdate *metav1.Time `json:"lastUpdate,omitempty"`
}

// StorageStatus describes the DataStore that is currently in use.
type StorageStatus struct {
	// Driver of the DataStore.
	// +optional
	Driver string `json:"driver,omitempty"`
	// DataStoreName of the DataStore.
	// +optional
	DataStoreName string `json:"dataStoreName,omitempty"`
	// Config is the connection that the API server uses.
	// +optional
	Config StorageConfigStatus `json:"config,omitzero"`
	// Setup describes the schema and user that Kamaji created.
	// +optional
	Setup StorageSetupStatus `json:"setup,omitzero"`
	// Certificate is what the API server presents.
	// +optional
	Certificate StorageCertificateStatus `json:"certificate,omitzero"`
}

// StorageConfigStatus is the connection that the API server uses.
type StorageConfigStatus struct {
	// SecretName of the connection.
	// +optional
	SecretName string `json:"secretName,omitempty"`
	// Checksum of the Secret.
	// +optional
	Checksum string `json:"checksum,omitempty"`
}

// StorageSetupStatus describes the schema and user that Kamaji created.
type StorageSetupStatus struct {
	// Schema is the prefix in an etcd.
	// +optional
	Schema string `json:"schema,omitempty"`
	// User in the database.
	// +optional
	User string `json:"user,omitempty"`
	// Checksum of the setup.
	// +optional
	Checksum string `json:"checksum,omitempty"`
	// LastUpdate of the setup.
	// +optional
	LastUpdate *metav1.Time `json:"lastUpdate,omitempty"`
}

// StorageCertificateStatus is what the API server presents.
type StorageCertificateStatus struct {
	// SecretName of the certificate.
	// +optional
	SecretName string `json:"secretName,omitempty"`
	// Checksum of the Secret.
	// +optional
	Checksum string `json:"checksum,omitempty"`
	// LastUpdate of the certificate.
	// +optional
	LastUpdate *metav1.Time `json:"lastUpdate,omitempty"`
}
