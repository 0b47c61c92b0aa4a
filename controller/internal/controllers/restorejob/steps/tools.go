package steps

import (
	"context"
	"io"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/stagingclaim"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/targets"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Sources finds out where a Backup is stored. It checks the Backup against the administrator's configuration, because
// tenants can write Backups.
type Sources interface {
	// Source returns the S3 object of a Backup. A terminal error says why the object must not be read.
	Source(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error)
	// RestoreMethod returns the default restore method of the BackupClass, or "".
	RestoreMethod(ctx context.Context, backup *backupsv1alpha1.Backup) (string, error)
	// BackupRequest returns where a BackupClass stores the new Backups of an application. Invalid configuration is a
	// terminal error.
	BackupRequest(
		ctx context.Context, class, namespace string, application corev1.TypedLocalObjectReference,
	) (backupstrategy.BackupRequest, error)
	// FolderForWriting returns the folder for a namespace's new objects beside those of a folder.
	FolderForWriting(ctx context.Context, namespace string, folder backupstrategy.Destination) (backupstrategy.Destination, error)
}

// Tools are the dependencies of a restore.
type Tools struct {
	deps.Common
	Checkpoints *checkpoint.Store
	Sources     Sources
	Locks       *lock.UncachedStore

	// QueueLimit is how long a job waits for the lock. The default is 24 hours.
	QueueLimit time.Duration
	// MissingFence lets a restore delete a cluster although the API server does not refuse an empty cluster.
	MissingFence bool
	// RepairCertificates lets safety snapshots add a missing name to a server certificate.
	RepairCertificates bool
	// StoreCA, if set, gives the store's private CA to safety snapshots and to the first member of a recreated cluster.
	StoreCA *storeca.Trust

	// Downloads, if set, checks before a deletion that a new member can download its snapshot.
	Downloads *downloadcheck.Checker
	// Claims stages the snapshots of a private store.
	Claims *stagingclaim.Claims
	// Artifacts verifies and stages snapshots.
	Artifacts  staging.Artifacts
	ChangeLogs targets.ChangeLogs
	// ControlPlaneStore, if set, lets a live restore within one control plane save only that one.
	ControlPlaneStore ControlPlaneStore
	// Transfer stores a safety snapshot of a whole etcd in a private store.
	Transfer func(
		ctx context.Context, namespace string, target location.Source, stream func(context.Context, io.Writer) error,
	) (artifact.Record, error)
	// StartWorker, if set, starts the worker that a later step will need, and returns at once.
	StartWorker func(context.Context, worker.Restore, worker.Needs)
	// Background runs the long steps outside the reconciles.
	Background *statemachine.Background[*checkpoint.Checkpoint]
	Dialer     etcd.Dialer
	// KeySync writes the keys of live restores.
	KeySync *keysync.Runner
	TLS     members.TLSConfig

	// RestorableMinors are the etcd minor versions, such as 3.6, for which the controller's image has an etcdutl.
	RestorableMinors []string
	// OperatorSupported, if set, returns a terminal error if the operator is too old.
	OperatorSupported func(context.Context) error
	// OperatorRuns, if set, returns an error if no operator would recreate a deleted cluster.
	OperatorRuns func(context.Context) error
	// OperatorImages, if set, returns the images of the operator's Pods.
	OperatorImages func(context.Context) (etcdoperator.Images, error)
}

// Members returns the client for the members of an etcd.
func (t *Tools) Members() *members.Connector {
	return &members.Connector{Reader: t.Uncached, Dialer: t.Dialer, TLS: t.TLS}
}

// Finder returns the finder of Kamaji's control planes.
func (t *Tools) Finder() *kamaji.Finder { return &kamaji.Finder{Reader: t.Uncached} }

// Staging returns the manager of staged snapshots and their credentials.
func (t *Tools) Staging() *staging.Cleaner {
	return &staging.Cleaner{
		Checkpoints: t.Checkpoints,
		Reader:      t.Uncached,
		Artifacts:   t.Artifacts,
		Claims:      t.Claims,
		Background:  t.Background,
		Finished:    Finished,
		Events:      t.Events,
		Now:         t.Now,
	}
}

// targetClients returns what the search for a recovery target reads from.
func (t *Tools) targetClients(restore verifier.Restore) targets.Clients {
	return targets.Clients{
		Reader:     t.Uncached,
		ChangeLogs: t.ChangeLogs,
		Restore:    restore,
		SourceOf:   t.SourceOf,
		KeySync:    t.KeySync,
		Members:    t.Members(),
	}
}

// snapshotManager returns the manager that creates the EtcdSnapshot and the Backup of a safety snapshot.
func (t *Tools) snapshotManager() snapshots.Manager {
	return snapshots.Manager{
		Client:             t.Client,
		Reader:             t.Uncached,
		Etcd:               t.Dialer,
		Store:              t.Artifacts,
		StoreCA:            t.StoreCA,
		RepairCertificates: t.RepairCertificates,
	}
}
