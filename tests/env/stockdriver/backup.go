package stockdriver

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// clusterName is the name of the EtcdCluster in every namespace, regardless of the application name.
const clusterName = "etcd"

func (d *Driver) reconcileBackupJob(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	j := &backupsv1alpha1.BackupJob{}
	if err := d.client.Get(ctx, req.NamespacedName, j); err != nil || j.Status.Phase.Terminal() {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	return d.settle(ctx, backupJob(j), d.backUp(ctx, j))
}

func (d *Driver) backUp(ctx context.Context, j *backupsv1alpha1.BackupJob) error {
	class := &backupsv1alpha1.BackupClass{}
	if err := d.client.Get(ctx, types.NamespacedName{Name: j.Spec.BackupClassName}, class); err != nil {
		return missing(err, "BackupClassNotFound")
	}
	entry, err := backupstrategy.Resolve(class, j.Spec.ApplicationRef)
	if err != nil {
		return failure{err}
	}
	if !backupstrategy.InStrategyGroup(entry.StrategyRef) {
		return nil
	}
	if err := d.begin(ctx, backupJob(j), j.Spec.ApplicationRef, entry.StrategyRef); err != nil {
		return err
	}
	backup := &backupsv1alpha1.Backup{
		Namespace: j.Namespace, Name: j.Name,
		Spec: backupsv1alpha1.BackupSpec{
			ApplicationRef: j.Spec.ApplicationRef,
			PlanRef:        j.Spec.PlanRef,
			StrategyRef:    entry.StrategyRef,
			TakenAt:        metav1.Now(),
		},
		Status: backupsv1alpha1.BackupStatus{Phase: backupsv1alpha1.BackupReady},
	}
	if entry.StrategyRef.Kind == strategyv1alpha1.EtcdKind {
		if err := d.snapshot(ctx, j, entry, backup); err != nil {
			return err
		}
	}
	err = d.write(ctx, j, Record, func() error { return d.client.Create(ctx, backup) })
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return failure{err}
	}
	j.Status.BackupRef = &corev1.LocalObjectReference{Name: backup.Name}
	backupJob(j).ready(metav1.ConditionTrue, "BackupCompleted", "the copy is complete")
	return d.end(ctx, backupJob(j), succeeded)
}

// missing turns a NotFound error into a wait with the given reason.
func missing(err error, reason string) error {
	if apierrors.IsNotFound(err) {
		return waiting{reason, err.Error()}
	}
	return err
}

// snapshot has the etcd-operator take a snapshot, and fills in the Backup from it.
func (d *Driver) snapshot(
	ctx context.Context,
	j *backupsv1alpha1.BackupJob,
	entry backupsv1alpha1.BackupClassStrategy,
	backup *backupsv1alpha1.Backup,
) error {
	destination, err := d.destination(ctx, j, entry)
	if err != nil {
		return err
	}
	if err := d.available(ctx, j.Namespace, "EtcdClusterNotAvailable"); err != nil {
		return err
	}
	location := destination.Location()
	s, err := d.snapshotOf(ctx, j, location)
	if err != nil {
		return failure{err}
	}

	switch s.Status.Phase {
	case etcdv1alpha2.SnapshotFailed:
		return failure{fmt.Errorf("EtcdSnapshot %s has failed", s.Name)}
	case etcdv1alpha2.SnapshotComplete:
		return describe(backup, s, location, entry.Parameters)
	default:
		return waiting{"EtcdBackupRunning", fmt.Sprintf("EtcdSnapshot %s is in phase %q", s.Name, s.Status.Phase)}
	}
}

func (d *Driver) destination(
	ctx context.Context, j *backupsv1alpha1.BackupJob, entry backupsv1alpha1.BackupClassStrategy,
) (backupstrategy.Destination, error) {
	none := backupstrategy.Destination{}
	strategy := &strategyv1alpha1.Etcd{}
	if err := d.client.Get(ctx, types.NamespacedName{Name: entry.StrategyRef.Name}, strategy); err != nil {
		return none, missing(err, "StrategyNotReady")
	}

	// The real driver reads the application from Cozystack's aggregated API, which stores it in the HelmRelease of the
	// same name.
	release := &fluxv2.HelmRelease{}
	key := types.NamespacedName{Namespace: j.Namespace, Name: j.Spec.ApplicationRef.Name}
	if err := d.client.Get(ctx, key, release); err != nil {
		return none, failure{err}
	}
	// Integers must stay integers: 1000000 does not become 1e+06.
	var values map[string]any
	if raw := release.Spec.Values; raw != nil {
		if err := utiljson.Unmarshal(raw.Raw, &values); err != nil {
			return none, failure{err}
		}
	}

	destination, err := backupstrategy.Render(strategy.Spec.Template,
		backupstrategy.Application(j.Spec.ApplicationRef, j.Namespace, values), entry.Parameters)
	if err != nil {
		return none, failure{err}
	}
	return destination, nil
}

