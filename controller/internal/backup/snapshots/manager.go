// Package snapshots requests snapshots from the operator and creates Backups for completed ones. BackupJobs and the safety snapshots of
// RestoreJobs both use it.
package snapshots

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// statusTimeout is short, because the status of etcd is optional metadata and must not delay a backup.
const statusTimeout = 3 * time.Second

// Manager creates snapshots and Backups.
type Manager struct {
	Client client.Client
	Reader client.Reader // uncached
	Etcd   etcd.Dialer
	Store  Store
	// StoreCA, if set, gives the store's private CA to the Pods of snapshots.
	StoreCA *storeca.Trust
	// RepairCertificates adds the host name of the operator's snapshot Jobs to a server certificate that lacks it.
	RepairCertificates bool
}

// Submit creates the EtcdSnapshot. An existing one is accepted only if this job controls it.
func (m Manager) Submit(ctx context.Context, job metav1.Object, snapshot *etcdv1alpha2.EtcdSnapshot) error {
	if err := m.StoreCA.PrepareSnapshot(ctx, snapshot); err != nil {
		return err
	}
	err := m.Client.Create(ctx, snapshot)
	switch {
	case apierrors.IsAlreadyExists(err):
		return m.adopt(ctx, job, snapshot)
	case apierrors.IsInvalid(err) || apierrors.IsBadRequest(err):
		return fault.Terminalf(backupsv1alpha1.ReasonSnapshotFailed, "the API server rejected the EtcdSnapshot: %w", err)
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return fault.Terminalf(backupsv1alpha1.ReasonDeleted, "the namespace is being deleted: %w", err)
	case err != nil:
		return fmt.Errorf("create EtcdSnapshot %q: %w", snapshot.Name, err)
	}
	return nil
}

func (m Manager) adopt(ctx context.Context, job metav1.Object, snapshot *etcdv1alpha2.EtcdSnapshot) error {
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

// Facts returns the metadata of a cluster for its Backup. If no member responds, version and revision are absent, and a restore treats them
// as unknown. It fails if the operator's snapshot Job would reject the members' certificate.
func (m Manager) Facts(ctx context.Context, object *unstructured.Unstructured) (backupstrategy.Facts, error) {
	facts, _, err := m.Inspect(ctx, object)
	return facts, err
}

// Inspect returns the Facts, and the status of the member that reported them. The status is empty if no member answered.
func (m Manager) Inspect(ctx context.Context, object *unstructured.Unstructured) (backupstrategy.Facts, etcd.Status, error) {
	cluster, err := etcdv1alpha2.ClusterOf(object)
	if err != nil {
		return backupstrategy.Facts{}, etcd.Status{}, err
	}
	spec, _, err := unstructured.NestedMap(object.Object, "spec")
	if err != nil {
		return backupstrategy.Facts{}, etcd.Status{}, fmt.Errorf("EtcdCluster %q: %w", cluster.Name, err)
	}
	raw, err := backupstrategy.ClusterSpec(spec)
	if err != nil {
		return backupstrategy.Facts{}, etcd.Status{}, err
	}
	facts := backupstrategy.Facts{ClusterSpec: raw, ClusterUID: string(cluster.UID), ClusterID: cluster.Status.ClusterID}
	facts.Lineage, facts.ControlPlanes = lineage.OfCluster(object), m.ControlPlanes(ctx, cluster.Namespace, cluster.Name)
	access, err := etcd.LoadClientTLS(ctx, m.Reader, cluster)
	if refused := access.VerifyServer(snapshotHost(cluster)); refused != nil {
		return facts, etcd.Status{}, m.fixCertificate(ctx, cluster, access, refused)
	}
	var s etcd.Status
	if err == nil {
		s, err = m.statusOfReadyMember(ctx, cluster, access.TLS)
	}
	if fault.ClassOf(err) == fault.Waiting {
		return facts, s, err
	}
	if err != nil {
		log.FromContext(ctx).Info("the Backup will not record etcd's version and revision", "cluster", cluster.Name, "cause", err.Error())
		return facts, s, nil
	}
	facts.Version, facts.Revision = s.Version, strconv.FormatInt(s.Revision, 10)
	// The operator may write the ID with leading zeros. Keep its format if the value is the same.
	if id, err := strconv.ParseUint(facts.ClusterID, 16, 64); err != nil || id != s.ClusterID {
		facts.ClusterID = strconv.FormatUint(s.ClusterID, 16)
	}
	return facts, s, nil
}

func hasAlarm(s etcd.Status, alarm string) bool {
	return slices.ContainsFunc(s.Errors, func(e string) bool { return strings.Contains(e, alarm) })
}

// memberStatus reads the status of one member.
func (m Manager) memberStatus(ctx context.Context, host string, config *tls.Config) (etcd.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	reader, err := m.Etcd.Dial(etcd.Target{Host: host, Port: 2379, TLS: config})
	if err != nil {
		return etcd.Status{}, err
	}
	defer func() { _ = reader.Close() }()
	return reader.Status(ctx)
}

// IsBackupOf reports whether a Backup holds the snapshot, whose name contains the UID of its job.
func IsBackupOf(b *backupsv1alpha1.Backup, snapshot string) bool {
	return backupstrategy.IsEtcdStrategy(b.Spec.StrategyRef) && b.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName] == snapshot
}

