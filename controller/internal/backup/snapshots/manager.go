// Package snapshots requests snapshots from the operator, and creates the Backups of completed snapshots. BackupJobs
// and the safety snapshots of RestoreJobs both use it.
package snapshots

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Manager creates snapshots and Backups.
type Manager struct {
	Client client.Client
	Reader deps.Uncached
	Etcd   etcd.Dialer
	Store  Store
	// Kamaji, if set, finds the control planes without listing all of them. Safety snapshots leave it unset.
	Kamaji *kamaji.Index
	// StoreCA, if set, gives the store's private CA to the Pods of snapshots.
	StoreCA *storeca.Trust
	// RepairCertificates adds the host name of the operator's snapshot Jobs to a server certificate that lacks it.
	RepairCertificates bool
	// OwnTransfer means that the controller streams the snapshot, so the certificate need not suit the operator's Job.
	OwnTransfer bool
}

// Submit creates the EtcdSnapshot. If the snapshot already exists, Submit succeeds only if this job controls it.
func (m Manager) Submit(ctx context.Context, job metav1.Object, snapshot *etcdv1alpha2.EtcdSnapshot) error {
	if err := m.StoreCA.PrepareSnapshot(ctx, snapshot); err != nil {
		return err
	}
	err := m.Client.Create(ctx, snapshot)
	switch {
	case apierrors.IsAlreadyExists(err):
		return m.checkExistingSnapshot(ctx, job, snapshot)
	case isInvalidRequest(err):
		return fault.Terminalf(backupsv1alpha1.ReasonSnapshotFailed,
			"the API server rejected the EtcdSnapshot: %w", err)
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return fault.Terminalf(backupsv1alpha1.ReasonDeleted, "the namespace is being deleted: %w", err)
	case err != nil:
		return fmt.Errorf("create EtcdSnapshot %q: %w", snapshot.Name, err)
	}
	return nil
}

// isInvalidRequest reports whether the API server has rejected the content of a request.
func isInvalidRequest(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}

// checkExistingSnapshot returns nil if an earlier attempt of the same job has created the snapshot.
func (m Manager) checkExistingSnapshot(
	ctx context.Context, job metav1.Object, snapshot *etcdv1alpha2.EtcdSnapshot,
) error {
	existing := &etcdv1alpha2.EtcdSnapshot{}
	if err := m.Reader.Get(ctx, client.ObjectKeyFromObject(snapshot), existing); err != nil {
		return fmt.Errorf("read EtcdSnapshot %q: %w", snapshot.Name, err)
	}
	if !metav1.IsControlledBy(existing, job) {
		return fault.Terminalf(backupsv1alpha1.ReasonSnapshotForeign,
			"EtcdSnapshot %q exists and is not controlled by this %s: delete it and create another one",
			snapshot.Name, snapshot.OwnerReferences[0].Kind)
	}
	return nil
}

// IsBackupOf reports whether a Backup holds the snapshot of that name. The name is enough to tell, because it contains
// a part of the UID of the snapshot's job.
func IsBackupOf(b *backupsv1alpha1.Backup, snapshot string) bool {
	recordedSnapshot := b.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
	return backupstrategy.IsEtcdStrategy(b.Spec.StrategyRef) && recordedSnapshot == snapshot
}

// CreateBackup creates the Backup of a snapshot. If that Backup already exists, CreateBackup completes its status. On
// success, the Backup is Ready.
func (m Manager) CreateBackup(ctx context.Context, request backupstrategy.BackupRequest) error {
	request.Facts.ControlPlanes = m.recheckControlPlanes(ctx, request.Facts.ControlPlanes, request.TakenAt.Time)
	backup, err := backupstrategy.NewBackup(request)
	if err != nil {
		return err
	}
	annotateStarting(backup)
	return m.Create(ctx, backup, request.Snapshot)
}

// Create is like CreateBackup, for a Backup that the caller has already built.
func (m Manager) Create(ctx context.Context, backup *backupsv1alpha1.Backup, snapshot string) error {
	// The API server's response overwrites backup.
	wanted := backup.DeepCopy()
	err := m.Client.Create(ctx, backup)
	switch {
	case apierrors.IsAlreadyExists(err):
		return m.completeStatus(ctx, wanted, snapshot)
	case isInvalidRequest(err):
		return fault.Terminalf(backupsv1alpha1.ReasonInternalError, "the API server rejected the Backup: %w", err)
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return fault.Terminalf(backupsv1alpha1.ReasonDeleted, "the namespace is being deleted: %w", err)
	case err != nil:
		return fmt.Errorf("create Backup %q: %w", wanted.Name, err)
	}

	// If the CRD has a status subresource, the API server has dropped the status of the new Backup.
	if backup.Status.Phase != backupsv1alpha1.BackupReady {
		return m.completeStatus(ctx, wanted, snapshot)
	}
	return nil
}

// completeStatus gives an existing Backup the wanted status, unless it is Ready already. It refuses a Backup of another
// snapshot, and a Backup that has failed its verification.
func (m Manager) completeStatus(ctx context.Context, wanted *backupsv1alpha1.Backup, snapshot string) error {
	existing := &backupsv1alpha1.Backup{}
	if err := m.Reader.Get(ctx, client.ObjectKeyFromObject(wanted), existing); err != nil {
		return fmt.Errorf("read Backup %q: %w", wanted.Name, err)
	}
	if !IsBackupOf(existing, snapshot) {
		return fault.Terminalf(backupsv1alpha1.ReasonBackupExists,
			"Backup %q already exists and holds another snapshot: a Backup is never overwritten", existing.Name)
	}
	if existing.Status.Phase == backupsv1alpha1.BackupReady {
		return nil
	}
	if backupsv1alpha1.VerificationOf(existing).Failed() {
		return fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid,
			"Backup %q failed verification right after it was stored: see its conditions, and create another BackupJob",
			existing.Name)
	}

	// Use a patch, because the platform's CRD may have fields that this type lacks.
	before := existing.DeepCopy()
	existing.Status = wanted.Status
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	err := m.Client.Status().Patch(ctx, existing.DeepCopy(), patch)
	if apierrors.IsNotFound(err) {
		// The CRD has no status subresource, so the status is part of the object itself.
		err = m.Client.Patch(ctx, existing, patch)
	}
	if err != nil {
		return fmt.Errorf("write the status of Backup %q: %w", existing.Name, err)
	}
	return nil
}
