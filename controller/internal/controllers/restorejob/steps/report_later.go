package steps

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// laterState returns the end of the change log if it is later than the restored state, and otherwise nil.
func (rc *Context) laterState(ctx context.Context) (*report.LaterState, error) {
	cp := rc.Checkpoint
	if needsItsOwnState(cp) {
		return nil, nil
	}

	logs, hasLog, err := changelogstate.Get(ctx, rc.Uncached, rc.Checkpoints.Namespace, rc.Job.Namespace, cp.Application)
	if err != nil || !hasLog {
		return nil, err
	}
	newest, err := rc.newestStateOfLineage(ctx)
	if err != nil || newest.Base == nil {
		return nil, err
	}

	later := &report.LaterState{Time: newest.Base.End, Revision: newest.Base.EndRevision}
	if head := logs.Head(newest.Base.LogID); head != nil && newest.Target().Latest {
		later.Time = head.Through
		later.Revision = head.Stored
	}
	if later.Revision <= cp.Verified.Revision {
		return nil, nil
	}

	target := later.Target(newest.Target(), cp.DryRun)
	if flags, ok := joboptions.FlagsWithTarget(rc.Job, target); ok {
		later.Command = append([]string{"restore", newest.Backup}, flags...)
	}
	return later, nil
}

// needsItsOwnState reports whether no later state could serve the purpose of a restore.
func needsItsOwnState(cp *checkpoint.Checkpoint) bool {
	if cp.RecoveryTime == checkpoint.RecoveryLatest {
		return true
	}
	// An undelete only adds objects too.
	undoesDeletion := cp.AddOnly || cp.FromPrefix != "" || len(cp.IncludeControlPlanes) > 0
	undoesRestore := cp.Origin.SafetySnapshot
	return undoesDeletion || undoesRestore || cp.RequireUnmodified
}

// newestStateOfLineage returns the newest good state of the restored lineage. It is empty if there is none.
func (rc *Context) newestStateOfLineage(ctx context.Context) (changelogstate.StoredState, error) {
	list := &backupsv1alpha1.BackupList{}
	if err := rc.Uncached.List(ctx, list, client.InNamespace(rc.Job.Namespace)); err != nil {
		return changelogstate.StoredState{}, fmt.Errorf("list Backups: %w", err)
	}

	var states []goodstate.State
	var bases []changelogstate.Snapshot
	for i := range list.Items {
		backup := &list.Items[i]
		application := backup.Spec.ApplicationRef
		ofEtcd := backupstrategy.IsEtcdApplication(application) && application.Name == rc.Checkpoint.Application
		ofLineage := ofEtcd && lineage.OfBackup(backup, rc.Cluster) == rc.Checkpoint.Lineage
		if !ofLineage || !deletionmark.IsUsable(backup) {
			continue
		}
		states = append(states, goodstate.OfEtcd(backup))
		if base, usable := changelogstate.SnapshotOf(backup); usable {
			bases = append(bases, base)
		}
	}
	newest, _ := changelogstate.NewestState(states, bases)
	return newest, nil
}
