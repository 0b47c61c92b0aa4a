package steps

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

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

// safetyObjects are the EtcdSnapshot and the Backup of the safety snapshot; nil if they do not exist or are no longer needed.
type safetyObjects struct {
	Snapshot *etcdv1alpha2.EtcdSnapshot
	Backup   *backupsv1alpha1.Backup
}

// ObserveSafety reads how far the safety snapshot is.
func ObserveSafety(ctx context.Context, rc *Context) error {
	cp, f := rc.Checkpoint, &rc.State.Safety
	f.Off = cp.SkipSafetySnapshot
	if s := cp.Safety; s != nil {
		SafetyFromCheckpoint(f, s)
		f.Staged = f.Staged || (cp.Live() && f.Verified) // a live restore is undone by another live restore
		if state.Reversible(rc.State) {
			revalidateSafety(f, s, rc.State)
		}
		if s.Wanted() && s.Verified == nil {
			if err := rc.observeSafetyObjects(ctx); err != nil {
				return err
			}
		}
		if s.Final && f.Stored { // verifying it would keep control planes down while other restores use the scratch space
			f.Verified, f.Staged = true, true
		}
	}
	rc.State.Gates.SafetyCopied = f.SafetyCopied()
	return nil
}

// SafetyFromCheckpoint sets what the checkpoint alone shows of the safety snapshot.
func SafetyFromCheckpoint(f *state.Safety, s *checkpoint.SafetySnapshot) {
	f.Decided, f.Skipped, f.Name, f.Backup = true, s.Skipped, s.Snapshot, s.Backup
	f.Verified, f.Staged = s.Verified != nil, s.Ready()
	f.Exists, f.Complete, f.Stored = f.Verified, f.Verified, f.Verified
	if s.Staged.Pending() {
		f.Key = s.Staged.Key
	}
}

// revalidateSafety invalidates a decision that was made for another cluster, or for one that has since regained its quorum.
func revalidateSafety(f *state.Safety, s *checkpoint.SafetySnapshot, now state.Observed) {
	uid := ""
	if now.Cluster != nil {
		uid = now.Cluster.UID
	}
	other := string(s.ClusterUID) != uid
	switch {
	case !s.Wanted():
		f.Decided = !other && !now.Quorum.CanServe()
	case uid == "":
		f.Problem = "the EtcdCluster was deleted while its safety snapshot was being taken"
	case other:
		f.Problem = "the EtcdCluster was replaced after the safety snapshot was requested"
	}
}

// ObserveQuorum counts the voters of the live cluster while the recovery target is unresolved, and from the staging until a safety
// snapshot is planned.
func ObserveQuorum(ctx context.Context, rc *Context) (err error) {
	cp, gates := rc.Checkpoint, rc.State.Gates
	reached := cp.Safety != nil || (gates.Verified && gates.Staged)
	needed := rc.State.Recovery.Unresolved || (reached && !cp.SkipSafetySnapshot && !cp.Safety.Wanted())
	if !needed || rc.Cluster == nil || !state.Reversible(rc.State) {
		rc.State.Quorum = quorum.Count(nil)
		return nil
	}
	rc.State.Quorum, err = rc.countVoters(ctx)
	return err
}

func (rc *Context) countVoters(ctx context.Context) (quorum.Verdict, error) {
	owned, err := members.Of(ctx, rc.Reader, rc.Cluster)
	all := make([]quorum.Member, len(owned))
	for i := range owned {
		m := &owned[i]
		ready := status.Find(m.Status.Conditions, etcdv1alpha2.ConditionReady)
		all[i] = quorum.Member{
			Ready: ready.Status == metav1.ConditionTrue, Since: ready.LastTransitionTime.Time, Voter: m.Status.IsVoter,
			Current: m.DeletionTimestamp.IsZero(),
		}
	}
	return quorum.Count(all), err
}

// observeLateOutage gives up a slow safety snapshot if the cluster has lost its quorum since that was planned. The operator's Job would
// wait for half an hour.
func (rc *Context) observeLateOutage(ctx context.Context) error {
	if rc.Cluster == nil || rc.State.Safety.Problem != "" || state.Decided(rc.State) { // the cleanup cancels only one without a problem
		return nil
	}
	votes, err := rc.countVoters(ctx)
	if !votes.LostAt.IsZero() && rc.State.Now.Sub(votes.LostAt) > QuorumGrace {
		rc.State.Safety.Problem = fmt.Sprintf("the cluster has lost its quorum meanwhile, with %d of %d voters ready. "+
			"A new RestoreJob with the method Replace needs none", votes.ReadyVoters, votes.Voters)
	}
	return err
}

func (rc *Context) observeSafetyObjects(ctx context.Context) error {
	f, namespace := &rc.State.Safety, rc.Job.Namespace
	snapshot, backup := &etcdv1alpha2.EtcdSnapshot{}, &backupsv1alpha1.Backup{}
	switch err := rc.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: f.Name}, snapshot); {
	case err == nil:
		rc.Safety.Snapshot = snapshot
		if !snapshots.NeedsDiagnosis(snapshot, rc.State.Now) {
			safetyFromSnapshot(f, snapshot, rc.Job, "")
			break
		}
		safetyFromSnapshot(f, snapshot, rc.Job, rc.snapshots().Diagnose(ctx, snapshot, rc.Checkpoint.Safety.Source.Folder(), rc.State.Now))
		if err := rc.observeLateOutage(ctx); err != nil {
			return err
		}
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read EtcdSnapshot %q: %w", f.Name, err)
	}
	switch err := rc.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: f.Backup}, backup); {
	case err == nil && !snapshots.IsBackupOf(backup, f.Name):
		f.Problem = fmt.Sprintf("Backup %q exists already and holds another snapshot", f.Backup)
	case err == nil:
		rc.Safety.Backup = backup
		f.Stored = backup.Status.Phase == backupsv1alpha1.BackupReady && backup.Status.Artifact != nil
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read Backup %q: %w", f.Backup, err)
	}
	return nil
}

func safetyFromSnapshot(f *state.Safety, s *etcdv1alpha2.EtcdSnapshot, job *backupsv1alpha1.RestoreJob, detail string) {
	f.Exists, f.Complete = true, s.Status.Phase == etcdv1alpha2.SnapshotComplete
	if c := meta.FindStatusCondition(s.Status.Conditions, etcdv1alpha2.ConditionReady); c != nil {
		f.Detail = status.Brief(c.Reason + ": " + c.Message)
	}
	f.Detail = strings.TrimPrefix(f.Detail+detail, "; ")
	switch {
	case !metav1.IsControlledBy(s, job):
		f.Problem = fmt.Sprintf("EtcdSnapshot %q does not belong to this RestoreJob", s.Name)
	case s.Status.Phase == etcdv1alpha2.SnapshotFailed:
		f.Problem = fmt.Sprintf("EtcdSnapshot %q has failed: %s", s.Name, f.Detail)
	case !s.DeletionTimestamp.IsZero() && !f.Complete:
		f.Problem = fmt.Sprintf("EtcdSnapshot %q is being deleted", s.Name)
	case f.Complete:
		if _, err := backupstrategy.Artifact(s); err != nil {
			f.Problem = err.Error()
		}
	}
}