// CreateBackup creates the Backup, or completes an existing one of the same snapshot: if the CRD has a status subresource, a create drops
// the status. On success the Backup is Ready.
func (m Manager) CreateBackup(ctx context.Context, request backupstrategy.BackupRequest) error {
	request.Facts.ControlPlanes = m.markDeleting(ctx, request.Facts.ControlPlanes)
	backup, err := backupstrategy.NewBackup(request)
	if err != nil {
		return err
	}
	return m.Create(ctx, backup, request.Snapshot)
}

// Create is CreateBackup for a Backup that has already been built.
func (m Manager) Create(ctx context.Context, backup *backupsv1alpha1.Backup, snapshot string) error {
	wanted := backup.DeepCopy()
	err := m.Client.Create(ctx, backup)
	switch {
	case apierrors.IsAlreadyExists(err):
		return m.complete(ctx, wanted, snapshot)
	case apierrors.IsInvalid(err) || apierrors.IsBadRequest(err):
		return fault.Terminalf(backupsv1alpha1.ReasonInternalError, "the API server rejected the Backup: %w", err)
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return fault.Terminalf(backupsv1alpha1.ReasonDeleted, "the namespace is being deleted: %w", err)
	case err != nil:
		return fmt.Errorf("create Backup %q: %w", wanted.Name, err)
	case backup.Status.Phase != backupsv1alpha1.BackupReady:
		return m.complete(ctx, wanted, snapshot)
	}
	return nil
}

func (m Manager) complete(ctx context.Context, wanted *backupsv1alpha1.Backup, snapshot string) error {
	live := &backupsv1alpha1.Backup{}
	if err := m.Reader.Get(ctx, client.ObjectKeyFromObject(wanted), live); err != nil {
		return fmt.Errorf("read Backup %q: %w", wanted.Name, err)
	}
	if !IsBackupOf(live, snapshot) {
		return fault.Terminalf(backupsv1alpha1.ReasonBackupExists,
			"Backup %q already exists and holds another snapshot: a Backup is never overwritten", live.Name)
	}
	if live.Status.Phase == backupsv1alpha1.BackupReady {
		return nil
	}
	if live.Labels[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofFailed {
		return fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid,
			"Backup %q failed verification right after it was stored: see its conditions, and create another BackupJob", live.Name)
	}
	// Use a patch, because the platform's CRD may have fields that this type lacks.
	before := live.DeepCopy()
	live.Status = wanted.Status
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	err := m.Client.Status().Patch(ctx, live.DeepCopy(), patch)
	if apierrors.IsNotFound(err) {
		err = m.Client.Patch(ctx, live, patch) // no status subresource
	}
	if err != nil {
		return fmt.Errorf("write the status of Backup %q: %w", live.Name, err)
	}
	return nil
}
