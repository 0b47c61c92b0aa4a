package backupstrategy

import (
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// maxListedControlPlanes keeps a condition's message within the API server's limit.
const maxListedControlPlanes = 10

// BackupRequest is the input of NewBackup.
type BackupRequest struct {
	Name           string
	Namespace      string
	Labels         map[string]string
	ApplicationRef corev1.TypedLocalObjectReference
	PlanRef        *corev1.LocalObjectReference
	Strategy       string
	Parameters     map[string]string
	Destination    Destination
	Snapshot       string // name of the EtcdSnapshot, which is the object's file name without extension
	Artifact       backupsv1alpha1.BackupArtifact
	TakenAt        metav1.Time
	StoredAt       metav1.Time // when the operator reported the object; defaults to TakenAt
	Facts          Facts
	Class          string // the BackupClass, if a BackupJob named one
}

// BackupOf builds the request for a BackupJob's Backup from its completed snapshot.
func BackupOf(job *backupsv1alpha1.BackupJob, snapshot *etcdv1alpha2.EtcdSnapshot) (BackupRequest, error) {
	return FromSnapshot(BackupRequest{
		Name:           job.Name,
		Namespace:      job.Namespace,
		Labels:         OwnerLabels(job),
		ApplicationRef: job.Spec.ApplicationRef,
		PlanRef:        job.Spec.PlanRef,
		Class:          job.Spec.BackupClassName,
	}, snapshot)
}

// FromSnapshot fills in a request from a completed snapshot. The destination and the facts are those that the snapshot
// was created with, even if the BackupClass has changed since.
func FromSnapshot(r BackupRequest, snapshot *etcdv1alpha2.EtcdSnapshot) (BackupRequest, error) {
	artifact, err := Artifact(snapshot)
	if err != nil {
		return BackupRequest{}, err
	}

	// A job's applicationRef can be edited while it runs. The snapshot's clusterRef names the cluster that was really
	// backed up.
	r.ApplicationRef.Name = snapshot.Spec.ClusterRef.Name
	if !IsEtcdApplication(r.ApplicationRef) {
		group := backupsv1alpha1.DefaultApplicationGroup
		r.ApplicationRef.APIGroup = &group
		r.ApplicationRef.Kind = backupsv1alpha1.EtcdApplicationKind
	}

	r.Parameters = map[string]string{}
	if raw := snapshot.Annotations[AnnotationParameters]; raw != "" {
		if err := json.Unmarshal([]byte(raw), &r.Parameters); err != nil {
			return BackupRequest{}, fmt.Errorf("EtcdSnapshot %q: annotation %s: %w",
				snapshot.Name, AnnotationParameters, err)
		}
	}

	// Artifact has already checked that the destination is in S3.
	r.Destination, _ = DestinationOf(snapshot.Spec)
	r.Strategy = snapshot.Annotations[AnnotationStrategy]
	r.Facts = FactsOf(snapshot.Annotations)
	r.Snapshot = snapshot.Name
	r.Artifact = artifact
	r.TakenAt = snapshot.CreationTimestamp
	r.StoredAt = storedAt(snapshot)
	return r, nil
}

// storedAt returns when the operator reported the snapshot's object, or the zero time if it has not.
func storedAt(snapshot *etcdv1alpha2.EtcdSnapshot) metav1.Time {
	if c := meta.FindStatusCondition(snapshot.Status.Conditions, etcdv1alpha2.ConditionReady); c != nil {
		return c.LastTransitionTime
	}
	return metav1.Time{}
}

// NewBackup builds a Backup in Cozystack's format, without an owner. The kind has no status subresource, so the status
// is set too.
func NewBackup(r BackupRequest) (*backupsv1alpha1.Backup, error) {
	underlying, err := underlyingResources(r)
	if err != nil {
		return nil, err
	}

	metadata := r.Facts.Metadata()
	metadata[backupsv1alpha1.MetadataBackupName] = r.Snapshot
	// Cozystack's driver falls back on this location, and would restore one control plane in place of the whole etcd.
	// It cannot read an encrypted snapshot either, and would notice that only after it has deleted the cluster.
	if r.Facts.OnlyPrefix == "" && !r.Destination.Encrypted() {
		maps.Copy(metadata, cozystackMetadata(r.Destination))
	}
	artifact := r.Artifact
	stored := r.StoredAt
	if stored.IsZero() {
		stored = r.TakenAt
	}

	backup := &backupsv1alpha1.Backup{
		Name: r.Name, Namespace: r.Namespace, Labels: backupLabels(r),
		Spec: backupsv1alpha1.BackupSpec{
			ApplicationRef: r.ApplicationRef,
			PlanRef:        r.PlanRef,
			StrategyRef:    StrategyRef(r.Strategy),
			TakenAt:        r.TakenAt,
			DriverMetadata: metadata,
		},
		Status: backupsv1alpha1.BackupStatus{
			Phase:               backupsv1alpha1.BackupReady,
			Artifact:            &artifact,
			UnderlyingResources: &runtime.RawExtension{Raw: underlying},
			Conditions: []metav1.Condition{{
				Type:               backupsv1alpha1.ConditionReady,
				Status:             metav1.ConditionTrue,
				Reason:             backupsv1alpha1.ReasonSnapshotStored,
				Message:            StoredAs(artifact),
				LastTransitionTime: stored,
			}},
		},
	}
	if KindOf(backup) == FromFile {
		backup.Labels[backupsv1alpha1.LabelFromFile] = "true"
	}
	if r.Class != "" {
		backup.Annotations = map[string]string{backupsv1alpha1.AnnotationBackupClass: r.Class}
	}

	// A control plane is half restored if a restore had written only some of its keys when the snapshot was taken.
	if halfRestored := ControlPlanesIn(backup).HalfRestored(); len(halfRestored) > 0 {
		listed := halfRestored[:min(len(halfRestored), maxListedControlPlanes)]
		backup.Status.Conditions = append(backup.Status.Conditions, metav1.Condition{
			Type:   backupsv1alpha1.ConditionHalfRestored,
			Status: metav1.ConditionTrue,
			Reason: backupsv1alpha1.ReasonWriteUnfinished,
			Message: "These control planes are half restored in this Backup, " +
				"so retention keeps their last complete one: " + strings.Join(listed, ", "),
			LastTransitionTime: stored,
		})
	}
	return backup, nil
}

// StoredAs returns the message of a healthy Backup's Ready condition.
func StoredAs(a backupsv1alpha1.BackupArtifact) string {
	return fmt.Sprintf("%s, %d bytes, %s", a.URI, a.SizeBytes, a.Checksum)
}

// backupLabels adds two labels to those of the request. One marks the new Backup as not verified yet. The other names
// its application, unless that name is not a valid label value.
func backupLabels(r BackupRequest) map[string]string {
	labels := map[string]string{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationPending}
	maps.Copy(labels, r.Labels)
	if len(validation.IsValidLabelValue(r.ApplicationRef.Name)) == 0 {
		labels[backupsv1alpha1.LabelApplication] = r.ApplicationRef.Name
	}
	return labels
}

// cozystackMetadata returns the entries of spec.driverMetadata that locate the folder, under Cozystack's keys.
func cozystackMetadata(d Destination) map[string]string {
	metadata := map[string]string{
		backupsv1alpha1.MetadataBucket:                d.Bucket,
		backupsv1alpha1.MetadataEndpoint:              d.Endpoint,
		backupsv1alpha1.MetadataKey:                   d.Prefix,
		backupsv1alpha1.MetadataRegion:                d.Region,
		backupsv1alpha1.MetadataForcePathStyle:        strconv.FormatBool(d.ForcePathStyle),
		backupsv1alpha1.MetadataCredentialsSecretName: d.CredentialsSecretName,
	}
	if d.TLS.CASecretName != "" {
		metadata[backupsv1alpha1.MetadataCASecretName] = d.TLS.CASecretName
		metadata[backupsv1alpha1.MetadataCASecretKey] = d.TLS.CASecretKey
	}
	if d.TLS.SkipVerify {
		metadata[backupsv1alpha1.MetadataInsecureSkipTLSVerify] = "true"
	}
	return metadata
}

// underlyingResources encodes the destination and the parameters for a Backup's status.underlyingResources.
func underlyingResources(r BackupRequest) ([]byte, error) {
	d := r.Destination
	raw, err := json.Marshal(backupsv1alpha1.UnderlyingSnapshot{
		Kind:       underlyingKind(d, r.Facts.OnlyPrefix),
		APIVersion: backupsv1alpha1.UnderlyingSnapshotAPIVersion,
		Destination: backupsv1alpha1.UnderlyingDestination{S3: &backupsv1alpha1.UnderlyingS3{
			Bucket:                d.Bucket,
			Endpoint:              d.Endpoint,
			Key:                   d.Prefix,
			Region:                d.Region,
			ForcePathStyle:        d.ForcePathStyle,
			CredentialsSecretRef:  corev1.LocalObjectReference{Name: d.CredentialsSecretName},
			CASecretRef:           d.TLS.CASecretRef(),
			InsecureSkipTLSVerify: d.TLS.SkipVerify,
		}},
		Parameters: r.Parameters,
	})
	if err != nil {
		return nil, fmt.Errorf("write status.underlyingResources: %w", err)
	}
	return raw, nil
}
