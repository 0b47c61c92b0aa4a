package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

var (
	healthy = quorum.Verdict{ReadyVoters: 3, Voters: 3, Needed: 2}
	ill     = quorum.Verdict{ReadyVoters: 1, Voters: 3, Needed: 2}
)

// uncovered is the state in which only the safety copy is missing.
func uncovered() state.Observed {
	s := captured()
	s.Gates.SafetyCopied, s.Quorum = false, healthy
	return s
}

func asked() state.Observed {
	s := uncovered()
	s.Safety = state.Safety{Decided: true, Name: "again-1", Backup: "again"}
	return s
}

func stored() state.Observed {
	s := asked()
	s.Safety.Exists, s.Safety.Complete, s.Safety.Stored = true, true, true
	return s
}

func safetyCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, from state.Observed, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(from, change), verb, action, reason}
	}
	kept := func(s *state.Observed) { s.Safety.Key = "p/s.prepared-1.db" }
	return []decideCase{
		at("AwaitQuorum", "a moment's weakness", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForQuorum, uncovered(), func(s *state.Observed) {
			s.Quorum, s.Job.StartedAt = ill, now.Add(-time.Second)
		}),
		at("AwaitQuorum", "a moment's weakness after a long proof", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForQuorum, uncovered(), func(s *state.Observed) {
			s.Quorum = ill
			s.Quorum.LostAt = now.Add(-time.Second)
		}),
		at("SkipSafety", "no quorum, by an operator whose clock runs ahead", statemachine.Persist, actionSkipSafety.Name, "", uncovered(), func(s *state.Observed) {
			s.Quorum = ill
			s.Quorum.LostAt = now.Add(time.Hour)
		}),
		at("SkipSafety", "no quorum", statemachine.Persist, actionSkipSafety.Name, backupsv1alpha1.ReasonSafetySnapshotSkipped, uncovered(), func(s *state.Observed) { s.Quorum = ill }),
		at("SkipSafety", "no cluster", statemachine.Persist, actionSkipSafety.Name, "", uncovered(), func(s *state.Observed) {
			s.Cluster, s.Checkpoint.OldUID, s.Job.StartedAt = nil, "", now.Add(-time.Second)
		}),
		at("PlanSafety", "healthy", statemachine.Persist, actionPlanSafety.Name, "", uncovered(), func(*state.Observed) {}),
		at("PlanSafety", "healthy at once", statemachine.Persist, actionPlanSafety.Name, "", uncovered(), func(s *state.Observed) { s.Job.StartedAt = now.Add(-time.Second) }),
		at("SafetyFailed", "the operator says so", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonSafetySnapshotFailed, asked(), func(s *state.Observed) { s.Safety.Problem = "it failed" }),
		at("RequestSafety", "asked for", statemachine.Do, actionRequestSafety.Name, backupsv1alpha1.ReasonSnapshotRunning, asked(), func(*state.Observed) {}),
		at("AwaitSafety", "under way", statemachine.Wait, "", backupsv1alpha1.ReasonSnapshotRunning, asked(), func(s *state.Observed) { s.Safety.Exists, s.Safety.Detail = true, "JobRunning" }),
		at("StoreSafety", "complete", statemachine.Do, actionStoreSafety.Name, "", asked(), func(s *state.Observed) { s.Safety.Exists, s.Safety.Complete = true, true }),
		at("VerifySafety", "stored", statemachine.Do, actionVerifySafety.Name, backupsv1alpha1.ReasonProving, stored(), func(*state.Observed) {}),
		at("VerifySafety", "stored, and the snapshot is gone", statemachine.Do, actionVerifySafety.Name, "", stored(), func(s *state.Observed) { s.Safety.Exists, s.Safety.Complete = false, false }),
		at("AwaitSafetyVerification", "proof under way", statemachine.Wait, "", backupsv1alpha1.ReasonProving, stored(), func(s *state.Observed) { s.Working = true }),
		at("StageSafety", "proven", statemachine.Do, actionStageSafety.Name, backupsv1alpha1.ReasonPreparing, stored(), func(s *state.Observed) { s.Safety.Verified = true }),
		at("AwaitSafetyStaging", "preparation under way", statemachine.Wait, "", backupsv1alpha1.ReasonPreparing, stored(), func(s *state.Observed) { s.Safety.Verified, s.Working = true, true }),
		at("Abort", "deleted while the snapshot runs", statemachine.Persist, actionRecordOutcome.Name, "", asked(), func(s *state.Observed) { s.Job.Deleting = true }),
		at("ExpiredReversible", "never a hang", statemachine.Persist, actionRecordOutcome.Name, "", asked(), func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }),
		at("DeleteStagedSafety", "it was not needed", statemachine.Do, actionDeleteStagedSafety.Name, "", finished3(okPhase, good), kept),
		at("DeleteCheckpoint", "a seed may still read it", statemachine.Do, actionDeleteCheckpoint.Name, "", finished3(badPhase, state.Outcome{}), func(s *state.Observed) {
			kept(s)
			s.Cluster.SourceKey, s.Cluster.ClusterID = s.Safety.Key, ""
		}),
		at("CancelSafety", "aborted while it ran", statemachine.Do, actionCancelSafety.Name, "", finished3(badPhase, state.Outcome{}), func(s *state.Observed) { s.Safety = state.Safety{Name: "again-1", Exists: true} }),
		at("DeleteCheckpoint", "complete: it stays with the job", statemachine.Do, actionDeleteCheckpoint.Name, "", finished3(badPhase, state.Outcome{}), func(s *state.Observed) { s.Safety = state.Safety{Exists: true, Complete: true} }),
		at("DeleteCheckpoint", "not ours, or failed: it stays to be looked at", statemachine.Do, actionDeleteCheckpoint.Name, "", finished3(badPhase, state.Outcome{}), func(s *state.Observed) {
			s.Safety = state.Safety{Exists: true, Problem: "failed"}
		}),
	}
}

func volumeCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, from state.Observed, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(from, change), verb, action, ""}
	}
	return []decideCase{
		at("ListVolumes", "wanted", statemachine.Persist, actionListVolumes.Name, captured(), func(s *state.Observed) { s.Volumes.Wanted = true }),
		at("KeepVolume", "one after the other", statemachine.Do, actionKeepVolume.Name, captured(), func(s *state.Observed) {
			s.Volumes = state.Volumes{Wanted: true, Intended: true, Pending: []string{"a"}}
		}),
		at("BeginDelete", "all are kept", statemachine.Persist, actionBeginDelete.Name, captured(), func(s *state.Observed) {
			s.Volumes = state.Volumes{Wanted: true, Intended: true, Kept: []string{"a"}}
		}),
		at("ReleaseVolumes", "not deleted after all", statemachine.Do, actionReleaseVolumes.Name, captured(), func(s *state.Observed) {
			s.Checkpoint.Outcome, s.Volumes.Kept = &state.Outcome{Resume: true, Reason: "Aborted", Message: "x"}, []string{"a"}
		}),
		at("Resume", "the cluster is gone, so its volumes stay", statemachine.Do, actionResume.Name, ended3(good), func(s *state.Observed) { s.Cluster.DeadlineRaised, s.Volumes.Kept = false, []string{"a"} }),
	}
}

// covered is a restored cluster with a way back.
func covered() state.Observed {
	s := whole3()
	s.Safety = state.Safety{Decided: true, Name: "again-1", Backup: "again", Key: "p/s.prepared-1.db", Exists: true, Complete: true, Stored: true, Verified: true, Staged: true}
	return s
}

// returning is a rollback that has been announced, with the cluster that took the failed one's place.
func returning() state.Observed {
	s := covered()
	s.Checkpoint.RollbackAt, s.Checkpoint.Cause, s.Checkpoint.OldUID, s.Checkpoint.OldClusterID = now.Add(-time.Second), "it failed", "failed", ""
	s.Job.RollbackShown = true
	return s
}

func rollbackCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, from state.Observed, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(from, change), verb, action, reason}
	}
	late := now.Add(2 * time.Hour)
	givenUp := func(s *state.Observed) {
		s.Cluster.BootstrapFailed, s.Cluster.ClusterID, s.Cluster.Reconciled = "late", "", false
	}
	noQuorum := func(s *state.Observed) { s.Now, s.Cluster.ClusterID, s.Members = late, "", nil }
	wrong := func(s *state.Observed) { s.Now = late; s.Members[2].Etcd.Hash = 8 }
	failed := func(s *state.Observed) {
		s.Cluster = &observed.Cluster{UID: "failed", Failed: true, FieldsOwned: true}
	}
	all := func(s *state.Observed, change func(*observed.MemberStatus)) {
		for i := range s.Members {
			change(&s.Members[i].Etcd)
		}
	}
	return []decideCase{
		at("RollBack", "given up", statemachine.Persist, actionRollBack.Name, backupsv1alpha1.ReasonRollingBack, covered(), givenUp),
		at("RollBack", "no quorum", statemachine.Persist, actionRollBack.Name, "", covered(), noQuorum),
		at("RollBack", "wrong data", statemachine.Persist, actionRollBack.Name, "", covered(), wrong),
		at("RollBack", "another snapshot's data, at once", statemachine.Persist, actionRollBack.Name, "", covered(), func(s *state.Observed) { all(s, func(e *observed.MemberStatus) { e.Revision = 9 }) }),
		at("RollBack", "other keys, at once", statemachine.Persist, actionRollBack.Name, "", covered(), func(s *state.Observed) { s.Members[0].Etcd.Keys, s.Members[0].Etcd.KeysKnown = 3, true }),
		at("CheckMembers", "one member is behind", statemachine.Wait, "", "", covered(), func(s *state.Observed) { s.Members[0].Etcd.Revision = 9 }),
		at("CheckMembers", "one member does not answer", statemachine.Wait, "", "", covered(), func(s *state.Observed) {
			all(s, func(e *observed.MemberStatus) { e.Revision = 9 })
			s.Members[1].Etcd.Error = "refused"
		}),
		at("CheckMembers", "another cluster answers", statemachine.Wait, "", "", covered(), func(s *state.Observed) { all(s, func(e *observed.MemberStatus) { e.Revision, e.ClusterID = 9, "a1" }) }),
		at("WaitServing", "not every member is there", statemachine.Wait, "", "", covered(), func(s *state.Observed) {
			all(s, func(e *observed.MemberStatus) { e.Revision = 9 })
			s.Cluster.Reconciled = false
		}),
		at("CheckMembers", "without a way back", statemachine.Wait, "", "", whole3(), func(s *state.Observed) { all(s, func(e *observed.MemberStatus) { e.Revision = 9 }) }),
		at("RollbackFailed", "another snapshot's data again, at once", statemachine.Persist, actionRecordOutcome.Name, "", returning(), func(s *state.Observed) { all(s, func(e *observed.MemberStatus) { e.Revision = 9 }) }),
		at("RollBack", "corrupt data", statemachine.Persist, actionRollBack.Name, "", covered(), func(s *state.Observed) { s.Now = late; s.Members[0].Etcd.Alarms = []string{"memberID:1 alarm:CORRUPT"} }),
		at("ExpiredMismatch", "a full database holds the right data", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonDataMismatch, covered(), func(s *state.Observed) {
			s.Now = late
			s.Members[0].Etcd.Alarms, s.Members[0].Etcd.DBSize = []string{"memberID:1 alarm:NOSPACE"}, 1000
		}),
		at("BootstrapFailed", "it had formed a quorum", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonBootstrapFailed, covered(), func(s *state.Observed) {
			s.Cluster.BootstrapFailed, s.Cluster.Reconciled = "late", false
		}),
		at("ExpiredIncomplete", "slow, with the right data", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonIncomplete, covered(), func(s *state.Observed) {
			s.Now, s.Members, s.Cluster.Reconciled = late, s.Members[:1], false
		}),
		at("CheckMembers", "wrong, but not for long", statemachine.Wait, "", "", covered(), func(s *state.Observed) { s.Members[2].Etcd.Hash = 8 }),
		at("ShowRollback", "first it is said", statemachine.Persist, actionShowRollback.Name, backupsv1alpha1.ReasonRollingBack, returning(), func(s *state.Observed) { failed(s); s.Job.RollbackShown = false }),
		at("GiveUp", "the namespace goes", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, returning(), func(s *state.Observed) { failed(s); s.Namespace.Terminating = true }),
		at("Delete", "the failed one", statemachine.Do, actionDelete.Name, "", returning(), failed),
		at("Delete", "one that an older controller still made", statemachine.Do, actionDelete.Name, "", returning(), func(s *state.Observed) { failed(s); s.Cluster.UID = "other" }),
		at("Delete", "deleting the job changes nothing", statemachine.Do, actionDelete.Name, "", returning(), func(s *state.Observed) { failed(s); s.Job.Deleting = true }),
		at("Foreign", "somebody else's", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonForeignCluster, returning(), func(s *state.Observed) { failed(s); s.Cluster.UID, s.Cluster.Failed = "other", false }),
		at("WaitGone", "it goes", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForDeletion, returning(), func(s *state.Observed) { failed(s); s.Cluster.Deleting = true }),
		at("RollbackStuck", "it never goes", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonRollbackFailed, returning(), func(s *state.Observed) { failed(s); s.Cluster.Deleting, s.Now = true, late }),
		at("Recreate", "gone", statemachine.Do, actionRecreate.Name, "", returning(), func(s *state.Observed) { s.Cluster, s.Members = nil, nil }),
		at("ResetFieldOwners", "recreated", statemachine.Do, actionResetFieldOwners.Name, "", returning(), func(s *state.Observed) { s.Cluster.FieldsOwned = false }),
		at("RolledBack", "whole", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonRolledBack, returning(), func(*state.Observed) {}),
		at("RollbackFailed", "given up again", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonRollbackFailed, returning(), givenUp),
		at("RollbackFailed", "no quorum again", statemachine.Persist, actionRecordOutcome.Name, "", returning(), noQuorum),
		at("RollbackFailed", "wrong data again", statemachine.Persist, actionRecordOutcome.Name, "", returning(), wrong),
		at("RolledBackIncomplete", "slow", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonRolledBack, returning(), func(s *state.Observed) {
			s.Now, s.Members, s.Cluster.Reconciled = late, s.Members[:1], false
		}),
		at("ListAPIServers", "its clients have not followed its revisions either", statemachine.Persist, actionListAPIServers.Name, "", returning(), func(s *state.Observed) {
			s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonRolledBack, Message: "x"}
			s.Cluster.DeadlineRaised, s.Release, s.Lock.Fence = false, nil, false
		}),
		at("WaitMembers", "it starts, long after the first deadline", statemachine.Wait, "", "", returning(), func(s *state.Observed) {
			s.Now, s.Checkpoint.RollbackAt, s.Members, s.Cluster.ClusterID = late, late.Add(-time.Minute), nil, ""
		}),
	}
}

