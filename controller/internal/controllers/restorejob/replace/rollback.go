package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// RollbackRules give up a recreated cluster that has failed, and later end the rollback. In between, DeleteRules and
// RecreateRules replace the failed cluster with a cluster that starts from the safety snapshot. StageSafetyRules must
// come first.
var RollbackRules = []steps.Rule{
	{
		Name: "RolledBack",
		When: func(s state.Observed) bool { return s.RollingBack() && s.Healthy() },
		Then: decideRolledBack,
	},
	{
		Name: "RollbackFailed",
		When: func(s state.Observed) bool { return s.RollingBack() && clusterFailure(s) != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(RollbackFailedOutcome(s, clusterFailure(s)))
		},
	},
	{
		Name: "RolledBackIncomplete",
		When: func(s state.Observed) bool { return s.RollingBack() && s.Expired() },
		Then: decideRolledBackIncomplete,
	},
	{
		Name: "RollBack",
		When: needsRollback,
		Then: decideRollBack,
	},
}

// needsRollback reports whether the restored cluster has failed, and a verified safety snapshot can replace it. The
// safety snapshot holds the data from just before the restore.
func needsRollback(s state.Observed) bool {
	return !s.RollingBack() && s.Safety.Verified && clusterFailure(s) != ""
}

func decideRollBack(s state.Observed) steps.Decision {
	decision := steps.Persist("RollBack", beginRollback, backupsv1alpha1.ReasonRollingBack,
		"%s: rolling back to Backup %q, the state before the restore", status.Brief(clusterFailure(s)), s.Safety.Backup)
	return decision.With(steps.Detail{Retry: steps.RetryForever})
}

func decideRolledBack(s state.Observed) steps.Decision {
	return steps.RecordOutcome(state.Outcome{
		Reason: backupsv1alpha1.ReasonRolledBack,
		Resume: true,
		Message: fmt.Sprintf("the restore of Backup %q failed (%s), and the cluster was rolled back: "+
			"%s the data of Backup %q, taken before the restore. Remove the cause and create a new RestoreJob",
			s.BackupName, s.Checkpoint.RollbackCause(), membersHoldPhrase(s), s.Safety.Backup),
	})
}

func decideRolledBackIncomplete(s state.Observed) steps.Decision {
	return steps.RecordOutcome(state.Outcome{
		Reason: backupsv1alpha1.ReasonRolledBack,
		Resume: s.Bootstrapped(),
		Message: fmt.Sprintf("the restore of Backup %q failed (%s), "+
			"and the cluster was rolled back to Backup %q, taken before the restore; "+
			"it serves, but not all members are healthy after %s: %s%s%s. "+
			"It is kept, and the operator continues to reconcile it",
			s.BackupName, s.Checkpoint.RollbackCause(), s.Safety.Backup,
			s.Timeout(), s.Progress(), mismatchNote(s), problemsNote(s)),
	})
}

// RollbackFailedOutcome is the outcome of a restore whose rollback has failed too. It leaves the release suspended,
// since no cluster has the wanted data.
func RollbackFailedOutcome(s state.Observed, why string) state.Outcome {
	command := fmt.Sprintf("kubectl cozy-etcd restore %s -n %s --method Replace", s.Safety.Backup, s.Lock.Namespace)
	return state.Outcome{
		Reason:         backupsv1alpha1.ReasonRollbackFailed,
		KeepCheckpoint: true,
		Message: fmt.Sprintf("the restore of Backup %q failed (%s), "+
			"and so did the rollback to Backup %q, the state before: %s. "+
			"Remove the cause, delete the EtcdCluster if it has no quorum, "+
			"and create a new RestoreJob for either Backup. "+
			"For the state before, run %q; the captured spec is kept%s",
			s.BackupName, s.Checkpoint.RollbackCause(), s.Safety.Backup, status.Brief(why), command,
			steps.SuspendedNote(s)),
	}
}

// beginRollback saves which cluster has failed and why, before that cluster is deleted.
func beginRollback(ctx context.Context, rc *steps.Context) error {
	rc.Checkpoint.Rollback = describeRollback(rc)
	rc.Checkpoint.PlannedRollback = nil
	rc.Checkpoint.HashMismatch = nil
	// The deadline starts again, so that a slow staging leaves enough time for the deletion and the recreation.
	rc.Checkpoint.GraceUntil = nil
	rc.Checkpoint.SetIntent(checkpoint.StepRollback, rc.Checkpoint.Rollback.At.Time)
	return rc.SaveCheckpoint(ctx)
}

