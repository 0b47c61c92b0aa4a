// Package backupjob runs BackupJobs of the Etcd strategy: one EtcdSnapshot and one Backup for each. STATES.md lists the states with their predicates.
package backupjob

import (
	"cmp"
	"context"
	"sync"
	"time"

	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lastbackup"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Defaults of the limits. The deadline leaves the operator's own 30 minutes for a snapshot Job, and a while for what comes before it.
const (
	DefaultDeadline    = 45 * time.Minute
	DefaultMaxRunning  = 10
	defaultBootstrap   = 30 * time.Minute
	defaultQuorumGrace = 2 * time.Minute
)

// Reconciler runs BackupJobs. Deadline and MaxRunning have the defaults above where they are 0.
type Reconciler struct {
	client.Client // reads from a cache, unstructured objects too
	// APIReader reads from the API server: Secrets, and what must not be stale.
	APIReader client.Reader
	// Backups knows by their metadata which Backups there are. It may be behind.
	Backups client.Reader
	Events  events.EventRecorder
	Etcd    etcd.Dialer
	// Credentials brings the platform's S3 credentials to the namespaces of jobs; nil does not.
	Credentials *credentials.Copier
	// MendCertificates lets snapshots add a name to a server certificate that lacks it.
	MendCertificates bool
	// Store is asked why a snapshot fails.
	Store snapshots.Store
	// Locks of the applications. Its Leases may come from a cache.
	Locks *lock.Store
	// Leases, where set, is the cache whose Leases wake the runs that wait.
	Leases cache.Cache
	Now    func() time.Time
	// Deadline of a run, from its startedAt.
	Deadline time.Duration
	// MaxRunning snapshots may be under way at once, over all namespaces.
	MaxRunning int
	// QueueLimit is how long a run waits for the lock before it starts; 0 means 24 hours.
	QueueLimit time.Duration
	// Concurrency of reconciles.
	Concurrency int
	// Wrap may put something between the queue and the reconciler; nil means nothing.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	slots  slots
	stores stores
	ages   lastbackup.Ages
	looks  credentials.Looks
	// flux and apps tell whether HelmReleases and Cozystack's own application API are served.
	flux, apps bool

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.BackupJob, Observed, *reconcileContext, Stage]
}

// reconcileContext is one look at a BackupJob.
type reconcileContext struct {
	*Reconciler
	observation
	job *backupsv1alpha1.BackupJob
}

// Reconcile makes one pass over one BackupJob.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.assemble)
	return r.operation.Reconcile(ctx, req)
}

func (r *Reconciler) assemble() {
	r.operation = statemachine.Operation[*backupsv1alpha1.BackupJob, Observed, *reconcileContext, Stage]{
		Client: r.Client, Now: r.Now, Table: Table,
		New: func() *backupsv1alpha1.BackupJob { return &backupsv1alpha1.BackupJob{} },
		Status: func(job *backupsv1alpha1.BackupJob) statemachine.Status {
			s := &job.Status
			return statemachine.Status{Phase: (*string)(&s.Phase), Phases: statemachine.JobPhases, StartedAt: &s.StartedAt, CompletedAt: &s.CompletedAt, Message: &s.Message, Conditions: &s.Conditions}
		},
		Observe: r.look,
		Hooks: statemachine.Hooks[*backupsv1alpha1.BackupJob, Observed, *reconcileContext, Stage]{
			OnObserveError: unread, ObserveDeadline: unreadDeadline, Abandon: abandon,
			OnActionError: overcome, UpdateStatus: show, AfterStatusPatch: r.tell, Deadline: Observed.lookBy,
		},
	}
}

func (r *Reconciler) look(ctx context.Context, job *backupsv1alpha1.BackupJob) (Observed, *reconcileContext, error) {
	o, err := r.observe(ctx, job)
	return o.seen, &reconcileContext{r, o, job}, err
}

func (r *Reconciler) limits() Limits {
	return Limits{
		Deadline: cmp.Or(r.Deadline, DefaultDeadline), Bootstrap: defaultBootstrap, QuorumGrace: defaultQuorumGrace, Quiet: snapshots.Quiet,
		MaxRunning: cmp.Or(r.MaxRunning, DefaultMaxRunning), Queue: cmp.Or(r.QueueLimit, lock.DefaultQueueLimit),
	}
}