func TestARollbackThatFailsSaysWhatRemains(t *testing.T) {
	s := with(returning(), func(s *state.Observed) {
		s.Checkpoint.Backup, s.Cluster.BootstrapFailed, s.Cluster.ClusterID = "good", "late", ""
	})
	o := Decide(s).Detail
	require.True(t, o.Keep)
	require.False(t, o.Resume)
	for _, text := range []string{`Backup "good"`, `Backup "again"`, "it failed", "late", "create a new RestoreJob", `HelmRelease "etcd" was left suspended`} {
		require.Contains(t, o.Message, text)
	}
	d, over := decideOnError(s, decision{Rule: "Recreate"}, actionError{Terminal: true, Reason: backupsv1alpha1.ReasonRecreateRefused, Message: "invalid"})
	require.True(t, over)
	require.Equal(t, backupsv1alpha1.ReasonRollbackFailed, d.Reason)
	require.Contains(t, d.Message, "invalid")
}

// A small Backup takes the place of a database that fills its volume by more than half: the way back would end for lack of room.
func TestASafetyCopyThatNoVolumeHasRoomForIsNone(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase {
		g.proven.DatabaseBytes, g.proven.InUseBytes = 600<<20, 600<<20 // of 1Gi; the Backup that is restored was proven before, and has 20480
		return etcdv1alpha2.SnapshotComplete
	}
	before := g.cluster()
	job := g.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, "(VolumeTooSmall)")
	require.Contains(t, job.Status.Message, "set spec.options.safetySnapshot to false")
	g.untouched(before)
	require.NotNil(t, g.backup("again"), "the Backup of the live data stays")
}

