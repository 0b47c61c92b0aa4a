package restorejob

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

var now = time.Unix(1_800_000_000, 0)

// validRequest returns a job that can start.
func validRequest() state.Observed {
	return state.Observed{
		Now: now,
		Job: state.Job{Finalizer: true, CreatedAt: now.Add(-2 * time.Minute)},
		Request: &state.Request{
			BackupName: "b", Timeout: time.Hour, SpecFrom: "LiveCluster", Replicas: 3, Version: "3.6.11", Restorable: []string{"3.6"},
			Backup: &state.Backup{Phase: backupsv1alpha1.BackupReady, Application: "apps.cozystack.io/Etcd/etcd", Etcd: true},
		},
		Lock:    state.Lock{Namespace: "t", Name: "etcd-lock", Limit: 24 * time.Hour, Mine: true},
		Gates:   state.Gates{Verified: true, Staged: true, SafetyCopied: true, Fenced: true},
		Release: &observed.Release{Name: "etcd"},
		Cluster: &observed.Cluster{UID: "old", ClusterID: "a1", Replicas: 3, ReadyMembers: 3, Reconciled: true, CreatedAt: now.Add(-time.Hour)},
	}
}

func started() state.Observed {
	s := validRequest()
	s.Job = state.Job{
		CreatedAt: now.Add(-2 * time.Minute), StartedAt: now.Add(-time.Minute), Phase: backupsv1alpha1.RestoreJobRunning, Finalizer: true,
	}
	return s
}

// captured returns the state just before the intent to delete.
func captured() state.Observed {
	s := started()
	s.Request = nil
	s.Checkpoint = &checkpoint.Checkpoint{
		TimeoutSeconds: 3600, SHA256: "5a", PreviousUID: "old", PreviousClusterID: "a1", Revision: 10,
		Verified: &snapshotinfo.Verified{Keys: 4}, Staged: plannedStaging(), Release: &checkpoint.Release{},
	}
	s.Checkpoint.SetIntent(checkpoint.StepSuspend, now)
	s.Job.CapturedDigest = "5a"
	s.Reported = true
	s.Lock.Fence = true
	s.Lock.Fenced = true
	s.Lock.FencedAt = now.Add(-time.Second)
	s.Cluster.Captured = true
	s.Release = &observed.Release{Name: "etcd", Suspended: true, Finalizer: true, SuspendedByJob: true}
	return s
}

func plannedStaging() *snapshotinfo.StagedSnapshot {
	return &snapshotinfo.StagedSnapshot{Key: "p/x.prepared-1.db"}
}

func clusterWithoutReplicas() map[string]any {
	return map[string]any{"spec": map[string]any{"replicas": int64(0)}}
}

func deleteIntended() state.Observed {
	s := captured()
	s.Checkpoint.SetIntent(checkpoint.StepDelete, now.Add(-time.Second))
	return s
}

func clusterGone() state.Observed {
	s := deleteIntended()
	s.Cluster = nil
	s.Job.Deleted = true
	return s
}

func member(name string) observed.Member {
	return observed.Member{
		Name: name, Ready: true, Voter: true,
		Etcd: observed.MemberStatus{Queried: true, ClusterID: "b2", Revision: 12, Hash: 7, HashKnown: true, Compacted: true},
	}
}

func healthyCluster() state.Observed {
	s := clusterGone()
	s.Cluster = &observed.Cluster{
		UID: "new", CreatedByJob: true, FieldsOwned: true, RestoreListed: true, DeadlineRaised: true, ClusterID: "b2", Replicas: 3,
		ReadyMembers: 3, Reconciled: true, CreatedAt: now.Add(-time.Second), QuotaBytes: 1000,
	}
	s.Members = []observed.Member{member("m1"), member("m2"), member("m3")}
	s.Read = state.ReadCheck{Asked: true}
	return s
}

func withOutcome(o state.Outcome) state.Observed {
	s := healthyCluster()
	s.Checkpoint.Outcome = &o
	return s
}

func finishedJob(phase backupsv1alpha1.RestoreJobPhase, o state.Outcome) state.Observed {
	s := withOutcome(o)
	s.Job.Phase = phase
	s.Job.EndReason = o.Reason
	s.Checkpoint.Staged = nil
	s.Lock.Mine = false
	return s
}

// with returns a modified copy of the state.
func with(s state.Observed, change func(*state.Observed)) state.Observed {
	s.Request = clone(s.Request)
	s.Checkpoint = cloneCheckpoint(s.Checkpoint)
	s.Release = clone(s.Release)
	s.Cluster = clone(s.Cluster)
	if s.Request != nil {
		s.Request.Backup = clone(s.Request.Backup)
	}
	s.Members = slices.Clone(s.Members)
	s.Live.ControlPlanes = slices.Clone(s.Live.ControlPlanes)
	change(&s)
	return s
}

func cloneCheckpoint(cp *checkpoint.Checkpoint) *checkpoint.Checkpoint {
	if cp == nil {
		return nil
	}
	return (&steps.Context{Checkpoint: cp}).CopyCheckpoint()
}

func clone[T any](p *T) *T {
	if p == nil {
		return nil
	}
	c := *p
	return &c
}

const (
	phaseSucceeded = backupsv1alpha1.RestoreJobSucceeded
	phaseFailed    = backupsv1alpha1.RestoreJobFailed
)

var (
	goodOutcome   = state.Outcome{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded, Message: "restored"}
	failedOutcome = state.Outcome{KeepCheckpoint: true, Reason: backupsv1alpha1.ReasonBootstrapFailed, Message: "not restored"}
)

// A decideCase is an observed state, and the decision that it must lead to. An empty reason is not checked.
type decideCase struct {
	rule     string
	name     string
	observed state.Observed
	verb     statemachine.Verb
	action   string
	reason   string
}

func decideCases() []decideCase {
	return slices.Concat(finalCases(), releaseCleanupCases(), waitingCases(), lostCheckpointCases(), untouchedCases(), lockCases(),
		reversibleCases(), safetyCases(), volumeCases(), deletedCases(), expiredIntentCases(), lateRefusalCases(), rollbackCases(),
		memberCases(), reportCases(), alarmCases(), apiServerCases(), phaseOverwrittenCases(), alreadyRunCases(), historyCases(), liveCases(),
		liveSafetyCases(), recoveryCases(), downloadCases(), purgeCases(), markCases(), endCases())
}

func TestDecide(t *testing.T) {
	covered := map[string]bool{}
	for _, c := range decideCases() {
		covered[c.rule] = true
		t.Run(c.rule+"/"+c.name, func(t *testing.T) {
			d := Decide(c.observed)
			require.Equal(t, c.rule, d.Rule)
			require.Equal(t, c.verb, d.Verb)
			require.Equal(t, c.action, d.Action.Name)
			if c.reason != "" {
				require.Equal(t, c.reason, d.Reason)
			}
			if d.Verb != statemachine.Idle {
				require.NotEmpty(t, d.Message)
				require.Regexp(t, `^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$`, d.Reason)
			}
		})
	}
	for _, rule := range Table.Names() {
		require.True(t, covered[rule], "rule %s has no case", rule)
	}
}
