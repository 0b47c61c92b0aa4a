package steps

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// safetyObjects are the EtcdSnapshot and the Backup of the safety snapshot. Each is nil if it does not exist or is no
// longer needed.
type safetyObjects struct {
	Snapshot *etcdv1alpha2.EtcdSnapshot
	Backup   *backupsv1alpha1.Backup
}

// ObserveSafety reads how far the safety snapshot is.
func ObserveSafety(ctx context.Context, rc *Context) error {
	rc.State.Safety.Off = rc.Checkpoint.SkipSafetySnapshot
	if rc.Checkpoint.Safety != nil {
		if err := rc.observeDecidedSafety(ctx); err != nil {
			return err
		}
		if err := rc.observeDeletedControlPlane(ctx); err != nil {
			return err
		}
	}
	rc.State.Gates.SafetyCopied = rc.State.Safety.SafetyCopied()
	return nil
}

// observeDecidedSafety reads the state of a safety snapshot that the checkpoint shows as planned or skipped.
func (rc *Context) observeDecidedSafety(ctx context.Context) error {
	saved := rc.Checkpoint.Safety
	facts := &rc.State.Safety
	SafetyFromCheckpoint(facts, saved)

	if state.Reversible(rc.State) {
		revalidateSafety(facts, saved, rc.State)
	}

	if saved.Wanted() && saved.Verified == nil {
		if err := rc.observeSafetySnapshot(ctx); err != nil {
			return err
		}
		if err := rc.observeSafetyBackup(ctx); err != nil {
			return err
		}
		if err := rc.observeOrphanedSafety(ctx); err != nil {
			return err
		}
	}

	// The final snapshot is taken while the control planes are stopped. The restore does not verify it, but counts it
	// as verified. A verification may have to wait for scratch space that other restores use, and the
	// control planes would stay down meanwhile.
	if saved.Final && facts.Stored {
		facts.Verified = true
	}
	return nil
}

// SafetyFromCheckpoint sets what the checkpoint alone shows of the safety snapshot.
func SafetyFromCheckpoint(facts *state.Safety, saved *checkpoint.SafetySnapshot) {
	facts.Decided = true
	facts.Skipped = saved.Skipped
	facts.Name = saved.Snapshot
	facts.Backup = saved.Backup
	facts.Staged = saved.Staged.Stored()
	if saved.Staged.Pending() {
		facts.Key = saved.Staged.Key
	}

	// A verified snapshot has passed all earlier stages, so its objects need not be read.
	verified := saved.Verified != nil
	facts.Verified = verified
	facts.Exists = verified
	facts.Complete = verified
	facts.Stored = verified
}

// revalidateSafety checks that the saved decision about the safety snapshot still fits the cluster.
func revalidateSafety(facts *state.Safety, saved *checkpoint.SafetySnapshot, s state.Observed) {
	currentUID := ""
	if s.Cluster != nil {
		currentUID = s.Cluster.UID
	}
	sameCluster := string(saved.ClusterUID) == currentUID

	switch {
	case !saved.Wanted():
		// The snapshot was skipped. The restore decides again if the cluster was replaced, or if its quorum is back.
		facts.Decided = sameCluster && !s.Quorum.CanServe()
	case currentUID == "":
		facts.Problem = "the EtcdCluster was deleted while its safety snapshot was being taken"
	case !sameCluster:
		facts.Problem = "the EtcdCluster was replaced after the safety snapshot was requested"
	}
}

// ObserveQuorum counts the voters of the live cluster, if a rule depends on them.
func ObserveQuorum(ctx context.Context, rc *Context) error {
	if !rc.needsQuorum() {
		var noMembers []quorum.Member
		rc.State.Quorum = quorum.Count(noMembers)
		return nil
	}

	votes, err := rc.CountVoters(ctx)
	if err != nil {
		return err
	}
	rc.State.Quorum = votes
	return nil
}

// needsQuorum reports whether a rule depends on the quorum of the live cluster. That is the case while the recovery
// target is unresolved, and again when the restore decides whether to take a safety snapshot. It stays the case after a
// skip, because the quorum may come back. A restore that has failed early needs it to discard its safety snapshot.
func (rc *Context) needsQuorum() bool {
	if rc.Cluster == nil {
		return false
	}
	if !state.Reversible(rc.State) {
		return failedEarly(rc.State) && !state.Terminal(rc.State)
	}
	if rc.State.Recovery.Unresolved {
		return true
	}

	cp := rc.Checkpoint
	if cp.SkipSafetySnapshot || cp.Safety.Wanted() {
		return false
	}
	skippedForNow := cp.Safety != nil
	safetyIsNext := rc.State.Gates.Verified && rc.State.Gates.Staged
	return skippedForNow || safetyIsNext || takesSafetyEarly(rc.State)
}

// CountVoters counts the ready voters of the existing cluster, from the status of its EtcdMembers.
func (rc *Context) CountVoters(ctx context.Context) (quorum.Verdict, error) {
	clusterMembers, err := members.Of(ctx, rc.Uncached, rc.Cluster)
	if err != nil {
		return quorum.Verdict{}, err
	}

	counted := make([]quorum.Member, len(clusterMembers))
	for i := range clusterMembers {
		member, err := rc.withClaimIfPodMissing(ctx, members.Reported(&clusterMembers[i]))
		if err != nil {
			return quorum.Verdict{}, err
		}
		counted[i] = member.Vote()
	}
	return quorum.Count(counted), nil
}

