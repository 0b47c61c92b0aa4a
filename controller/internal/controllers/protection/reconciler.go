// Package protection checks each etcd periodically, stores its assessment in an EtcdProtection, and renews a Lease that
// shows which EtcdProtections are current.
//
// It has two controllers. The checker makes checks and inspections. A check connects to the members of an etcd, and an
// inspection reads the etcd's certificates. The checker keeps the results in memory. The Reconciler combines these
// results with the objects of a namespace, and writes the namespace's EtcdProtections.
package protection

import (
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups=protection.cozy-etcd.io,resources=etcdprotections,verbs=get;list;watch;create;patch;delete

// Reconciler reconciles all EtcdProtections of a namespace at once, because Backups and RestoreJobs do not name their
// etcd in their metadata.
type Reconciler struct {
	deps.Common
	// Kamaji adds the indexes of DataStores and control planes to the cache.
	Kamaji *kamaji.Index
	// Probe makes one new connection to a member.
	Probe func(context.Context, etcd.Target) etcd.ProbeResult
	// Inventory summarizes the Backups, because only their metadata is cached.
	Inventory *inventory.Inventory
	// OutdatedApplications is set if the controller maintains KubernetesProtections. It gets the namespaces whose
	// EtcdProtections are not current, and returns the UIDs of the KubernetesProtections that are not current.
	OutdatedApplications func(ctx context.Context, outdatedEtcds []string) ([]string, error)
	// Namespace is the controller's own namespace.
	Namespace string

	// unservedKinds has the discovery error of each optional kind that the API server does not serve. The key is the Go
	// type of the kind's list.
	unservedKinds map[string]error
	checker       *checker
	backups       *inventory.View[*assessment.BackupCache]

	// mu guards the following fields.
	mu sync.Mutex
	// started is set by the first reconcile, which shows that all watches have synced.
	started bool
	// pending has, for each namespace, the time of the oldest change that no reconcile has taken over yet.
	pending map[string]time.Time
	// assessing is the time that the running reconcile has taken from pending. If nothing was pending, it is the start
	// of that reconcile. It is zero between two reconciles. Only one reconcile runs at a time.
	assessing time.Time
	// failed has the namespaces whose last reconcile has failed. The Lease excludes them instead of waiting for them.
	failed sets.Set[string]
}

// Reconcile implements reconcile.Reconciler. It sends no request to the API server unless a Backup or an assessment
// has changed.
func (r *Reconciler) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	namespace := request.Namespace
	now := r.Now()

	r.beginAssessment(namespace)
	etcds, err := r.assessAndStore(ctx, namespace, now)
	r.endAssessment(namespace, err)

	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		// A namespace that is being deleted accepts no new object, so a retry cannot help.
		return reconcile.Result{}, nil
	}
	if err != nil {
		return reconcile.Result{}, err
	}
	return reconcile.Result{RequeueAfter: untilFirstExpiry(etcds, now)}, nil
}

// untilFirstExpiry returns the time until just after the first of the assessments expires, or zero if none expires.
func untilFirstExpiry(etcds []*assessment.Etcd, now time.Time) time.Duration {
	var shortest time.Duration
	for _, assessed := range etcds {
		if assessed.Expires.IsZero() {
			continue
		}
		remaining := assessed.Expires.Sub(now) + time.Second
		if shortest == 0 || remaining < shortest {
			shortest = remaining
		}
	}
	return shortest
}

// assessAndStore makes the namespace's EtcdProtections match its etcds. It returns the etcds even if a write has
// failed.
func (r *Reconciler) assessAndStore(ctx context.Context, namespace string, now time.Time) ([]*assessment.Etcd, error) {
	backups, err := r.backups.Get(ctx, namespace)
	if err != nil {
		return nil, err
	}

	var list protectionv1alpha1.EtcdProtectionList
	if err := r.Cached.List(ctx, &list, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("list EtcdProtections: %w", err)
	}
	existing := map[string]*protectionv1alpha1.EtcdProtection{}
	for i := range list.Items {
		existing[list.Items[i].Name] = &list.Items[i]
	}

	// A check may end at any time. So the results of each etcd are fetched only once, and are stored together with the
	// assessment that they have led to.
	results := map[string]checkResults{}
	evidenceOf := func(key client.ObjectKey) assessment.Evidence {
		results[key.Name] = r.checker.resultsOf(key, existing[key.Name])
		return results[key.Name].evidence()
	}
	// Any list that fails makes the assessment fail, instead of leaving out a part of it.
	tolerateNothing := func(_ string, err error) error { return err }

	source := assessment.Source{
		Each:       r.eachIn(namespace),
		EachBackup: r.Inventory.Each,
		Reader:     r.Uncached,
		Tolerate:   tolerateNothing,
		Evidence:   evidenceOf,
		Backups:    backups,
		Redact:     true, // hides the names of control planes in other namespaces
		Now:        now,
	}
	etcds, err := source.Assess(ctx, namespace)
	if err != nil {
		return nil, err
	}
	return etcds, r.storeProtections(ctx, etcds, existing, results)
}