// Somebody has edited the cluster to an image that no registry has. That reached no member, until a restore made new ones.
func TestARollbackGoesBackToWhatRan(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.patchCluster(`{"spec":{"version":"3.6.99","resources":{"limits":{"memory":"64Gi"},"requests":{"cpu":"1"}}}}`)
	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, g.admin.List(t.Context(), members, client.InNamespace(g.ns)))
	for i := range members.Items {
		members.Items[i].Spec.Resources.Limits = amounts("memory", "1Gi")
		require.NoError(t, g.admin.Update(t.Context(), &members.Items[i]))
	}
	spec := func(path ...string) string {
		value, _, err := nested(g.cluster(), append([]string{"spec"}, path...)...)
		require.NoError(t, err)
		return value
	}
	tried := ""
	g.ops.seedFails = func() bool {
		if u := g.cluster(); u == nil || !has(u, "spec", "bootstrap") || g.startsFromSafety() {
			return false
		}
		tried = spec("version")
		return true
	}
	require.Equal(t, "True/"+backupsv1alpha1.ReasonRolledBack, condition(g.finish("again"), "Stalled"))
	require.Equal(t, "3.6.99", tried, "what is wanted comes first")
	require.Equal(t, []string{"3.6.11", "1Gi", "1"}, []string{spec("version"), spec("resources", "limits", "memory"), spec("resources", "requests", "cpu")})

	other := map[string]any{"version": "3.5.21"}
	clusterspec.ApplyMemberConfig(other, &checkpoint.MemberConfig{Version: "3.6.11"})
	require.Equal(t, "3.5.21", other["version"])
}

// What the way back asks for must be a Pod that the API server takes, whichever half of the amounts an edit has added.
func TestWhatRanIsNoContradiction(t *testing.T) {
	for _, c := range []struct {
		name                   string
		requests, limits       string // of the edited spec; empty where it has none
		ranRequests, ranLimits string
		wantRequests           string
		wantLimits             string
	}{
		{"both were set", "64Gi", "64Gi", "1Gi", "2Gi", "1Gi", "2Gi"},
		{"a request is new", "64Gi", "64Gi", "", "1Gi", "1Gi", "1Gi"},
		{"a lower limit is new", "256Mi", "512Mi", "1Gi", "", "1Gi", "1Gi"},
		{"a higher limit is new", "256Mi", "2Gi", "1Gi", "", "1Gi", "2Gi"},
		{"both are new", "1Gi", "2Gi", "", "", "1Gi", "2Gi"},
		{"the request went", "", "512Mi", "1Gi", "1Gi", "", "1Gi"},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := map[string]any{"resources": map[string]any{"requests": memory(c.requests), "limits": memory(c.limits)}}
			ran := &checkpoint.MemberConfig{}
			if c.ranRequests != "" {
				ran.Resources.Requests = amounts("memory", c.ranRequests)
			}
			if c.ranLimits != "" {
				ran.Resources.Limits = amounts("memory", c.ranLimits)
			}
			clusterspec.ApplyMemberConfig(spec, ran)
			require.Equal(t, map[string]any{"requests": memory(c.wantRequests), "limits": memory(c.wantLimits)}, spec["resources"])
		})
	}
}

func memory(amount string) map[string]any {
	if amount == "" {
		return map[string]any{}
	}
	return map[string]any{"memory": amount}
}

// A range came after the members, and the spec was edited to keep to it: what ran would be refused.
func TestWhatRanIsNotGoneBackToWhereARangeForbidsIt(t *testing.T) {
	cluster := chartCluster("t", false)
	cluster.SetUID("c")
	member := &etcdv1alpha2.EtcdMember{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "t", Name: "etcd-1", Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"}, OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(cluster, clusterspec.Kind)},
		},
		Spec:   etcdv1alpha2.EtcdMemberSpec{Version: "3.6.11", Resources: corev1.ResourceRequirements{Limits: amounts("memory", "2Gi")}},
		Status: etcdv1alpha2.EtcdMemberStatus{Conditions: []metav1.Condition{{Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionTrue}}},
	}
	for most, want := range map[string]int{"1Gi": 0, "2Gi": 1} {
		limits := &corev1.LimitRange{ObjectMeta: metav1.ObjectMeta{Namespace: "t", Name: "l"}}
		limits.Spec.Limits = []corev1.LimitRangeItem{{Type: corev1.LimitTypeContainer, Max: amounts("memory", most), Default: amounts("memory", most)}} // as the API server fills it in
		r := &Reconciler{Tools: Tools{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(member.DeepCopy(), limits).Build()}}
		ran, err := (&reconcileContext{Tools: &r.Tools}).runningSettings(t.Context(), cluster)
		require.NoError(t, err)
		require.Equal(t, "3.6.11", ran.Version)
		require.Len(t, ran.Resources.Limits, want, "a range up to %s", most)
	}
}
