// Package backupjob runs the BackupJobs of the Etcd strategy. Each job creates one EtcdSnapshot and one Backup.
// For a private store, the controller transfers the snapshot itself instead.
//
// To create its snapshot, a job needs two things. The lock of its application keeps backups, restores and other
// operations of one etcd from overlapping. A slot is the right to run one snapshot. All namespaces share a limited
// number of slots. STATES.md defines the other terms, and lists the rules.
package backupjob

import (
	"cmp"
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lastbackup"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// These are the defaults of the Limits. The deadline covers the 30 minutes that the operator allows a snapshot Job, and
// the steps before that Job.
const (
	DefaultDeadline    = 45 * time.Minute
	DefaultMaxRunning  = 10
	defaultBootstrap   = 30 * time.Minute
	defaultQuorumGrace = 2 * time.Minute
)

// Reconciler runs BackupJobs. If Deadline or MaxRunning is 0, its default applies.
type Reconciler struct {
	deps.Common
	Etcd etcd.Dialer
	// Kamaji finds the control planes of an etcd without listing all of them. It may be nil.
	Kamaji *kamaji.Index
	// Credentials copies the platform's S3 credentials to the namespaces of jobs. It may be nil.
	Credentials *credentials.Copier
	// StoreCA gives the store's private CA to the Pods of snapshots. It may be nil.
	StoreCA *storeca.Trust
	// RepairCertificates allows adding a missing name to a server certificate.
	RepairCertificates bool
	// Store is probed to diagnose a failing snapshot.
	Store snapshots.Store
	// Transferrer stores the snapshots for private stores, whose Secrets are in Namespace, the controller's own.
	Transferrer Transferrer
	Namespace   string
	// Cancelled records the snapshots of failed jobs, for the OrphanCleaner.
	Cancelled CancelledRecords
	// Locks holds the applications' locks. It may read Leases from a cache.
	Locks *lock.Store
	// Leases, if set, is watched for released locks.
	Leases cache.Cache
	// Deadline is how long a job may take, counted from its startedAt.
	Deadline time.Duration
	// MaxRunning limits concurrent snapshots, over all namespaces.
	MaxRunning int
	// QueueLimit is how long a job may wait for the lock before it starts; 0 means 24 hours.
	QueueLimit time.Duration
	// Concurrency is how many jobs are reconciled at once.
	Concurrency int
	// Inventory provides the Backups for the metrics of the last backups, and for updateLineage.
	Inventory *inventory.Inventory

	slots       slots
	transfers   *statemachine.Background[*observation]
	lastBackups lastbackup.Tracker
	revisions   *inventory.View[newestRevisions]
	secretCache credentials.SecretCache
	// flux is true if the API server serves HelmReleases.
	flux bool
	// apps is true if the API server serves Cozystack's application API.
	apps bool

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.BackupJob, Observed, *reconcileContext, Stage]
}

// reconcileContext is what the actions of one reconcile work on.
type reconcileContext struct {
	*Reconciler
	observation
	job *backupsv1alpha1.BackupJob
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.init)
	return r.operation.Reconcile(ctx, req)
}

// init builds the state machine.
func (r *Reconciler) init() {
	// The wait for scratch space counts towards the job's deadline.
	ignoreWaiting := func(ctx context.Context, _ func(bool)) context.Context { return ctx }
	r.transfers = statemachine.NewBackground[*observation](ignoreWaiting)
	r.operation = statemachine.Operation[*backupsv1alpha1.BackupJob, Observed, *reconcileContext, Stage]{
		Client: r.Client,
		Now:    r.Now,
		Table:  Table,
		New:    func() *backupsv1alpha1.BackupJob { return &backupsv1alpha1.BackupJob{} },
		Status: statusFields,
		Observe: func(ctx context.Context, job *backupsv1alpha1.BackupJob) (Observed, *reconcileContext, error) {
			o, err := r.observe(ctx, job)
			return o.state, &reconcileContext{Reconciler: r, observation: o, job: job}, err
		},
		OnObserveError:   onObserveError,
		ObserveDeadline:  observeDeadline,
		Abandon:          abandon,
		OnActionError:    onActionError,
		UpdateStatus:     updateStatus,
		AfterStatusPatch: r.afterStatusPatch,
		Deadline:         Observed.requeueDeadline,
	}
}

func (r *Reconciler) limits() Limits {
	return Limits{
		Deadline:    cmp.Or(r.Deadline, DefaultDeadline),
		Bootstrap:   defaultBootstrap,
		QuorumGrace: defaultQuorumGrace,
		Queue:       cmp.Or(r.QueueLimit, lock.DefaultQueueLimit),
		SlowAfter:   snapshots.DiagnoseAfter,
		MaxRunning:  cmp.Or(r.MaxRunning, DefaultMaxRunning),
	}
}

// Started returns a job and the driver that started it. The job is nil if it cannot be read, or is not for an etcd.
// Package cozystack calls this method through an optional interface, to detect Cozystack's built-in driver.
func (r *Reconciler) Started(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.JobOwner) {
	job := &backupsv1alpha1.BackupJob{}
	if err := r.Get(ctx, key, job); err != nil {
		return nil, cozystack.Unclaimed
	}
	if !backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) {
		return nil, cozystack.Unclaimed
	}
	return job, cozystack.BackupJobOwner(job)
}