// available returns a waiting error until the operator reports the cluster as Available.
func (d *Driver) available(ctx context.Context, namespace, reason string) error {
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := d.client.Get(ctx, types.NamespacedName{Namespace: namespace, Name: clusterName}, cluster); err != nil {
		return missing(err, reason)
	}
	if !meta.IsStatusConditionTrue(cluster.Status.Conditions, etcdv1alpha2.ConditionAvailable) {
		return waiting{reason, "the EtcdCluster is not available"}
	}
	return nil
}

// snapshotOf finds the job's snapshot by its labels, or creates it. A new job with the same name reuses the old job's
// snapshot.
func (d *Driver) snapshotOf(
	ctx context.Context, j *backupsv1alpha1.BackupJob, to etcdv1alpha2.S3Location,
) (*etcdv1alpha2.EtcdSnapshot, error) {
	labels := map[string]string{
		backupsv1alpha1.LabelBackupJobName:      j.Name,
		backupsv1alpha1.LabelBackupJobNamespace: j.Namespace,
	}
	list := &etcdv1alpha2.EtcdSnapshotList{}
	if err := d.client.List(ctx, list, client.InNamespace(j.Namespace), client.MatchingLabels(labels)); err != nil {
		return nil, err
	}
	if len(list.Items) > 0 {
		return &list.Items[0], nil
	}
	s := &etcdv1alpha2.EtcdSnapshot{
		Namespace: j.Namespace, GenerateName: j.Name + "-", Labels: labels,
		Spec: etcdv1alpha2.EtcdSnapshotSpec{
			ClusterRef:  corev1.LocalObjectReference{Name: clusterName},
			Destination: etcdv1alpha2.SnapshotLocation{S3: &to},
		},
	}
	return s, d.write(ctx, j, Snapshot, func() error { return d.client.Create(ctx, s) })
}

// describe stores the snapshot's location in the Backup fields that a restore reads.
func describe(
	backup *backupsv1alpha1.Backup,
	s *etcdv1alpha2.EtcdSnapshot,
	at etcdv1alpha2.S3Location,
	parameters map[string]string,
) error {
	backup.Spec.DriverMetadata = map[string]string{
		backupsv1alpha1.MetadataBackupName:            s.Name,
		backupsv1alpha1.MetadataBucket:                at.Bucket,
		backupsv1alpha1.MetadataEndpoint:              at.Endpoint,
		backupsv1alpha1.MetadataKey:                   at.Key,
		backupsv1alpha1.MetadataRegion:                at.Region,
		backupsv1alpha1.MetadataForcePathStyle:        strconv.FormatBool(at.ForcePathStyle),
		backupsv1alpha1.MetadataCredentialsSecretName: at.CredentialsSecretRef.Name,
	}
	if a := s.Status.Artifact; a != nil {
		backup.Status.Artifact = &backupsv1alpha1.BackupArtifact{
			URI:       a.URI,
			SizeBytes: a.SizeBytes,
			Checksum:  a.Checksum,
		}
	}
	raw, err := json.Marshal(backupsv1alpha1.UnderlyingSnapshot{
		Kind:       backupsv1alpha1.UnderlyingSnapshotKind,
		APIVersion: backupsv1alpha1.UnderlyingSnapshotAPIVersion,
		Parameters: parameters,
		Destination: backupsv1alpha1.UnderlyingDestination{S3: &backupsv1alpha1.UnderlyingS3{
			Bucket:               at.Bucket,
			Endpoint:             at.Endpoint,
			Key:                  at.Key,
			Region:               at.Region,
			ForcePathStyle:       at.ForcePathStyle,
			CredentialsSecretRef: at.CredentialsSecretRef,
		}},
	})
	backup.Status.UnderlyingResources = &runtime.RawExtension{Raw: raw}
	return err
}
