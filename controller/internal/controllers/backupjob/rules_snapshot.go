package backupjob

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=create;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch

// snapshotRules apply once the snapshot was created. From then on, changes to the class and the strategy have no effect.
var snapshotRules = []rule{
	statemachine.On("SnapshotForeign", func(s Observed) bool { return s.Snapshot.Exists && !s.Snapshot.Owned }, func(s Observed) Decision {
		return decide.Fail(backupsv1alpha1.ReasonSnapshotForeign,
			"EtcdSnapshot %q exists and is not controlled by this BackupJob: remove it and create another BackupJob",
			s.Snapshot.Name).With(StageSnapshot)
	}),
	statemachine.On("SnapshotGone", func(s Observed) bool {
		return s.Snapshot.Requested && !s.Snapshot.Exists || s.Snapshot.Deleting && !s.complete()
	}, func(s Observed) Decision {
		return decide.Fail(backupsv1alpha1.ReasonSnapshotGone,
			"EtcdSnapshot %q was deleted before its Backup was created: create another BackupJob", s.Snapshot.Name).With(StageSnapshot)
	}),
	statemachine.On("SnapshotFailed", func(s Observed) bool { return s.Snapshot.Phase == etcdv1alpha2.SnapshotFailed }, snapshotFailed),
	statemachine.On("ArtifactInvalid", func(s Observed) bool { return s.complete() && s.Snapshot.Invalid != "" }, func(s Observed) Decision {
		return decide.Fail(backupsv1alpha1.ReasonArtifactInvalid, "%s", s.Snapshot.Invalid).With(StageSnapshot)
	}),
	statemachine.On("BackupTaken", func(s Observed) bool { return s.complete() && s.Backup.Exists && !s.Backup.Owned }, backupExists),
	statemachine.On("StoreBackup", Observed.complete, func(s Observed) Decision {
		return succeeded(s).WithAction(action{Name: "StoreBackup", Do: (*reconcileContext).storeBackup})
	}),
	statemachine.On("SnapshotUnreachable", Observed.unreachable, snapshotUnreachable),
	statemachine.On("SnapshotSlow", func(s Observed) bool { return s.Snapshot.Exists && !s.Now.Before(s.slowAt()) }, snapshotSlow),
	statemachine.On("SnapshotRunning", func(s Observed) bool { return s.Snapshot.Exists }, func(s Observed) Decision {
		return decide.Wait(s.slowAt().Sub(s.Now), backupsv1alpha1.ReasonSnapshotRunning, runningMessage, s.Snapshot.Name).With(StageInProgress)
	}),
}

const runningMessage = "waiting for the etcd operator to complete EtcdSnapshot %q"

func (s Observed) slowAt() time.Time { return s.Snapshot.CreatedAt.Add(s.Limits.SlowAfter) }

func snapshotFailed(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonSnapshotFailed,
		"EtcdSnapshot %q failed: %s", s.Snapshot.Name, s.Snapshot.Detail).With(StageSnapshot)
}

// snapshotUnreachable fails the job, because it holds the lock that the remedy needs.
func snapshotUnreachable(s Observed) Decision {
	if s.Cluster.Corrupt {
		return decide.Fail(backupsv1alpha1.ReasonCorruptAlarm, "%s", corruptMessage(s.Cluster.CorruptMember)).With(StageSnapshot)
	}
	return decide.Fail(backupsv1alpha1.ReasonQuorumLost,
		"EtcdSnapshot %q is cancelled, because %s", s.Snapshot.Name, s.unavailableMessage()).With(StageSnapshot)
}

func snapshotSlow(s Observed) Decision {
	reason := backupsv1alpha1.ReasonSnapshotRunning
	if s.Snapshot.Phase == "" || s.Snapshot.Phase == etcdv1alpha2.SnapshotPending {
		reason = backupsv1alpha1.ReasonSnapshotPending
	}
	detail := cmp.Or(strings.TrimPrefix(s.Snapshot.Detail, "; "), "the etcd operator has not reported a status: check that it is running")
	if s.Cluster.Found && !s.Cluster.Quorum.CanServe() {
		detail += "; " + s.unavailableMessage()
	}
	return decide.Wait(recheck, reason, "EtcdSnapshot %q is still %s after %s: %s",
		s.Snapshot.Name, cmp.Or(s.Snapshot.Phase, "without a phase"), s.Limits.SlowAfter, detail).With(StageSnapshot)
}

// storeBackup creates the Backup of a complete snapshot, or completes its status.
func (p *reconcileContext) storeBackup(ctx context.Context) error {
	request, err := backupstrategy.BackupOf(p.job, p.snapshot)
	if err != nil {
		return err
	}
	manager := p.snapshotManager(&p.observation)
	request.TakenAt = manager.TakenAt(ctx, request)
	return manager.CreateBackup(ctx, request)
}
