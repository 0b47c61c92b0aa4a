package backupjob

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=create;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch

// snapshotRules apply once the snapshot was created. From then on, changes to the class and the strategy have no
// effect.
var snapshotRules = []rule{
	statemachine.On("SnapshotForeign", Observed.hasForeignSnapshot, snapshotForeign),
	statemachine.On("SnapshotGone", Observed.snapshotWasDeleted, snapshotGone),
	statemachine.On("SnapshotFailed", Observed.snapshotHasFailed, snapshotFailed),
	statemachine.On("ArtifactInvalid", Observed.hasInvalidArtifact, artifactInvalid),
	statemachine.On("BackupTaken", Observed.backupNameWasTaken, backupExists),
	statemachine.On("StoreBackup", Observed.snapshotComplete, succeedWithBackup),
	statemachine.On("SnapshotUnreachable", Observed.snapshotCannotReachMembers, snapshotUnreachable),
	statemachine.On("SnapshotSlow", Observed.snapshotIsSlow, snapshotSlow),
	statemachine.On("SnapshotRunning", func(s Observed) bool { return s.Snapshot.Exists }, snapshotRunning),
}

const runningMessage = "waiting for the etcd operator to complete EtcdSnapshot %q"

// hasForeignSnapshot reports whether an EtcdSnapshot that the job does not control has the name of the job's snapshot.
func (s Observed) hasForeignSnapshot() bool {
	return s.Snapshot.Exists && !s.Snapshot.Owned
}

// snapshotWasDeleted reports whether the snapshot is gone, or is being deleted without being complete. A complete
// snapshot that is being deleted can still get its Backup.
func (s Observed) snapshotWasDeleted() bool {
	gone := s.Snapshot.Requested && !s.Snapshot.Exists
	cancelled := s.Snapshot.Deleting && !s.snapshotComplete()
	return gone || cancelled
}

func (s Observed) snapshotHasFailed() bool {
	return s.Snapshot.Phase == etcdv1alpha2.SnapshotFailed
}

func (s Observed) hasInvalidArtifact() bool {
	return s.snapshotComplete() && s.Snapshot.Invalid != ""
}

// backupNameWasTaken reports whether the snapshot is complete, but another Backup has taken the job's name meanwhile.
func (s Observed) backupNameWasTaken() bool {
	return s.snapshotComplete() && s.hasForeignBackup()
}

// snapshotCannotReachMembers reports whether the Pod of a slow snapshot has no ready member to connect to, and waiting
// will not change that.
func (s Observed) snapshotCannotReachMembers() bool {
	if !s.snapshotUnfinished() {
		return false
	}
	clusterIsDown := s.Cluster.Found && s.lacksQuorum()
	if !clusterIsDown {
		return false
	}
	alarmIsOn := s.Cluster.Full || s.Cluster.Corrupt
	return alarmIsOn || s.outageIsLasting() || s.membersStayedUnready()
}

// membersStayedUnready reports whether the members' own conditions have shown no quorum for the grace period, counted
// from the snapshot's creation at the earliest. The members' conditions are needed, because the operator may leave the
// cluster's status unchanged after all members are lost.
func (s Observed) membersStayedUnready() bool {
	if s.Cluster.EndedPods > 0 {
		// The members return with their data when the Pods are recreated.
		return false
	}
	since := s.Cluster.Quorum.LostAt
	if s.Snapshot.CreatedAt.After(since) {
		since = s.Snapshot.CreatedAt
	}
	return s.hasReached(since.Add(s.Limits.QuorumGrace))
}

// slowAt returns the time from which the snapshot counts as slow, and is diagnosed.
func (s Observed) slowAt() time.Time { return s.Snapshot.CreatedAt.Add(s.Limits.SlowAfter) }

func (s Observed) snapshotIsSlow() bool {
	return s.Snapshot.Exists && s.hasReached(s.slowAt())
}

func snapshotForeign(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonSnapshotForeign,
		"EtcdSnapshot %q exists and is not controlled by this BackupJob: remove it and create another BackupJob",
		s.Snapshot.Name).
		With(StageSnapshot)
}

