package backupstrategy

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// These annotations of an EtcdSnapshot preserve its strategy and parameters until the Backup is written. Facts are
// stored as annotations too, under their keys in Backup.spec.driverMetadata.
const (
	AnnotationStrategy   = "cozy-etcd.io/strategy"
	AnnotationParameters = "cozy-etcd.io/parameters"
)

// maxLabelValue is the maximum length of a label value.
const maxLabelValue = 63

// maxSnapshotName keeps the name of the operator's Job, "<snapshot>-snapshot", short enough for a label value.
const maxSnapshotName = maxLabelValue - len("-snapshot")

// snapshotUIDDigits is how many digits of the owner's UID a snapshot's name ends with.
const snapshotUIDDigits = 8

// maxAnnotations is slightly below the API server's limit for all annotations of an object.
const maxAnnotations = 250 << 10

// SnapshotName returns the name of an owner's snapshot: the owner's name, truncated if necessary, and the first eight
// hex digits of its UID. The UID keeps a later owner with the same name from using the same object in S3.
func SnapshotName(owner metav1.Object) string {
	digits := strings.ReplaceAll(string(owner.GetUID()), "-", "")
	suffix := "-" + digits[:min(len(digits), snapshotUIDDigits)]

	name := owner.GetName()
	if limit := maxSnapshotName - len(suffix); len(name) > limit {
		name = strings.TrimRight(name[:limit], "-.")
	}
	return name + suffix
}

// Facts describe the cluster at the time the snapshot was requested. An empty field means unknown.
type Facts struct {
	Version     string // of etcd, X.Y.Z
	ClusterID   string // hex
	ClusterUID  string
	Revision    string // decimal; the snapshot's revision is at least this
	ClusterSpec string // JSON, without bootstrap
	// Lineage is the ID of the cluster's lineage.
	Lineage string
	// ControlPlanes is the result of ControlPlanes.Encode.
	ControlPlanes string
	// SafetyFor names the RestoreJob whose safety snapshot this is.
	SafetyFor string
	// AfterRestoreOf is the RestoreScope of a run that follows restores.
	AfterRestoreOf string
	// OnlyPrefix is the prefix of the keys in a snapshot of one control plane. It is empty for a whole etcd.
	OnlyPrefix string
	// Corrupt is for etcd's CORRUPT alarm. The controller neither sets nor stores it: a BackupJob checks the alarms
	// itself.
	Corrupt bool
}

// Metadata returns the facts as entries of Backup.spec.driverMetadata.
func (f Facts) Metadata() map[string]string {
	m := map[string]string{
		backupsv1alpha1.MetadataEtcdVersion:    f.Version,
		backupsv1alpha1.MetadataClusterID:      f.ClusterID,
		backupsv1alpha1.MetadataClusterUID:     f.ClusterUID,
		backupsv1alpha1.MetadataRevision:       f.Revision,
		backupsv1alpha1.MetadataClusterSpec:    f.ClusterSpec,
		backupsv1alpha1.MetadataLineage:        f.Lineage,
		backupsv1alpha1.MetadataControlPlanes:  f.ControlPlanes,
		backupsv1alpha1.MetadataSafetyFor:      f.SafetyFor,
		backupsv1alpha1.MetadataAfterRestoreOf: f.AfterRestoreOf,
		backupsv1alpha1.MetadataOnlyPrefix:     f.OnlyPrefix,
	}

	maps.DeleteFunc(m, func(_, value string) bool { return value == "" })
	return m
}

// FactsOf is the inverse of Facts.Metadata. It ignores other keys.
func FactsOf(m map[string]string) Facts {
	return Facts{
		Version:        m[backupsv1alpha1.MetadataEtcdVersion],
		ClusterID:      m[backupsv1alpha1.MetadataClusterID],
		ClusterUID:     m[backupsv1alpha1.MetadataClusterUID],
		Revision:       m[backupsv1alpha1.MetadataRevision],
		ClusterSpec:    m[backupsv1alpha1.MetadataClusterSpec],
		Lineage:        m[backupsv1alpha1.MetadataLineage],
		ControlPlanes:  m[backupsv1alpha1.MetadataControlPlanes],
		SafetyFor:      m[backupsv1alpha1.MetadataSafetyFor],
		AfterRestoreOf: m[backupsv1alpha1.MetadataAfterRestoreOf],
		OnlyPrefix:     m[backupsv1alpha1.MetadataOnlyPrefix],
	}
}