func describeRollback(rc *steps.Context) *checkpoint.Rollback {
	return &checkpoint.Rollback{
		At:              metav1.NewTime(rc.Now()),
		FailedUID:       rc.Cluster.GetUID(),
		FailedClusterID: rc.State.Cluster.ClusterID,
		Cause:           status.Brief(clusterFailure(rc.State)),
		WrongData:       dataDefinitelyWrong(rc.State),
	}
}

// clusterFailure returns why the recreated cluster has failed, or "". It has failed if it formed no quorum, or if its
// data are wrong. A slow cluster with a quorum and the right data has not failed.
func clusterFailure(s state.Observed) string {
	// Permanent failures count immediately.
	if !quorumFormed(s) && s.Cluster.BootstrapFailed != "" {
		return fmt.Sprintf("the operator permanently gave up on the first member: %s%s",
			s.Cluster.BootstrapFailed, problemsNote(s))
	}
	if dataDefinitelyWrong(s) {
		return "the restored data are not as expected: " + s.DefiniteMismatch()
	}
	// A compaction during the staging hides a wrong key count, and later writes hide a low revision.
	if s.RollbackPlanned() && s.Checkpoint.PlannedRollback.WrongData {
		return s.Checkpoint.PlannedRollback.Cause
	}

	// All other failures count only at the deadline. They still count after a planned rollback has moved it.
	if !s.Expired() && !s.RollbackPlanned() {
		return ""
	}
	if !quorumFormed(s) {
		return fmt.Sprintf("no quorum formed within %s%s", s.Timeout(), problemsNote(s))
	}
	if mismatch := DataMismatch(s); mismatch != "" {
		return fmt.Sprintf("the restored data are not as expected after %s: %s", s.Timeout(), mismatch)
	}
	return ""
}

// dataDefinitelyWrong reports whether a complete cluster has the wrong data, so that waiting cannot help. Either all
// members are below the start revision, or all have another key count than the snapshot. Other mismatches get time
// until the deadline: a single member can be replaced, a wrong cluster ID or hash may be transient, and alarms can be
// cleared.
func dataDefinitelyWrong(s state.Observed) bool {
	if !s.Complete() {
		return false
	}

	membersBehind := 0
	wrongKeyCounts := 0
	for _, member := range s.Members {
		answer := member.Etcd
		if !fromVoterOfNewCluster(s, answer) {
			return false
		}
		if answer.Revision < s.Checkpoint.BootstrapRevision() {
			membersBehind++
		}
		if answer.KeysKnown && answer.Keys != s.Checkpoint.BootstrapKeys() {
			wrongKeyCounts++
		}
	}

	return membersBehind == len(s.Members) || wrongKeyCounts == len(s.Members)
}

// fromVoterOfNewCluster reports whether a member has answered as a voter of the recreated cluster.
func fromVoterOfNewCluster(s state.Observed, answer observed.MemberStatus) bool {
	if !answered(answer) || answer.Learner {
		return false
	}
	return answer.ClusterID == s.Cluster.ClusterID && answer.ClusterID != s.OldClusterID()
}

// DataMismatch returns what the members' answers show to be wrong with the data, or "". Unlike
// state.Observed.DefiniteMismatch, it ignores the alarms that say nothing about the data, such as NOSPACE. It also
// ignores an earlier difference of hashes that cannot be compared again, because the members may agree by now.
func DataMismatch(s state.Observed) string {
	if !s.CanHash() {
		withoutHashes := *s.Checkpoint
		withoutHashes.HashMismatch = nil
		s.Checkpoint = &withoutHashes
	}

	// The members are copied, so that the caller's state keeps all alarms.
	s.Members = slices.Clone(s.Members)
	for i := range s.Members {
		s.Members[i].Etcd.Alarms = corruptionAlarms(s.Members[i].Etcd.Alarms)
	}
	return s.DefiniteMismatch()
}

func corruptionAlarms(alarms []string) []string {
	var corruption []string
	for _, alarm := range alarms {
		if strings.Contains(strings.ToUpper(alarm), "CORRUPT") {
			corruption = append(corruption, alarm)
		}
	}
	return corruption
}
