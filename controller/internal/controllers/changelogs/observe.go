package changelogs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// observedEtcd is what one reconcile knows about an application. The steps of the reconcile keep it up to date with
// their own writes.
type observedEtcd struct {
	key   client.ObjectKey
	now   time.Time
	state changelogstate.State
	// hasConfigMap means that the state's ConfigMap existed when the reconcile began.
	hasConfigMap bool
	// cluster is nil if the application has no EtcdCluster.
	cluster *unstructured.Unstructured
	// applicationDeleted means that the Kubernetes application which owns the etcd is being deleted. Only retention
	// reads it.
	applicationDeleted bool
	// plans are the application's Plans. The first Plan decides the log's destination, and takes the requested bases.
	plans []planSettings
	// backups share their maps with the cache, so these maps must not be modified.
	backups []metav1.PartialObjectMetadata
	memory  *etcdMemory

	// queueFull means that no base was requested, because too many bases of other etcds wait for a snapshot slot.
	queueFull bool
	// baseOutdated means that the open log has a base, but no base with the current keys and users.
	baseOutdated bool
}

// etcdMemory is what the controller keeps between the reconciles of one etcd, to avoid repeating API requests. Losing
// it changes no result.
type etcdMemory struct {
	// destinations are the rendered destinations, by the name of the BackupClass.
	destinations map[string]renderedDestination
	// credentialsRefreshed is when the copy of the S3 credentials was last refreshed.
	credentialsRefreshed time.Time
	// exportedGauges has the gauges that were last set for the etcd, each with the label of its gaugeValue.
	exportedGauges map[*prometheus.GaugeVec]string
}

func newEtcdMemory() *etcdMemory {
	return &etcdMemory{destinations: map[string]renderedDestination{}}
}

// observe reads the state, Backups, EtcdCluster and Plans of an application from the caches.
func (r *Reconciler) observe(ctx context.Context, key client.ObjectKey) (*observedEtcd, error) {
	entry, _ := r.memories.LoadOrStore(key, newEtcdMemory())
	memory, _ := entry.(*etcdMemory)
	e := &observedEtcd{key: key, now: r.Now(), memory: memory}

	var err error
	e.state, e.hasConfigMap, err = r.readState(ctx, r.Client, key)
	if err != nil {
		return nil, err
	}
	e.backups, err = changelogstate.Backups(ctx, r.Cached, key)
	if err != nil {
		return nil, err
	}
	e.cluster, err = lineage.RunningCluster(ctx, r.Client, key.Namespace, key.Name)
	if err != nil {
		return nil, err
	}
	if err := r.observePlans(ctx, e); err != nil {
		return nil, fmt.Errorf("read the Plans of %s: %w", key, err)
	}
	return e, nil
}

// logEnabled reports whether a Plan enables the change log. Such Plans are sorted first.
func (e *observedEtcd) logEnabled() bool {
	return len(e.plans) > 0 && e.plans[0].Enabled
}

// logConfigured reports whether a Plan enables the change log, or has invalid settings for it.
func (e *observedEtcd) logConfigured() bool {
	return slices.ContainsFunc(e.plans, func(p planSettings) bool { return p.Enabled || p.invalid() })
}

// openLog returns the log that is still being written, or nil. A log that no longer matches the assignment does not
// count, even if the writer has not ended it yet.
func (e *observedEtcd) openLog() *changelogstate.Log {
	if e.state.Outdated() != "" {
		return nil
	}
	return e.state.Logs.Open
}

// lagsAt returns when the open log will count as lagging, unless its head moves. There must be an open log.
func (e *observedEtcd) lagsAt() time.Time {
	maxLag := changelogstate.MaxLag(e.state.Assignment.FlushInterval.Duration)
	return e.state.Logs.Open.Head.Through.Add(maxLag)
}

func (e *observedEtcd) writerFailing() bool {
	return e.state.Logs.Problem != ""
}

func (e *observedEtcd) lagging() bool {
	return e.openLog() != nil && e.now.After(e.lagsAt())
}

func (e *observedEtcd) scaledToZero() bool {
	return e.cluster != nil && etcdv1alpha2.Parked(e.cluster)
}

// hasBase reports whether a restore can reach the end of a log from one of its bases.
func (e *observedEtcd) hasBase(logID string) bool {
	for _, base := range sortedBases(e.backups, changelogstate.OfferedBase) {
		if base.LogID == logID && !changelogstate.Interrupted(base.Cause) {
			return true
		}
	}
	return false
}

// sortedBases returns the bases among some Backups, oldest first. baseOf decides which Backups count: it is
// changelogstate.BaseOf, changelogstate.UsableBase or changelogstate.OfferedBase.
func sortedBases(
	backups []metav1.PartialObjectMetadata, baseOf func(metav1.Object) (changelogstate.Base, bool),
) []changelogstate.Base {
	var bases []changelogstate.Base
	for i := range backups {
		if base, ok := baseOf(&backups[i]); ok {
			bases = append(bases, base)
		}
	}
	slices.SortFunc(bases, changelogstate.CompareBases)
	return bases
}