// ClusterSpec encodes an EtcdCluster's spec as JSON for Facts. It drops bootstrap and keeps unknown fields.
func ClusterSpec(spec map[string]any) (string, error) {
	kept := maps.Clone(spec)
	delete(kept, "bootstrap")
	raw, err := json.Marshal(kept)
	if err != nil {
		return "", fmt.Errorf("write the spec of the EtcdCluster as JSON: %w", err)
	}
	return string(raw), nil
}

// SnapshotRequest is the input of NewSnapshot.
type SnapshotRequest struct {
	Job         metav1.Object // a BackupJob, or a RestoreJob that takes a safety snapshot
	Cluster     string        // name of the EtcdCluster in the job's namespace
	Strategy    string        // name of the strategy
	Parameters  map[string]string
	Destination Destination // validated
	Facts       Facts
}

// NewSnapshot builds a job's EtcdSnapshot. The job controls it, so both are deleted together. The object in S3 is kept.
func NewSnapshot(r SnapshotRequest) (*etcdv1alpha2.EtcdSnapshot, error) {
	parameters, err := json.Marshal(r.Parameters)
	if err != nil {
		return nil, fmt.Errorf("write the parameters of the BackupClass entry as JSON: %w", err)
	}
	if kindOf(r.Job) == "RestoreJob" {
		r.Facts.SafetyFor = r.Job.GetName()
	}

	annotations := r.Facts.Metadata()
	annotations[AnnotationStrategy] = r.Strategy
	annotations[AnnotationParameters] = string(parameters)
	// Two facts may be too large for the annotations. The cluster's spec is dropped first, because a restore can also
	// find that spec elsewhere.
	for _, large := range []string{backupsv1alpha1.MetadataClusterSpec, backupsv1alpha1.MetadataControlPlanes} {
		if totalSize(annotations) > maxAnnotations {
			delete(annotations, large)
		}
	}

	location := r.Destination.Location()
	// The operator refuses this together with CAs. The caller chooses between the two.
	location.InsecureSkipTLSVerify = r.Destination.TLS.SkipVerify
	return &etcdv1alpha2.EtcdSnapshot{
		Name:        SnapshotName(r.Job),
		Namespace:   r.Job.GetNamespace(),
		Labels:      OwnerLabels(r.Job),
		Annotations: annotations,
		OwnerReferences: []metav1.OwnerReference{
			*metav1.NewControllerRef(r.Job, backupsv1alpha1.GroupVersion.WithKind(kindOf(r.Job))),
		},
		Spec: etcdv1alpha2.EtcdSnapshotSpec{
			ClusterRef:  corev1.LocalObjectReference{Name: r.Cluster},
			Destination: etcdv1alpha2.SnapshotLocation{S3: &location},
		},
	}, nil
}

func totalSize(m map[string]string) int {
	n := 0
	for key, value := range m {
		n += len(key) + len(value)
	}
	return n
}

func kindOf(job metav1.Object) string {
	if _, ok := job.(*backupsv1alpha1.RestoreJob); ok {
		return "RestoreJob"
	}
	return "BackupJob"
}

// OwnerLabels returns the labels for a job's children: the driver label, and Cozystack's labels for a BackupJob or ours
// for a RestoreJob. A name that is too long for a label value is omitted; the controller does not look children up by
// label.
func OwnerLabels(job metav1.Object) map[string]string {
	labels := map[string]string{backupsv1alpha1.LabelDriver: backupsv1alpha1.LabelDriverUs}
	nameLabel := backupsv1alpha1.LabelRestoreJobName
	if kindOf(job) == "BackupJob" {
		labels[backupsv1alpha1.LabelBackupJobNamespace] = job.GetNamespace()
		nameLabel = backupsv1alpha1.LabelBackupJobName
	}
	if len(job.GetName()) <= maxLabelValue {
		labels[nameLabel] = job.GetName()
	}
	return labels
}
