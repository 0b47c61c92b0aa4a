package restorejob

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

func TestRollbackOfASeedThatFails(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	previous := lineage.OfCluster(f.cluster())
	f.failSeed(false)
	job := f.finish("again")
	require.Equal(t, phaseFailed, job.Status.Phase)
	require.Equal(t, map[string]string{"Ready": "False/RolledBack", "Stalled": "True/RolledBack", "RolledBack": "True/RolledBack",
		"SafetyCopied": "True/SafetySnapshotStored", "Reported": "True/Reported", "Fenced": "False/FenceLifted",
		"Captured": "True/Captured", "Deleted": "True/FormerClusterGone", "Suspended": "False/Resumed", "Serving": "False/RolledBack",
		"Whole": "False/RolledBack"}, conditions(job))
	for _, text := range []string{"gave up on the first member", `Backup "good"`, `Backup "again"`} {
		require.Contains(t, job.Status.Message, text)
	}
	require.True(t, f.startsFromSafety())
	require.Equal(t, previous, lineage.OfCluster(f.cluster()))
	require.Nil(t, f.suspended())
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	require.Empty(t, f.checkpoints())
	require.Empty(t, f.stagedKeys())
	require.Equal(t, 2, count(f.writes, "delete EtcdCluster"))
	require.Equal(t, 2, count(f.writes, "create EtcdCluster"))
	require.Equal(t, "Helm", f.cluster().GetLabels()["app.kubernetes.io/managed-by"])
	for _, leaf := range ownFields(t, f.cluster()) {
		require.Regexp(t, `^/f:spec/f:bootstrap/|^/f:metadata/f:annotations/f:cozy-etcd.io/restored-(by|lineage)$`, leaf)
	}
}

// The rollback gets its own deadline, since the first one has passed.
func TestRollbackOfAClusterWithoutQuorum(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		f.ops.off = f.clusterRecreated() && !f.startsFromSafety()
		return f.ops.off && condition(j, "Whole") != ""
	})
	f.clockOffset = time.Hour
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "RolledBack") != "" })
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return f.startsFromSafety() })
	f.ops.off = false
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonRolledBack, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "no quorum formed within")
	require.Nil(t, f.suspended())
}

func TestRollbackOfWrongData(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
		if s.Revision < replace.RollbackDistance {
			s.Revision = 899
		}
		return s, nil
	}
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonRolledBack, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "it is at revision 899")
	require.Equal(t, "True/RolledBack", condition(job, "RolledBack"))
	require.Nil(t, f.suspended())
}

func TestRollbackThatFailsToo(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.failSeed(true)
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonRollbackFailed, condition(job, "Stalled"))
	for _, text := range []string{`Backup "good"`, `Backup "again"`, "create a new RestoreJob", `HelmRelease "etcd" was left suspended`} {
		require.Contains(t, job.Status.Message, text)
	}
	require.Equal(t, true, f.suspended())
	require.Equal(t, []string{"tests/helm", backupsv1alpha1.UninstallFinalizer}, f.helmRelease().GetFinalizers())
	require.Len(t, f.checkpoints(), 1)
	require.True(t, f.startsFromSafety(), "no empty cluster is created")
	require.Len(t, f.stagedKeys(), 1, "the seed may still read the staged snapshot")

	f.ops.seedFails = nil
	f.ops.bootstrapFails = false
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	f.await(func() bool { return f.cluster() == nil })
	next := newJob("then")
	next.Spec.BackupRef.Name = "again"
	f.create(next)
	job = f.finish("then")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Empty(t, f.checkpoints())
	require.Empty(t, f.stagedKeys())
	require.Nil(t, f.suspended())
}

// Deleting the release, the namespace or the job during a rollback follows the same rules as after the first deletion.
func TestDeletionsDuringARollback(t *testing.T) {
	for name, c := range map[string]struct {
		remove func(f *fixture) error
		reason string
	}{
		"the job":     {func(f *fixture) error { return f.admin.Delete(f.t.Context(), f.job("again")) }, ""},
		"the release": {func(f *fixture) error { return f.admin.Delete(f.t.Context(), f.helmRelease()) }, backupsv1alpha1.ReasonAborted},
		"the namespace": {func(f *fixture) error {
			return f.admin.Delete(f.t.Context(), &corev1.Namespace{Name: f.ns})
		}, "gone"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			f.failSeed(false)
			f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "RolledBack") != "" })
			f.ops.off = c.reason == "gone" // the operator creates nothing in a terminating namespace
			require.NoError(t, c.remove(f))
			switch c.reason {
			case "":
				f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })
				require.True(t, f.startsFromSafety())
				require.NotEmpty(t, stringField(f.cluster(), "status", "clusterID"))
				require.Nil(t, f.suspended())
			case backupsv1alpha1.ReasonAborted:
				require.Equal(t, "True/"+c.reason, condition(f.finish("again"), "Stalled"))
				require.False(t, f.startsFromSafety(), "nothing is recreated")
				require.Nil(t, f.suspended())
			default:
				f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })
				require.False(t, f.startsFromSafety(), "nothing is recreated")
				require.Nil(t, f.suspended())
			}
			f.patchRelease(`{"metadata":{"finalizers":null}}`)
		})
	}
}