func snapshotGone(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonSnapshotGone,
		"EtcdSnapshot %q was deleted before its Backup was created: create another BackupJob", s.Snapshot.Name).
		With(StageSnapshot).
		WithAction(recordCancellation)
}

func snapshotFailed(s Observed) Decision {
	failure := decide.Fail(backupsv1alpha1.ReasonSnapshotFailed,
		"EtcdSnapshot %q failed: %s", s.Snapshot.Name, s.Snapshot.Detail).
		With(StageSnapshot)
	if s.Snapshot.Held {
		// The rule Release records the snapshot.
		return failure
	}
	// The EtcdCluster was deleted. The operator then fails the snapshot even if the upload has finished.
	return failure.WithAction(recordCancellation)
}

func artifactInvalid(s Observed) Decision {
	return s.keepingObject(decide.Fail(backupsv1alpha1.ReasonArtifactInvalid, "%s", s.Snapshot.Invalid)).
		With(StageSnapshot)
}

func succeedWithBackup(s Observed) Decision {
	store := func(rc *reconcileContext, ctx context.Context) error {
		err := rc.storeBackup(ctx)
		if fault.ClassOf(err) == fault.Terminal {
			return fmt.Errorf("%w; the snapshot was uploaded to %s", err, s.Snapshot.URI)
		}
		return err
	}
	return succeeded(s).WithAction(action{Name: "StoreBackup", Do: store})
}

// snapshotUnreachable fails the job instead of waiting, because the job holds the etcd's lock, which a restore or a
// repair of the cluster needs.
func snapshotUnreachable(s Observed) Decision {
	if s.Cluster.Corrupt {
		return decide.Fail(backupsv1alpha1.ReasonCorruptAlarm, "%s", corruptMessage(s.Cluster.CorruptMember)).
			With(StageSnapshot)
	}
	return decide.Fail(backupsv1alpha1.ReasonQuorumLost,
		"EtcdSnapshot %q is cancelled, because %s", s.Snapshot.Name, s.unavailableMessage()).
		With(StageSnapshot)
}

func snapshotSlow(s Observed) Decision {
	reason := backupsv1alpha1.ReasonSnapshotRunning
	if s.Snapshot.Phase == "" || s.Snapshot.Phase == etcdv1alpha2.SnapshotPending {
		reason = backupsv1alpha1.ReasonSnapshotPending
	}

	// The diagnosis starts with a separator, which is not needed if the operator has reported nothing.
	detail := strings.TrimPrefix(s.Snapshot.Detail, "; ")
	if detail == "" {
		detail = "the etcd operator has not reported a status: check that it is running"
	}
	if s.Cluster.Found && s.lacksQuorum() {
		detail += "; " + s.unavailableMessage()
	}

	phase := cmp.Or(s.Snapshot.Phase, "without a phase")
	return decide.Wait(recheck, reason,
		"EtcdSnapshot %q is still %s after %s: %s", s.Snapshot.Name, phase, s.Limits.SlowAfter, detail).
		With(StageSnapshot)
}

func snapshotRunning(s Observed) Decision {
	untilSlow := s.slowAt().Sub(s.Now)
	return decide.Wait(untilSlow, backupsv1alpha1.ReasonSnapshotRunning, runningMessage, s.Snapshot.Name).
		With(StageInProgress)
}

// storeBackup creates the Backup of a complete snapshot. If that Backup exists already, it completes its status.
func (rc *reconcileContext) storeBackup(ctx context.Context) error {
	request, err := backupstrategy.BackupOf(rc.job, rc.snapshot)
	if err != nil {
		return err
	}
	// The release comes first. If a user deleted the Backup and the job, a held snapshot would count as cancelled, and
	// its object would be deleted.
	if rc.state.Snapshot.Held {
		if err := rc.releaseSnapshot(ctx); err != nil {
			return err
		}
	}
	manager := rc.snapshotManager(&rc.observation)
	request.TakenAt = manager.TakenAt(ctx, request)
	return manager.CreateBackup(ctx, request)
}