// withClaimIfPodMissing reads the claim of a member that may have lost its data.
func (rc *Context) withClaimIfPodMissing(ctx context.Context, member members.Member) (members.Member, error) {
	if !member.PodMissing() || member.Status.PVCName == "" {
		return member, nil
	}
	claim := &corev1.PersistentVolumeClaim{}
	err := rc.Uncached.Get(ctx, rc.Key(member.Status.PVCName), claim)
	if err == nil {
		member.Claim = claim
	} else if !apierrors.IsNotFound(err) {
		return member, fmt.Errorf("read PersistentVolumeClaim %q: %w", member.Status.PVCName, err)
	}
	member.ClaimUnknown = false
	return member, nil
}

// observeSafetySnapshot reads the EtcdSnapshot. If the snapshot needs a diagnosis, it also looks for the cause.
func (rc *Context) observeSafetySnapshot(ctx context.Context) error {
	if rc.Checkpoint.Safety.TakenByController() {
		rc.observeTakenSafety()
		if rc.Checkpoint.Safety.OfControlPlane() || rc.State.Safety.Complete {
			return nil
		}
		return rc.observeLateOutage(ctx)
	}

	facts := &rc.State.Safety
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	err := rc.Uncached.Get(ctx, rc.Key(facts.Name), snapshot)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read EtcdSnapshot %q: %w", facts.Name, err)
	}
	rc.Safety.Snapshot = snapshot

	if !snapshots.NeedsDiagnosis(snapshot, rc.State.Now) {
		const noDiagnosis = ""
		safetyFromSnapshot(facts, snapshot, rc.Job, noDiagnosis)
		return nil
	}
	diagnosis := rc.snapshotManager().Diagnose(ctx, snapshot, rc.Checkpoint.Safety.Source.Folder(), rc.State.Now)
	safetyFromSnapshot(facts, snapshot, rc.Job, diagnosis)
	rc.observeRefusedSafetyPod(ctx)
	return rc.observeLateOutage(ctx)
}

// observeLateOutage fails a slow safety snapshot if the cluster has been without a quorum for longer than QuorumGrace.
// Otherwise the operator's Job would keep the restore waiting for half an hour.
func (rc *Context) observeLateOutage(ctx context.Context) error {
	if rc.Cluster == nil || rc.State.Safety.Problem != "" {
		return nil
	}
	// Once the outcome is recorded, the rule CancelSafety deletes an unfinished snapshot. Setting a problem now would
	// keep that rule from applying.
	if state.Decided(rc.State) {
		return nil
	}

	votes, err := rc.CountVoters(ctx)
	if err != nil {
		return err
	}
	quorumLost := !votes.LostAt.IsZero()
	if quorumLost && rc.State.Now.Sub(votes.LostAt) > QuorumGrace {
		rc.State.Safety.Problem = fmt.Sprintf("the cluster has lost its quorum meanwhile, with %d of %d voters ready. "+
			"A new RestoreJob with the method Replace needs none", votes.ReadyVoters, votes.Voters)
	}
	return nil
}

// observeSafetyBackup reads the Backup of the safety snapshot.
func (rc *Context) observeSafetyBackup(ctx context.Context) error {
	facts := &rc.State.Safety
	backup := &backupsv1alpha1.Backup{}
	err := rc.Uncached.Get(ctx, rc.Key(facts.Backup), backup)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read Backup %q: %w", facts.Backup, err)
	}

	if !snapshots.IsBackupOf(backup, facts.Name) {
		facts.Problem = fmt.Sprintf("Backup %q exists already and holds another snapshot", facts.Backup)
		return nil
	}
	rc.Safety.Backup = backup
	facts.Stored = backup.Status.Phase == backupsv1alpha1.BackupReady && backup.Status.Artifact != nil
	return nil
}

// safetyFromSnapshot sets what the EtcdSnapshot shows. diagnosis is empty, or a clause that starts with a semicolon.
func safetyFromSnapshot(
	facts *state.Safety, snapshot *etcdv1alpha2.EtcdSnapshot, job *backupsv1alpha1.RestoreJob, diagnosis string,
) {
	facts.Exists = true
	facts.Complete = snapshot.Status.Phase == etcdv1alpha2.SnapshotComplete
	if ready := meta.FindStatusCondition(snapshot.Status.Conditions, etcdv1alpha2.ConditionReady); ready != nil {
		facts.Detail = status.Brief(ready.Reason + ": " + ready.Message)
	}
	facts.Detail = strings.TrimPrefix(facts.Detail+diagnosis, "; ")

	switch {
	case !metav1.IsControlledBy(snapshot, job):
		facts.Problem = fmt.Sprintf("EtcdSnapshot %q does not belong to this RestoreJob", snapshot.Name)
	case snapshot.Status.Phase == etcdv1alpha2.SnapshotFailed:
		facts.Problem = fmt.Sprintf("EtcdSnapshot %q has failed: %s", snapshot.Name, facts.Detail)
	case !snapshot.DeletionTimestamp.IsZero() && !facts.Complete:
		facts.Problem = fmt.Sprintf("EtcdSnapshot %q is being deleted", snapshot.Name)
	case facts.Complete:
		if _, err := backupstrategy.Artifact(snapshot); err != nil {
			facts.Problem = err.Error()
		}
	}
}
