// Package changelogs runs the controller's side of change logs. For each etcd it tells the writer what to record (assign.go), records
// Backups as bases (bases.go), requests a base when the log has none or an outdated one (request.go), and reports the windows
// (report.go). Another controller audits the logs (audit.go), and deletes what no base needs (sweep.go). Two small controllers note in the
// ledger when a control plane gets new keys (keys.go), and which segments are missing (holes.go). Another applies changeLog.retention
// (retention.go), and deletes the log before it (trim.go).
package changelogs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// recheck is the interval for an etcd whose log is not current. One that is current is reconciled when its head moves, or fails to.
const recheck = time.Minute

// Store opens and audits the logs in the object store.
type Store interface {
	LogDirectory(ctx context.Context, namespace string, source location.Source) (changelog.Directory, error)
	CheckExists(ctx context.Context, namespace string, source location.Source, object verifier.StagedSnapshot) error
	// Audit waits for a worker, and returns how the first snapshot plus the log differs from the second, or "".
	Audit(ctx context.Context, namespace string, previous, next location.Source, t verifier.Task,
		log func(context.Context) (worker.AuditedLog, error)) (finding string, err error)
}

// Reconciler reconciles the change log of one etcd. Its requests name the application.
type Reconciler struct {
	client.Client // reads from a cache, except for Backups
	// Reader reads from the API server, and Metadata is a cache of Backup metadata.
	Reader, Metadata client.Reader
	// Namespace is the controller's.
	Namespace   string
	Sources     location.Resolver
	Store       Store
	Credentials *credentials.Copier
	Events      events.EventRecorder
	Now         func() time.Time
	Concurrency int
	// Kamaji means that the API server serves TenantControlPlanes.
	Kamaji bool
	// Wrap is optional middleware around each reconciler.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	memories sync.Map // of *memory, by application
	restored sync.Map // has the applications whose segments are to be listed in full, because a restore has ended
	key      signingKey
}

// memory saves requests between the reconciles of one etcd. Losing it changes no result.
type memory struct {
	destinations map[string]rendered // by BackupClass
	refreshed    time.Time           // when the copy of the S3 credentials was last refreshed
	exported     exported
}

// etcd is what one reconcile knows about an application. Its steps keep it up to date with their writes.
type etcd struct {
	key     client.ObjectKey
	now     time.Time
	state   logstate.State
	stored  bool                       // the state has a ConfigMap
	cluster *unstructured.Unstructured // nil if there is none
	plans   []planSettings             // those that take bases come first
	// backups share their maps with the cache.
	backups []metav1.PartialObjectMetadata
	memory  *memory
	// crowded means that the request for a base waits for those of other etcds.
	crowded bool
	// outdated means that the open log has a base, but none with the current keys and users.
	outdated bool
}

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;backupclasses;backupjobs;backups,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get;list;watch

// Reconcile implements reconcile.Reconciler. While nothing but the head changes, it reads only caches and writes nothing.
func (r *Reconciler) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	e, err := r.observe(ctx, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}
	// A step that fails holds up neither the others nor the report, which shows the error.
	err = errors.Join(r.assign(ctx, e), r.recordBases(ctx, e), r.updateWindows(ctx, e), r.requestBase(ctx, e))
	h := e.health(err)
	e.export(h)
	if err := errors.Join(err, r.report(ctx, e, h)); err != nil {
		return reconcile.Result{}, err
	}
	switch {
	case !slices.ContainsFunc(e.plans, planSettings.concerned):
		r.memories.Delete(e.key)
		return reconcile.Result{}, nil
	case e.outdated:
		return reconcile.Result{RequeueAfter: settleTime}, nil
	case h.reason == backupsv1alpha1.ReasonChangeLogCurrent:
		return reconcile.Result{RequeueAfter: e.lagsAt().Sub(e.now) + time.Second}, nil
	}
	return reconcile.Result{RequeueAfter: recheck}, nil
}

func (r *Reconciler) observe(ctx context.Context, key client.ObjectKey) (e *etcd, err error) {
	remembered, _ := r.memories.LoadOrStore(key, &memory{destinations: map[string]rendered{}})
	e = &etcd{key: key, now: r.Now()}
	e.memory, _ = remembered.(*memory)
	if e.state, e.stored, err = logstate.Get(ctx, r.Client, r.Namespace, key.Namespace, key.Name); err != nil {
		return nil, err
	}
	if e.backups, err = logstate.Backups(ctx, r.Metadata, key); err != nil {
		return nil, err
	}
	if e.cluster, err = lineage.RunningCluster(ctx, r.Client, key.Namespace, key.Name); err != nil {
		return nil, err
	}
	if err := r.observePlans(ctx, e); err != nil {
		return nil, fmt.Errorf("read the Plans of %s: %w", key, err)
	}
	return e, nil
}

// openLog returns the log that is still being written, or nil. One that the assignment has ended does not count, even if no writer has
// noticed.
func (e *etcd) openLog() *logstate.Log {
	if e.state.Outdated() != "" {
		return nil
	}
	return e.state.Logs.Open
}

// lagsAt returns when the open log counts as lagging, unless its head moves.
func (e *etcd) lagsAt() time.Time {
	return e.state.Logs.Open.Head.Through.Add(logstate.MaxLag(e.state.Assignment.FlushInterval.Duration))
}

func (e *etcd) lagging() bool { return e.openLog() != nil && e.now.After(e.lagsAt()) }

func (e *etcd) scaledToZero() bool { return e.cluster != nil && etcdv1alpha2.Parked(e.cluster) }

// bases returns the annotations that read accepts, oldest first.
func bases(backups []metav1.PartialObjectMetadata, read func(metav1.Object) (logstate.Base, bool)) []logstate.Base {
	var found []logstate.Base
	for i := range backups {
		if b, ok := read(&backups[i]); ok {
			found = append(found, b)
		}
	}
	slices.SortFunc(found, logstate.CompareBases)
	return found
}

// hasBase reports whether a restore can reach the end of the log from one of its bases.
func (e *etcd) hasBase(logID string) bool {
	return slices.ContainsFunc(bases(e.backups, logstate.OfferedBase), func(b logstate.Base) bool {
		return b.LogID == logID && !logstate.Interrupted(b.Cause)
	})
}
