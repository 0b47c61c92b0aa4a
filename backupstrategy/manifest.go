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

// Kind and version of the manifests that this version writes. A reader refuses others, and passes over fields that it does not know.
const (
	ManifestKind       = "EtcdBackupManifest"
	ManifestAPIVersion = "cozy-etcd.io/v1"
)

// Manifest lies beside the object of a Backup and says what nobody else would know once the Kubernetes cluster is gone. It holds no secrets.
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
	// Lineage names the history of data that the snapshot belongs to. Manifests of earlier releases have none.
	Lineage string `json:"lineage,omitempty"`
	// SafetyFor names the RestoreJob that took the snapshot before it changed the etcd.
	SafetyFor string `json:"safetyFor,omitempty"`

	Object ManifestObject `json:"object"`
	Etcd   ManifestEtcd   `json:"etcd"`
	// ClusterSpec is the EtcdCluster's, without spec.bootstrap.
	ClusterSpec json.RawMessage `json:"clusterSpec,omitempty"`
	// ControlPlanes are those whose data were in the etcd.
	ControlPlanes []ManifestControlPlane `json:"controlPlanes,omitzero"`
}

// ManifestObject is the snapshot. File is its name in the manifest's own folder, so that a bucket may be moved.
type ManifestObject struct {
	File      string `json:"file"`
	SizeBytes int64  `json:"sizeBytes"`
	Checksum  string `json:"checksum,omitempty"` // sha256:<hex> over all bytes
}

// ManifestEtcd is what was known of the cluster when the snapshot was asked for.
type ManifestEtcd struct {
	Version    string `json:"version,omitempty"`
	ClusterID  string `json:"clusterID,omitempty"`
	ClusterUID string `json:"clusterUID,omitempty"`
	Revision   string `json:"revision,omitempty"`
}

// ManifestControlPlane is a TenantControlPlane of Kamaji. A new one finds the old data only with the same schema: newer releases name the place after the object's UID otherwise.
type ManifestControlPlane struct {
	Namespace         string `json:"namespace"`
	Name              string `json:"name"`
	DataStore         string `json:"dataStore"`
	DataStoreSchema   string `json:"dataStoreSchema"`
	DataStoreUsername string `json:"dataStoreUsername,omitempty"`
	// UID and KubernetesVersion are empty in manifests of earlier releases.
	UID               string `json:"uid,omitempty"`
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// HalfRestored means that a restore had written only some of its keys. It must not be started on this data.
	HalfRestored bool `json:"halfRestored,omitempty"`
}

// NewManifest describes a Backup whose object has this key. The planes are used only if the Backup does not record its own.
func NewManifest(b *backupsv1alpha1.Backup, key string, planes []ManifestControlPlane) Manifest {
	facts := FactsOf(b.Spec.DriverMetadata)
	if own, recorded := ControlPlanesOf(b); recorded {
		planes = own
	}
	m := Manifest{
		Kind: ManifestKind, APIVersion: ManifestAPIVersion, Namespace: b.Namespace, Name: b.Name, Application: b.Spec.ApplicationRef, Strategy: b.Spec.StrategyRef.Name,
		TakenAt: b.Spec.TakenAt, StoredAt: b.Spec.TakenAt, Object: ManifestObject{File: path.Base(key)},
		Etcd:          ManifestEtcd{Version: facts.Version, ClusterID: facts.ClusterID, ClusterUID: facts.ClusterUID, Revision: facts.Revision},
		ControlPlanes: planes, Lineage: RecordedLineage(b), SafetyFor: SafetyFor(b),
	}
	if b.Spec.PlanRef != nil {
		m.Plan = b.Spec.PlanRef.Name
	}
	if a := b.Status.Artifact; a != nil {
		m.Object.SizeBytes, m.Object.Checksum = a.SizeBytes, a.Checksum
	}
	if c := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil && c.Reason == backupsv1alpha1.ReasonSnapshotStored {
		m.StoredAt = c.LastTransitionTime
	}
	if json.Valid([]byte(facts.ClusterSpec)) {
		m.ClusterSpec = json.RawMessage(facts.ClusterSpec)
	}
	return m
}

// Encode is the manifest as it is stored.
func (m Manifest) Encode() ([]byte, error) {
	raw, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("write the manifest of Backup %q: %w", m.Name, err)
	}
	return append(raw, '\n'), nil
}

// ParseManifest reads one.
func ParseManifest(raw []byte) (Manifest, error) {
	var m Manifest
	if err := json.Unmarshal(raw, &m); err != nil {
		return Manifest{}, fmt.Errorf("it is no manifest: %w", err)
	}
	if m.Kind != ManifestKind || m.APIVersion != ManifestAPIVersion {
		return Manifest{}, fmt.Errorf("it is %q of %q, and this version knows only %q of %q: use a newer one", m.Kind, m.APIVersion, ManifestKind, ManifestAPIVersion)
	}
	return m, nil
}

// Facts are what the manifest says of the cluster, as a Backup has them.
func (m Manifest) Facts() Facts {
	var spec bytes.Buffer
	_ = json.Compact(&spec, m.ClusterSpec) // what was parsed is valid
	facts := Facts{
		Version: m.Etcd.Version, ClusterID: m.Etcd.ClusterID, ClusterUID: m.Etcd.ClusterUID, Revision: m.Etcd.Revision,
		ClusterSpec: spec.String(), Lineage: m.Lineage, SafetyFor: m.SafetyFor,
	}
	if m.Lineage != "" { // earlier releases listed the control planes of the time of verification, not of the snapshot
		facts.ControlPlanes = EncodeControlPlanes(m.ControlPlanes)
	}
	return facts
}
