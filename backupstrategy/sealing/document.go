package sealing

import "encoding/json"

// Secrets is the recovery document. Together with the snapshot, it has what is needed to recreate an etcd and its
// control planes. A stored document may have only Items.
type Secrets struct {
	Kind       string `json:"kind"`
	APIVersion string `json:"apiVersion"`
	// Items are the Secrets that make up the identity of the control planes.
	Items         []Secret       `json:"items"`
	ControlPlanes []ControlPlane `json:"controlPlanes,omitempty"`
	// Release is the Helm release that installed the etcd, if it was found.
	Release *Release `json:"release,omitempty"`
	// HelmRelease is set if Flux managed that release.
	HelmRelease *Object `json:"helmRelease,omitempty"`
}

// Empty reports whether the document has nothing to store.
func (s Secrets) Empty() bool {
	hasControlPlanes := len(s.Items) > 0 || len(s.ControlPlanes) > 0
	hasRelease := s.Release != nil || s.HelmRelease != nil
	return !hasControlPlanes && !hasRelease
}

// Object is the part of a Kubernetes object that its author wrote.
type Object struct {
	Namespace   string            `json:"namespace"`
	Name        string            `json:"name"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Spec        json.RawMessage   `json:"spec"`
}

// ControlPlane is a TenantControlPlane. Its spec names the DataStore, the schema and the user, even if Kamaji chose
// them.
type ControlPlane struct {
	Object
	// Owner is the kind in the control plane's controller reference, such as KamajiControlPlane.
	Owner string `json:"owner,omitempty"`
	// HelmRelease is the release of the Cozystack application that the control plane belonged to.
	HelmRelease *Object `json:"helmRelease,omitempty"`
}

// Release is the deployed revision of a Helm release.
type Release struct {
	Name         string `json:"name"`
	Chart        string `json:"chart,omitempty"`
	ChartVersion string `json:"chartVersion,omitempty"`
	// Values are those that the installer supplied, including Flux's valuesFrom. They may contain secrets.
	Values json.RawMessage `json:"values,omitempty"`
}
