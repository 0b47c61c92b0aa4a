package backupstrategy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Kind and version of the manifests that this release writes. Readers reject other values and ignore unknown fields.
const (
	ManifestKind       = "EtcdBackupManifest"
	ManifestAPIVersion = "cozy-etcd.io/v1"
	// ControlPlaneManifestKind is the kind for a snapshot of one control plane.
	ControlPlaneManifestKind = "EtcdControlPlaneManifest"
)

// Manifest is stored next to a Backup's snapshot and describes it, for when the Kubernetes cluster is lost. It contains
// no secrets.
type Manifest struct {
	Kind       string `json:"kind"`
	APIVersion string `json:"apiVersion"`

	// Namespace and Name of the Backup.
	Namespace   string                           `json:"namespace"`
	Name        string                           `json:"name"`
	Application corev1.TypedLocalObjectReference `json:"application"`
	Plan        string                           `json:"plan,omitempty"`
	Strategy    string                           `json:"strategy"`
	TakenAt     metav1.Time                      `json:"takenAt"`
	StoredAt    metav1.Time                      `json:"storedAt"`
	// Lineage is the ID of the snapshot's lineage. A stored manifest may have none.
	Lineage string `json:"lineage,omitempty"`
	// SafetyFor names the RestoreJob that took the snapshot before it changed the etcd.
	SafetyFor string `json:"safetyFor,omitempty"`
	// OnlyPrefix is the prefix of the keys in a snapshot of one control plane.
	OnlyPrefix string `json:"onlyPrefix,omitempty"`

	Object ManifestObject `json:"object"`
	Etcd   ManifestEtcd   `json:"etcd"`
	// ClusterSpec is the EtcdCluster's, without spec.bootstrap.
	ClusterSpec json.RawMessage `json:"clusterSpec,omitempty"`
	// ControlPlanes lists the control planes whose data was in etcd.
	ControlPlanes ControlPlanes `json:"controlPlanes,omitzero"`
}

// ManifestObject describes the snapshot. File is relative to the manifest's directory, so the bucket can be moved.
type ManifestObject struct {
	File      string `json:"file"`
	SizeBytes int64  `json:"sizeBytes"`
	Checksum  string `json:"checksum,omitempty"` // sha256:<hex> over all bytes
	// NamespaceUID is the UID in the snapshot's folder, in a private store. It lets a mirror's copy find that folder.
	NamespaceUID string `json:"namespaceUID,omitempty"`
}

// ManifestEtcd describes the cluster at the time the snapshot was requested.
type ManifestEtcd struct {
	Version    string `json:"version,omitempty"`
	ClusterID  string `json:"clusterID,omitempty"`
	ClusterUID string `json:"clusterUID,omitempty"`
	Revision   string `json:"revision,omitempty"`
}

// ManifestControlPlane describes a Kamaji TenantControlPlane. A recreated control plane finds the old data only if it
// has the same schema. By default, newer Kamaji releases derive the schema from the object's UID.
type ManifestControlPlane struct {
	Namespace         string `json:"namespace"`
	Name              string `json:"name"`
	DataStore         string `json:"dataStore"`
	DataStoreSchema   Schema `json:"dataStoreSchema"`
	DataStoreUsername string `json:"dataStoreUsername,omitempty"`
	// UID and KubernetesVersion may be empty in a stored manifest.
	UID               string `json:"uid,omitempty"`
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// Overrides has the DataStore of each resource in spec.dataStoreOverrides. An older Backup does not record them.
	Overrides map[string]string `json:"overrides,omitempty"`
	// HalfRestored means that a restore had written only some of the control plane's keys. The control plane must not
	// be started on this data.
	HalfRestored bool `json:"halfRestored,omitempty"`
	// Deleting means that the control plane's deletion had begun by the time the snapshot was stored, so the snapshot
	// may lack its data.
	Deleting bool `json:"deleting,omitempty"`
	// NotWhole means that the prefix had no whole control plane when the snapshot was requested. An older Backup does not
	// record that. Starting adds that the control plane was not ready then, so it may become whole by starting.
	NotWhole bool `json:"notWhole,omitempty"`
	Starting bool `json:"starting,omitempty"`
}

