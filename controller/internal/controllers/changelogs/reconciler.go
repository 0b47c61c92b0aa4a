// Package changelogs runs the controller's side of change logs. Package changelogstate defines the terms that it uses, such
// as head, base, window and ledger.
//
// The package has five controllers:
//
//   - change-log reads the settings of an etcd's Plans (plans.go), and tells the writer what to record (assign.go). It
//     records Backups as bases (bases.go), keeps their windows up to date (windows.go), and requests a base if the log
//     has no current base (request.go). It reports the result on the Plans (report.go) and in metrics (metrics.go).
//   - change-log-audit checks that one base plus the log gives the next base (audit.go). It also deletes the logs that
//     have ended and have no base, which is called sweeping (sweep.go).
//   - change-log-retention decides which bases changeLog.retention expires (retention.go). It deletes the part of a log
//     that only expired bases need, which is called trimming (trim.go).
//   - change-log-segments looks for holes, which are ranges of a log whose segments are missing (holes.go).
//   - change-log-keys notes in the ledger when a control plane gets new keys (keys.go).
package changelogs

import (
	"context"
	"errors"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// recheck is the requeue interval for an etcd whose log is not current, or whose writer fails. Any other etcd is
// reconciled when the head moves, or when the head has failed to move in time.
const recheck = time.Minute

// Store opens and audits the logs in the object store.
type Store interface {
	// LogDirectory opens the folder with the logs and base records that are stored beside a snapshot.
	LogDirectory(ctx context.Context, namespace string, source location.Source) (changelog.Directory, error)
	// StoreSigningKeys stores the public signing keys in the bucket of a snapshot, if that is a private store.
	StoreSigningKeys(ctx context.Context, source location.Source, keys changelog.Keys, now time.Time) error
	// CheckExists returns an error if an object is missing from the store of a snapshot.
	CheckExists(ctx context.Context, namespace string, source location.Source, object snapshotinfo.StagedSnapshot) error
	// Audit waits for a worker, and returns how the previous snapshot plus the log differs from the next snapshot. It
	// returns "" if they are equal.
	Audit(ctx context.Context, namespace string, previous, next location.Source, t verifier.Task,
		log func(context.Context) (worker.AuditedLog, error)) (finding string, err error)
}

// Reconciler reconciles the change log of one etcd. Its requests name the application.
type Reconciler struct {
	deps.Common
	// Namespace is the controller's own namespace.
	Namespace   string
	Sources     location.Resolver
	Store       Store
	Credentials *credentials.Copier
	// RetentionNow is the clock by which bases expire.
	RetentionNow func() time.Time
	Concurrency  int
	// Kamaji means that the API server serves TenantControlPlanes.
	Kamaji bool

	// memories maps the key of an application to its *etcdMemory.
	memories sync.Map
	// fullListingDue has the keys of the applications whose segments are to be listed in full, because a restore has
	// ended.
	fullListingDue sync.Map
	signingKeys    signingKeyCache
}

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;backupclasses;backupjobs;backups,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get;list;watch

// Reconcile implements reconcile.Reconciler. While nothing but the head changes, it reads only caches and writes
// nothing.
func (r *Reconciler) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	e, err := r.observe(ctx, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}

	// A step that fails does not hold up the other steps. Nor does it hold up the report, which shows the error.
	stepsErr := errors.Join(
		r.updateLineage(ctx, e),
		r.assign(ctx, e),
		r.recordBases(ctx, e),
		r.updateWindows(ctx, e),
		r.requestBase(ctx, e),
	)
	health := e.health(stepsErr)
	e.exportMetrics(health)
	reportErr := r.reportOnPlans(ctx, e, health)
	if err := errors.Join(stepsErr, reportErr); err != nil {
		return reconcile.Result{}, err
	}

	switch {
	case !e.logConfigured():
		r.memories.Delete(e.key)
		return reconcile.Result{}, nil
	case e.baseOutdated:
		return reconcile.Result{RequeueAfter: settleTime}, nil
	case health.reason == backupsv1alpha1.ReasonChangeLogCurrent && !e.writerFailing():
		// A head that stops moving causes no event, so look again just after the log would start to lag.
		return reconcile.Result{RequeueAfter: e.lagsAt().Sub(e.now) + time.Second}, nil
	default:
		return reconcile.Result{RequeueAfter: recheck}, nil
	}
}

// auditAndSweep is the reconciler of the controller change-log-audit. It runs the next audit of an etcd, and then
// deletes the logs that nothing needs. Both steps are slow and not urgent.
func (r *Reconciler) auditAndSweep(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	auditAgain, err := r.auditNext(ctx, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}
	sweepAgain, err := r.sweep(ctx, req.NamespacedName)
	return reconcile.Result{RequeueAfter: sooner(auditAgain, sweepAgain)}, err
}

// sooner returns the shorter of two requeue intervals. An interval of 0 means that no requeue is needed.
func sooner(a, b time.Duration) time.Duration {
	switch {
	case a == 0:
		return b
	case b == 0:
		return a
	default:
		return min(a, b)
	}
}
