package replace

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// RollbackRules give up a recreated cluster that has failed, and end the rollback. In between, DeleteRules and RecreateRules replace the
// failed cluster with one from the safety snapshot.
var RollbackRules = []steps.Rule{
	{Name: "RolledBack",
		When: func(s state.Observed) bool { return s.RollingBack() && s.Healthy() },
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonRolledBack, Message: fmt.Sprintf(
				"the restore of Backup %q failed (%s), and the cluster was rolled back: %s the data of Backup %q, "+
					"taken before the restore. "+
					"Remove the cause and create a new RestoreJob",
				s.Checkpoint.Backup, s.Checkpoint.Cause, membersHold(s), s.Safety.Backup)})
		}},
	{Name: "RollbackFailed",
		When: func(s state.Observed) bool { return s.RollingBack() && clusterFailure(s) != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(RollbackFailedOutcome(s, clusterFailure(s)))
		}},
	{Name: "RolledBackIncomplete",
		When: func(s state.Observed) bool { return s.RollingBack() && s.Expired() },
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(state.Outcome{Resume: s.Bootstrapped(), Reason: backupsv1alpha1.ReasonRolledBack,
				Message: fmt.Sprintf(
					"the restore of Backup %q failed (%s), and the cluster was rolled back to Backup %q, taken before the restore; "+
						"it serves, but not all members are healthy after %s: %s%s%s. "+
						"It is kept, and the operator continues to reconcile it", s.Checkpoint.Backup, s.Checkpoint.Cause, s.Safety.Backup,
					s.Timeout(), s.Progress(), mismatchNote(s), problemsNote(s))})
		}},
	{Name: "RollBack",
		When: func(s state.Observed) bool { return canRollBack(s) && clusterFailure(s) != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("RollBack", beginRollback, backupsv1alpha1.ReasonRollingBack,
				"%s: rolling back to Backup %q, the state before the restore", status.Brief(clusterFailure(s)),
				s.Safety.Backup).With(steps.Detail{Retry: steps.RetryForever})
		}},
}

func canRollBack(s state.Observed) bool { return !s.RollingBack() && s.Safety.Staged }

// beginRollback records the failed cluster and the cause before the cluster is deleted.
func beginRollback(ctx context.Context, rc *steps.Context) error {
	at := metav1.NewTime(rc.Now())
	rc.Checkpoint.Rollback = &checkpoint.Rollback{
		At: at, FailedUID: rc.Cluster.GetUID(), FailedClusterID: rc.State.Cluster.ClusterID, Cause: status.Brief(clusterFailure(rc.State)),
	}
	rc.Checkpoint.GraceUntil = nil
	rc.Checkpoint.SetIntent(checkpoint.StepRollback, at.Time)
	return rc.SaveCheckpoint(ctx)
}

// clusterFailure returns why the recreated cluster has failed, or "": it formed no quorum, or its data are wrong. Permanent failures count
// immediately, the others at the deadline. A slow cluster with a quorum and the right data has not failed.
func clusterFailure(s state.Observed) string {
	c := s.Cluster
	switch {
	case c.ClusterID == "" && c.BootstrapFailed != "":
		return fmt.Sprintf("the operator permanently gave up on the first member: %s%s", c.BootstrapFailed, problemsNote(s))
	case dataDefinitelyWrong(s):
		return "the restored data are not as expected: " + s.DefiniteMismatch()
	case !s.Expired():
		return ""
	case c.ClusterID == "":
		return fmt.Sprintf("no quorum formed within %s%s", s.Timeout(), problemsNote(s))
	}
	if wrong := DataMismatch(s); wrong != "" {
		return fmt.Sprintf("the restored data are not as expected after %s: %s", s.Timeout(), wrong)
	}
	return ""
}

// dataDefinitelyWrong reports whether all members of a complete cluster are behind the start revision, or its key count differs from the
// snapshot's. Other mismatches get time until the deadline: one member can be replaced, a cluster ID or hash may be transient, and alarms
// can be cleared.
func dataDefinitelyWrong(s state.Observed) bool {
	if !s.Complete() {
		return false
	}
	behind, miscounted := 0, false
	for _, m := range s.Members {
		e := m.Etcd
		if !e.Queried || e.Error != "" || e.Learner || e.ClusterID != s.Cluster.ClusterID || e.ClusterID == s.Checkpoint.OldClusterID {
			return false
		}
		if e.Revision < s.Checkpoint.Revision {
			behind++
		}
		miscounted = miscounted || (e.KeysKnown && e.Keys != s.Checkpoint.Keys)
	}
	return behind == len(s.Members) || (behind == 0 && miscounted)
}

// DataMismatch is DefiniteMismatch without the alarms that say nothing about the data, such as NOSPACE.
func DataMismatch(s state.Observed) string {
	members := make([]observed.Member, len(s.Members))
	for i, m := range s.Members {
		var alarms []string
		for _, a := range m.Etcd.Alarms {
			if strings.Contains(strings.ToUpper(a), "CORRUPT") {
				alarms = append(alarms, a)
			}
		}
		m.Etcd.Alarms = alarms
		members[i] = m
	}
	s.Members = members
	return s.DefiniteMismatch()
}

// RollbackFailedOutcome leaves the release suspended, since no cluster has the wanted data.
func RollbackFailedOutcome(s state.Observed, why string) state.Outcome {
	return state.Outcome{KeepCheckpoint: true, Reason: backupsv1alpha1.ReasonRollbackFailed, Message: fmt.Sprintf(
		"the restore of Backup %q failed (%s), and so did the rollback to Backup %q, the state before: %s. Remove the cause, "+
			"delete the EtcdCluster if it exists, and "+
			"create a new RestoreJob for either Backup; the captured spec is kept%s",
		s.Checkpoint.Backup, s.Checkpoint.Cause, s.Safety.Backup, status.Brief(why), steps.SuspendedNote(s))}
}
