package restorejob

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
)

// crashMembers reports some members as not ready, and stops the operator.
func (f *fixture) crashMembers(n int) {
	f.t.Helper()
	f.ops.off = true
	list := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(f.t, f.admin.List(f.t.Context(), list, client.InNamespace(f.ns)))
	for i := range list.Items[:n] {
		member := &list.Items[i]
		meta.FindStatusCondition(member.Status.Conditions, etcdv1alpha2.ConditionReady).Status = metav1.ConditionFalse
		require.NoError(f.t, f.admin.Status().Update(f.t.Context(), member))
	}
}

// skipQuorumGrace starts a job, and moves the clock past its wait for a quorum.
func (f *fixture) skipQuorumGrace(name string) {
	f.t.Helper()
	f.run(name, func(j *backupsv1alpha1.RestoreJob) bool { return j.Status.StartedAt != nil })
	f.clockOffset += 2 * steps.QuorumGrace
}

func (f *fixture) restoreWithoutQuorum(name string) *backupsv1alpha1.RestoreJob {
	f.t.Helper()
	f.skipQuorumGrace(name)
	f.runUntilDeleted(name)
	job := f.finish(name)
	require.Equal(f.t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	return job
}

// requireKeptFor asserts how long volumes are retained. 0 means that they are not.
func (f *fixture) requireKeptFor(retention time.Duration, volumes ...string) {
	f.t.Helper()
	require.NotEmpty(f.t, volumes)
	for _, name := range volumes {
		pv := f.volume(name)
		if retention == 0 {
			require.Equal(f.t, corev1.PersistentVolumeReclaimDelete, pv.Spec.PersistentVolumeReclaimPolicy)
			continue
		}
		require.Equal(f.t, corev1.PersistentVolumeReclaimRetain, pv.Spec.PersistentVolumeReclaimPolicy)
		until, err := time.Parse(time.RFC3339, pv.Annotations[backupsv1alpha1.AnnotationKeptUntil])
		require.NoError(f.t, err)
		require.WithinDuration(f.t, time.Now().Add(retention), until, 20*time.Minute)
	}
}

func TestAReplaceWithoutASafetySnapshotKeepsTheOldVolumes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		crashed int
		options map[string]any
		kept    time.Duration
		report  string
	}{
		"by default": {
			crashed: 2,
			options: map[string]any{},
			kept:    72 * time.Hour,
			report:  "No safety snapshot is taken: .*1 of 3 voters are ready.* 3 old volumes for 72h",
		},
		"for as long as the user says": {
			crashed: 2,
			options: map[string]any{"keepOldVolumes": "2h"},
			kept:    2 * time.Hour,
			report:  "No safety snapshot is taken: .* 3 old volumes for 2h",
		},
		"unless the user declines the safety snapshot": {
			crashed: 2,
			options: map[string]any{"safetySnapshot": false},
			report:  "No safety snapshot is taken: spec.options.safetySnapshot is false.* No old volume is kept",
		},
		"but not while there is a quorum": {crashed: 1, options: map[string]any{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupTenant("again")
			f.setOptions("again", c.options)
			volumes := f.bind()
			f.crashMembers(c.crashed)

			job := f.restoreWithoutQuorum("again")

			f.requireKeptFor(c.kept, volumes...)
			if c.kept > 0 {
				require.Regexp(t, "old volumes are kept until .*"+volumes[0], job.Status.Message)
			} else {
				require.NotContains(t, job.Status.Message, "kept until")
			}
			_, stored := f.report("again")
			if c.report == "" {
				require.NotContains(t, stored.Data[report.KeyText], "No safety snapshot")
			}
			require.Regexp(t, c.report, stored.Data[report.KeyText])
		})
	}
}

func TestADryRunWithoutQuorumSaysWhatIsKeptAndKeepsNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("dry")
	f.setOptions("dry", map[string]any{"dryRun": true})
	volumes := f.bind()
	f.crashMembers(2)

	require.Equal(t, "True/DryRun", condition(f.finish("dry"), "Ready"))

	_, stored := f.report("dry")
	require.Regexp(t, "No safety snapshot is taken: .* 3 old volumes for 72h", stored.Data[report.KeyText])
	f.requireKeptFor(0, volumes...)
}