// NewManifest describes a Backup whose snapshot has this key. The manifest lists the control planes that the Backup
// records. The argument controlPlanes is the fallback for a Backup that records none.
func NewManifest(b *backupsv1alpha1.Backup, key string, controlPlanes ControlPlanes) Manifest {
	facts := FactsOf(b.Spec.DriverMetadata)
	if own := ControlPlanesIn(b); own.Recorded() {
		controlPlanes = own
	}

	m := Manifest{
		Kind:        manifestKind(facts.OnlyPrefix),
		APIVersion:  ManifestAPIVersion,
		Namespace:   b.Namespace,
		Name:        b.Name,
		Application: b.Spec.ApplicationRef,
		Strategy:    b.Spec.StrategyRef.Name,
		TakenAt:     b.Spec.TakenAt,
		StoredAt:    b.Spec.TakenAt,
		Object:      ManifestObject{File: path.Base(key), NamespaceUID: S3Object{Key: key}.Folder().NamespaceUID()},
		Etcd: ManifestEtcd{
			Version:    facts.Version,
			ClusterID:  facts.ClusterID,
			ClusterUID: facts.ClusterUID,
			Revision:   facts.Revision,
		},
		ControlPlanes: controlPlanes,
		Lineage:       RecordedLineage(b),
		SafetyFor:     SafetyFor(b),
		OnlyPrefix:    facts.OnlyPrefix,
	}
	if b.Spec.PlanRef != nil {
		m.Plan = b.Spec.PlanRef.Name
	}
	if a := b.Status.Artifact; a != nil {
		m.Object.SizeBytes = a.SizeBytes
		m.Object.Checksum = a.Checksum
	}

	ready := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready != nil && ready.Reason == backupsv1alpha1.ReasonSnapshotStored {
		m.StoredAt = ready.LastTransitionTime
	}
	if json.Valid([]byte(facts.ClusterSpec)) {
		m.ClusterSpec = json.RawMessage(facts.ClusterSpec)
	}
	return m
}

// Encode returns the manifest in its stored form.
func (m Manifest) Encode() ([]byte, error) {
	raw, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("write the manifest of Backup %q: %w", m.Name, err)
	}
	return append(raw, '\n'), nil
}

// ParseManifest decodes a stored manifest.
func ParseManifest(raw []byte) (Manifest, error) {
	var m Manifest
	if err := json.Unmarshal(raw, &m); err != nil {
		return Manifest{}, fmt.Errorf("not a valid manifest: %w", err)
	}
	if kind := manifestKind(m.OnlyPrefix); m.Kind != kind || m.APIVersion != ManifestAPIVersion {
		return Manifest{}, fmt.Errorf("unsupported kind %q of %q: this release reads only %q of %q; use a newer one",
			m.Kind, m.APIVersion, kind, ManifestAPIVersion)
	}
	return m, nil
}

// Facts returns the manifest's description of the cluster in the form that a Backup uses.
func (m Manifest) Facts() Facts {
	var spec bytes.Buffer
	_ = json.Compact(&spec, m.ClusterSpec) // parsed JSON is valid
	facts := Facts{
		Version:     m.Etcd.Version,
		ClusterID:   m.Etcd.ClusterID,
		ClusterUID:  m.Etcd.ClusterUID,
		Revision:    m.Etcd.Revision,
		ClusterSpec: spec.String(),
		Lineage:     m.Lineage,
		SafetyFor:   m.SafetyFor,
		OnlyPrefix:  m.OnlyPrefix,
	}
	// In a manifest without a lineage, the list of control planes dates from the verification and not from the
	// snapshot, so it is not used.
	if m.Lineage != "" {
		facts.ControlPlanes = m.ControlPlanes.Encode()
	}
	return facts
}

// Suffixes that are appended to a snapshot's key to name its companion objects.
const (
	// ManifestSuffix names the manifest, which describes the snapshot.
	ManifestSuffix = ".json"
	// SecretsSuffix names the encrypted Secrets of the snapshot's control planes.
	SecretsSuffix = ".secrets"
)

// Beside returns the keys of a snapshot's companion objects, in the order in which they are deleted after the snapshot.
// The manifest is last, because it identifies what an interrupted deletion left behind.
func Beside(key string) []string { return []string{key + SecretsSuffix, key + ManifestSuffix} }
