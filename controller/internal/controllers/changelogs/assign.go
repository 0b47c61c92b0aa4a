package changelogs

import (
	"context"
	"reflect"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

const (
	// refreshInterval limits how often the S3 credentials are copied again for a log that is not advancing.
	refreshInterval = 5 * time.Minute
	// refreshIntervalAfterFailure applies while the writer reports a problem, which may be a revoked key.
	refreshIntervalAfterFailure = 10 * time.Second
)

// updateLineage starts a new lineage if the writer has seen the revision of the running cluster go back.
func (r *Reconciler) updateLineage(ctx context.Context, e *observedEtcd) error {
	if !e.state.NeedsNewLineage() || e.cluster == nil {
		return nil
	}
	assigned := e.state.Assignment
	if assigned.ClusterUID != string(e.cluster.GetUID()) || assigned.Lineage != lineage.OfCluster(e.cluster) {
		return nil
	}
	return lineage.StartNext(ctx, r.Client, e.cluster)
}

// assign saves the assignment, which tells the writer which cluster to record and where to store the log. It also saves
// the names and the retention of the Plans that enable the log. Before that, it makes sure that the writer has its
// signing key and S3 credentials.
func (r *Reconciler) assign(ctx context.Context, e *observedEtcd) error {
	desired := e.desiredState()
	assignmentChanged := !reflect.DeepEqual(desired.Assignment, e.state.Assignment)
	if desired.Assignment != nil {
		if err := r.prepareForWriter(ctx, e, desired.Assignment.Destination, assignmentChanged); err != nil {
			return err
		}
	}

	plansChanged := !slices.Equal(desired.Ledger.Plans, e.state.Ledger.Plans)
	retentionChanged := desired.Ledger.Retention != e.state.Ledger.Retention
	ledgerChanged := plansChanged || retentionChanged
	// Only an assignment creates the ConfigMap, so that a Plan without an etcd creates nothing in the controller's
	// namespace.
	updatesLedger := ledgerChanged && e.hasConfigMap
	if assignmentChanged || updatesLedger {
		return r.saveState(ctx, e, desired)
	}
	return nil
}

// prepareForWriter makes sure that the signing key and the S3 credentials exist. It copies the credentials for a new
// assignment. While the log is stuck, it copies them again, because they may have been rotated.
func (r *Reconciler) prepareForWriter(
	ctx context.Context, e *observedEtcd, destination backupstrategy.Destination, assignmentChanged bool,
) error {
	if _, err := r.signer(ctx); err != nil {
		return err
	}

	if !assignmentChanged && !e.credentialsRefreshDue() {
		return nil
	}

	if err := r.Credentials.Refresh(ctx, e.key.Namespace, destination); err != nil {
		return err
	}
	e.memory.credentialsRefreshed = e.now
	return nil
}

func (e *observedEtcd) credentialsRefreshDue() bool {
	sinceRefresh := e.now.Sub(e.memory.credentialsRefreshed)
	if e.writerFailing() {
		return sinceRefresh >= refreshIntervalAfterFailure
	}
	stuck := e.openLog() == nil || e.lagging()
	return stuck && sinceRefresh >= refreshInterval
}

// desiredState returns a copy of the state with the assignment, the Plans and the retention that the settings ask for.
// If several Plans enable the log, the shortest flush interval and the longest retention apply.
func (e *observedEtcd) desiredState() changelogstate.State {
	var planNames []string
	var flushIntervals []time.Duration
	var retention time.Duration
	for _, p := range e.plans {
		if p.Enabled {
			planNames = append(planNames, p.plan.Name)
			flushIntervals = append(flushIntervals, p.FlushInterval)
			retention = max(retention, p.Retention)
		}
	}

	desired := e.state
	desired.Ledger.Plans = planNames
	desired.Ledger.Retention.Duration = retention
	desired.Assignment = nil
	if len(planNames) > 0 && e.cluster != nil {
		desired.Assignment = &changelogstate.Assignment{
			ClusterUID: string(e.cluster.GetUID()),
			Lineage:    lineage.OfCluster(e.cluster),
			// The Plans are sorted so that the first one decides the destination: see agreeOnOneLog.
			Destination:   e.plans[0].destination,
			FlushInterval: metav1.Duration{Duration: slices.Min(flushIntervals)},
		}
	}
	return desired
}
