package targets

import (
	"context"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// DeletedAmong takes control planes of the restored Backup that do not exist. It returns the UIDs of those whose deletion
// the controller's record, a Backup or the change log shows. Their absence alone proves nothing: after the loss of a
// Kubernetes cluster, all of them are absent.
//
// With an error, it returns what it has found until then.
func (r Resolver) DeletedAmong(ctx context.Context, owners []life.Identity) (uids []string, _ error) {
	backups, err := r.listBackups(ctx)
	slices.SortFunc(backups, func(a, b backupsv1alpha1.Backup) int { return a.Spec.TakenAt.Compare(b.Spec.TakenAt.Time) })

	var open []life.Identity
	for _, owner := range owners {
		if r.deletionIsRecorded(owner) || r.backupsShowDeletion(backups, owner) {
			uids = append(uids, owner.UID)
		} else {
			open = append(open, owner)
		}
	}
	if err != nil || len(open) == 0 {
		return uids, err
	}
	inLog, err := r.deletedInLog(ctx, backups, open)
	return append(uids, inLog...), err
}

// deletionIsRecorded reports whether the controller has seen the deletion. If that was before a recovery target, a successor
// may have taken the prefix by then, which only the log shows.
func (r Resolver) deletionIsRecorded(owner life.Identity) bool {
	return slices.ContainsFunc(clusterspec.Deletions(r.Cluster), func(deletion clusterspec.Deletion) bool {
		mayHaveSuccessor := r.Checkpoint.Source.Log != nil && !deletion.At.After(r.Checkpoint.DataAt())
		return deletion.UID == owner.UID && !mayHaveSuccessor
	})
}

// backupsShowDeletion reports whether a Backup that is not older than the restored state lists a control plane as being
// deleted, or lists none with its schema. The latter counts only on an EtcdCluster that has served the control plane,
// because one that a disaster recovery has created begins without any. The Backups must be in order.
func (r Resolver) backupsShowDeletion(backups []backupsv1alpha1.Backup, owner life.Identity) bool {
	servedBy := map[string]bool{}
	for i := range backups {
		backup := &backups[i]
		cluster := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID]
		listed := backupstrategy.ControlPlanesIn(backup)
		entry, isListed := listed.WithUID(owner.UID)
		if isListed && cluster != "" {
			servedBy[cluster] = true
		}

		prefixIsUnused := listed.Recorded() && !isListed && !listed.HasSchema(owner.Schema)
		hasLeft := servedBy[cluster] && prefixIsUnused
		showsDeletion := entry.Deleting || hasLeft
		isLater := !backup.Spec.TakenAt.Time.Before(r.Checkpoint.DataAt())
		if isLater && showsDeletion {
			return true
		}
	}
	return false
}

// deletedInLog returns the UIDs of the control planes whose keys Kamaji has deleted. It reads only the log of the newest
// base, which is itself the evidence of any earlier deletion. The Backups must be in order.
func (r Resolver) deletedInLog(ctx context.Context, backups []backupsv1alpha1.Backup, owners []life.Identity) ([]string, error) {
	base := newestBase(backups)
	if base == nil {
		return nil, nil
	}
	source, err := r.SourceOf(ctx, base)
	if err != nil {
		return nil, err
	}

	restored := r.Checkpoint.Verified.Revision
	wipes := &changelogstate.Wipes{}
	// lastStart has the last revision, up to the restored one, in which a whole control plane appeared below a schema.
	lastStart := map[backupstrategy.Schema]int64{}
	end, err := r.readLog(ctx, source, changelog.Target{Latest: true}, func(revision changelog.Revision) error {
		wipes.Observe(revision)
		for _, event := range revision.Events {
			schema, path := changelogstate.SplitKey(event.Key)
			makesWhole := !event.Deleted && len(path) > 0 && life.ProvesWhole(path[1:])
			if makesWhole && revision.Number <= restored {
				lastStart[backupstrategy.Schema(schema)] = revision.Number
			}
		}
		return nil
	})
	// A log that ends before the restored state does not show whose keys that state has.
	if err != nil || end.Revision < restored {
		return nil, err
	}

	var uids []string
	for _, owner := range owners {
		isFinal := func(deletion changelogstate.Deletion) bool { return deletion.Revision > lastStart[owner.Schema] }
		if slices.ContainsFunc(wipes.Deletions(owner.Schema), isFinal) {
			uids = append(uids, owner.UID)
		}
	}
	return uids, nil
}

func newestBase(ordered []backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	for i := range slices.Backward(ordered) {
		if _, mayBeBase := changelogstate.SnapshotOf(&ordered[i]); mayBeBase {
			return &ordered[i]
		}
	}
	return nil
}