// Saving the intent to roll back fails a few times. The rollback still happens, and nothing partial is recorded.
func TestRollbackRetriesSavingItsIntent(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		f.ops.off = f.clusterRecreated() && !f.startsFromSafety()
		return f.ops.off && condition(j, "Whole") != ""
	})
	failures := 0
	f.failWrite = func(name string, _ client.Object) error {
		if name == "update ConfigMap" && failures < 3 {
			failures++
			return errors.New("etcdserver: request timed out")
		}
		return nil
	}
	f.clockOffset = time.Hour
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool {
		require.Nil(t, f.checkpoints()[0].Outcome)
		return f.startsFromSafety()
	})
	require.Equal(t, 3, failures)
	f.ops.off = false
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonRolledBack, condition(job, "Stalled"))
	require.True(t, f.startsFromSafety())
	require.Nil(t, f.suspended())
	require.Empty(t, f.checkpoints())
}

func TestRollbackContinuesAfterALongControllerOutage(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.failSeed(false)
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "RolledBack") != "" })
	f.clockOffset = 5 * time.Hour
	f.background = NewBackground()
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonRolledBack, condition(job, "Stalled"))
	require.True(t, f.startsFromSafety())
	require.Nil(t, f.suspended())
}

func TestFailedRollbackReportsWhatRemains(t *testing.T) {
	s := with(rollingBack(), func(s *state.Observed) {
		s.BackupName = "good"
		s.Cluster.BootstrapFailed = "late"
		s.Cluster.ClusterID = ""
	})
	o := Decide(s).Detail
	require.True(t, o.KeepCheckpoint)
	require.False(t, o.Resume)
	for _, text := range []string{
		`Backup "good"`, `Backup "again"`, "it failed", "late", "create a new RestoreJob", `HelmRelease "etcd" was left suspended`,
	} {
		require.Contains(t, o.Message, text)
	}
	d, ends := decideOnError(s, steps.Decision{Rule: "Recreate"},
		fault.Terminalf(backupsv1alpha1.ReasonRecreateRefused, "invalid"))
	require.True(t, ends)
	require.Equal(t, backupsv1alpha1.ReasonRollbackFailed, d.Reason)
	require.Contains(t, d.Message, "invalid")
}

// The cluster was edited to an image that does not exist. No member used it until a restore created new ones.
func TestRollbackUsesTheSettingsOfTheRunningMembers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.patchCluster(`{"spec":{"version":"3.6.99","resources":{"limits":{"memory":"64Gi"},"requests":{"cpu":"1"}}}}`)
	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, f.admin.List(t.Context(), members, client.InNamespace(f.ns)))
	for i := range members.Items {
		members.Items[i].Spec.Resources.Limits = amounts("memory", "1Gi")
		require.NoError(t, f.admin.Update(t.Context(), &members.Items[i]))
	}
	spec := func(path ...string) string {
		value, _, err := nested(f.cluster(), append([]string{"spec"}, path...)...)
		require.NoError(t, err)
		return value
	}
	tried := ""
	f.ops.seedFails = func() bool {
		if u := f.cluster(); u == nil || !has(u, "spec", "bootstrap") || f.startsFromSafety() {
			return false
		}
		tried = spec("version")
		return true
	}
	require.Equal(t, "True/"+backupsv1alpha1.ReasonRolledBack, condition(f.finish("again"), "Stalled"))
	require.Equal(t, "3.6.99", tried, "the restore tries the spec first")
	require.Equal(t, []string{"3.6.11", "1Gi", "1"},
		[]string{spec("version"), spec("resources", "limits", "memory"), spec("resources", "requests", "cpu")})

	other := map[string]any{"version": "3.5.21"}
	clusterspec.ApplyMemberConfig(other, &checkpoint.MemberConfig{Version: "3.6.11"})
	require.Equal(t, "3.5.21", other["version"])
}
