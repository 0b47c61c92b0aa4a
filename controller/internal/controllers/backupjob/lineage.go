package backupjob

import (
	"context"
	"strconv"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// history identifies the Backups whose revisions can be compared: those of one EtcdCluster and one lineage.
type history struct{ clusterUID, lineage string }

// newestRevisions has the revision of the newest Backup of each history in a namespace.
type newestRevisions map[history]int64

// collectRevisions ignores safety snapshots. They are taken without this check, so they could hide a loss.
func collectRevisions(context.Context, string) (inventory.Collector[newestRevisions], error) {
	revisions := newestRevisions{}
	takenAt := map[history]time.Time{}
	add := func(backup *backupsv1alpha1.Backup) {
		facts := backupstrategy.FactsOf(backup.Spec.DriverMetadata)
		key := history{clusterUID: facts.ClusterUID, lineage: lineage.OfBackup(backup, nil)}
		revision, err := strconv.ParseInt(facts.Revision, 10, 64)
		if err == nil && facts.SafetyFor == "" && !backup.Spec.TakenAt.Time.Before(takenAt[key]) {
			revisions[key] = revision
			takenAt[key] = backup.Spec.TakenAt.Time
		}
	}
	return inventory.Collector[newestRevisions]{Add: add, Summary: func() newestRevisions { return revisions }}, nil
}

// updateLineage starts a new lineage if etcd's revision is below that of its newest Backup, or below the one that a
// restore has started it at. Otherwise the Backups of an emptied etcd would make those with the data expire. reported
// is the revision in a member's status, or 0.
func (rc *reconcileContext) updateLineage(ctx context.Context, reported int64) error {
	cluster := rc.rawCluster
	uid := string(cluster.GetUID())
	revisions, err := rc.revisions.Get(ctx, cluster.GetNamespace())
	if err != nil {
		return err
	}

	// If the next lineage has a Backup, the cluster has lost its annotation, as by helm upgrade --force.
	for revisions[history{clusterUID: uid, lineage: lineage.Next(cluster)}] > 0 {
		if err := lineage.StartNext(ctx, rc.Client, cluster); err != nil {
			return err
		}
	}

	ofNewestBackup := revisions[history{clusterUID: uid, lineage: lineage.OfCluster(cluster)}]
	recorded := max(ofNewestBackup, lineage.StartRevision(cluster))
	if reported >= recorded {
		return nil
	}
	if reported == 0 {
		// A member may be restarting. But if only the controller cannot reach etcd, backups must continue.
		if rc.state.hasReached(rc.state.startTime().Add(rc.state.Limits.QuorumGrace)) {
			return nil
		}
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForQuorum, "no member reports etcd's revision")
	}

	// The member may only lag.
	current, err := rc.snapshotManager(&rc.observation).Revision(ctx, cluster)
	if err != nil {
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForQuorum,
			"a member is behind revision %d, which etcd had reached, so etcd may have lost data: %w", recorded, err)
	}
	if current >= recorded {
		return nil
	}
	return lineage.StartNext(ctx, rc.Client, cluster)
}