func TestAReplaceWithoutQuorumSucceedsIfNoVolumeIsLeft(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	lost := f.volume(f.bind()[0])
	lost.Finalizers = nil
	require.NoError(t, f.admin.Update(t.Context(), lost))
	require.NoError(t, f.admin.Delete(t.Context(), lost))
	f.crashMembers(1)

	job := f.restoreWithoutQuorum("again")

	require.NotContains(t, job.Status.Message, "kept until")
	_, stored := f.report("again")
	require.Regexp(t, "No safety snapshot is taken: .* No old volume is kept", stored.Data[report.KeyText])
}

// setupOnlyVolume creates a tenant with one member, whose StorageClass has no other volume and creates none.
func (f *fixture) setupOnlyVolume(job string) (volume string) {
	f.t.Helper()
	class := &storagev1.StorageClass{Name: f.ns, Provisioner: preflight.NoProvisioner}
	require.NoError(f.t, f.admin.Create(f.t.Context(), class))
	f.create(newRelease(), storeSecret("p"))
	cluster := chartCluster(f.ns, true)
	require.NoError(f.t, unstructured.SetNestedField(cluster.Object, int64(1), "spec", "replicas"))
	require.NoError(f.t, unstructured.SetNestedField(cluster.Object, f.ns, "spec", "storage", "storageClassName"))
	f.apply(cluster)
	f.ops.up()
	f.create(newBackup(), newJob(job))

	pv := f.volume(f.bind()[0])
	pv.Spec.StorageClassName = f.ns
	require.NoError(f.t, f.admin.Update(f.t.Context(), pv))
	return pv.Name
}

func TestAReplaceWithoutQuorumIsRefusedIfTheVolumesCannotBeKept(t *testing.T) {
	t.Parallel()
	denyPatches := func(f *fixture) string {
		f.setupSingleMember("r")
		volume := f.bind()[0]
		policy.Rule{Operation: admissionv1.Update, Resource: "persistentvolumes", Requires: "false"}.
			Enforce(f.t, f.admin, f.ns)
		return volume
	}
	noSpareVolume := func(f *fixture) string { return f.setupOnlyVolume("r") }
	forbidRealPatch := func(f *fixture) string {
		f.setupSingleMember("r")
		f.failWrite = func(name string, o client.Object) error {
			if name != "patch PersistentVolume" {
				return nil
			}
			return apierrors.NewForbidden(corev1.Resource("persistentvolumes"), o.GetName(), nil)
		}
		return f.bind()[0]
	}
	for name, c := range map[string]struct {
		setup  func(*fixture) (volume string)
		dryRun bool
		cause  string
	}{
		"a policy":                      {denyPatches, false, policy.Denial},
		"a policy, in a dry run":        {denyPatches, true, policy.Denial},
		"no spare volume":               {noSpareVolume, false, "not provisioned dynamically"},
		"no spare volume, in a dry run": {noSpareVolume, true, "not provisioned dynamically"},
		"only the real patch fails":     {forbidRealPatch, false, "forbidden"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			volume := c.setup(f)
			f.setOptions("r", map[string]any{"dryRun": c.dryRun})
			f.crashMembers(1)
			before := f.cluster()

			f.skipQuorumGrace("r")
			job := f.requireRefusedBefore("r", backupsv1alpha1.ReasonSafetySnapshotFailed, "delete EtcdCluster")

			require.Contains(t, job.Status.Message, c.cause)
			require.Contains(t, job.Status.Message, "spec.options.safetySnapshot to false")
			f.requireUntouched(before)
			f.requireKeptFor(0, volume)

			f.create(f.jobWith(`{"safetySnapshot":false}`))
			f.restoreWithoutQuorum("again")
		})
	}
}

// A brief outage must not refuse a restore that will have its safety snapshot.
func TestAReplaceNeedsNoSpareVolumeIfTheQuorumReturns(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	volume := f.setupOnlyVolume("again")
	f.crashMembers(1)
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j.Status.StartedAt != nil })
	f.clockOffset = -time.Hour // extends the grace period for slow machines
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForQuorum)
	f.ops.off = false

	job := f.finish("again")

	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	f.requireKeptFor(0, volume)
}

func TestKeepingTheVolumesDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	restore := func(f *fixture) {
		f.setupSingleMember("again")
		volumes := f.bind()
		f.crashMembers(1)
		f.restoreWithoutQuorum("again")
		f.requireKeptFor(72*time.Hour, volumes...)
	}
	undisturbed := newFixture(t)
	restore(undisturbed)
	kept := slices.Index(undisturbed.writes, "patch PersistentVolume")
	replayKills(t, points.Of(undisturbed.writes)[kept-2:kept+1], restore)
}
