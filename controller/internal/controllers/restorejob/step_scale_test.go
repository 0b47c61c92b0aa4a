package restorejob

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// A restore of all control planes scales down those in the snapshot. One that was created later keeps running, and keeps its keys.
func TestLiveRestoreScalesDownOnlyControlPlanesInTheSnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	keys := &realEtcd{Server: snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))}
	keys.fill(t, "good")
	keys.snapshot = snapshots.Of(t, keys.Server)
	keys.fill(t, "bad")
	_, err := keys.Put(t.Context(), "/b_kube/pods/ns/1", "young")
	require.NoError(t, err)
	k := f.setupLive()
	old, _ := k.createKube("a", 2)
	later, _ := k.createKube("b", 1)
	var seen []int32 // while keys are written
	keys.wrote = func() {
		seen = append(seen, *k.controlPlane(old).Spec.ControlPlane.Deployment.Replicas,
			*k.controlPlane(later).Spec.ControlPlane.Deployment.Replicas)
	}
	f.keySync = &keysync.Runner{Opener: keys, DialKeySpace: keys.DialKeySpace}
	job := newJob("all")
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"method":"Live","safetySnapshot":false}`)}
	f.create(job)
	f.run("all", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Ready") == "False/"+backupsv1alpha1.ReasonWaking
	})
	rs := k.sets[old+"/kube"]
	k.pod(rs, rs.Spec.Template.Labels, true)
	job = f.finish("all")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, []int32{0, 1, 0, 1, 0, 1}, seen)
	require.Equal(t, int32(2), *k.controlPlane(old).Spec.ControlPlane.Deployment.Replicas)
	require.Equal(t, 300, keys.count(t, "good"))
	left, err := keys.Get(t.Context(), "/b_kube/pods/ns/1")
	require.NoError(t, err)
	require.Equal(t, int64(1), left.Count)
}

// If etcd refuses writes after the first transaction, the state is half restored. Controllers that saw it would delete disks, so the
// control plane stays scaled to zero until a restore has written the rest.
func TestHalfRestoredControlPlaneStaysScaledToZero(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	f := newFixture(t)
	keys := &realEtcd{Server: snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))}
	keys.fill(t, "good")
	keys.snapshot = snapshots.Of(t, keys.Server)
	keys.fill(t, "bad")
	keys.wrote = func() { keys.raiseNoSpace(t) }
	f.keySync = &keysync.Runner{Opener: keys, DialKeySpace: keys.DialKeySpace}

	k := f.setupLive()
	ns, replicas := k.createKube("a", 2)
	controlPlane := func() *kamajiv1alpha1.TenantControlPlane { return k.controlPlane(ns) }
	start := func(name string) *backupsv1alpha1.RestoreJob {
		job := newJob(name)
		job.Spec.Options = &runtime.RawExtension{Raw: fmt.Appendf(nil, `{"controlPlane":"%s/kube","safetySnapshot":false}`, ns)}
		f.create(job)
		return job
	}
	requireScaledDownBy := func(job *backupsv1alpha1.RestoreJob) {
		t.Helper()
		require.Zero(t, *controlPlane().Spec.ControlPlane.Deployment.Replicas)
		require.Equal(t, string(job.UID), controlPlane().Annotations[backupsv1alpha1.AnnotationAsleepFor])
		require.Contains(t, controlPlane().Annotations, backupsv1alpha1.AnnotationHalfRestored)
		require.Contains(t, controlPlane().Annotations, kamajiPaused)
	}

	first := start("first")
	f.run("first", func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "space exceeded") })
	f.clockOffset = 2 * time.Hour
	job := f.finish("first")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonWriteUnfinished, condition(job, "Ready"))
	require.Contains(t, job.Status.Message, "space exceeded")
	require.Contains(t, job.Status.Message, "stays scaled to zero")
	require.Contains(t, job.Status.Message, "downtime")
	require.Positive(t, keys.count(t, "good"))
	require.Positive(t, keys.count(t, "bad"))
	requireScaledDownBy(first)

	// Another restore that is aborted before its first write does not scale it up.
	second := start("second")
	f.run("second", func(*backupsv1alpha1.RestoreJob) bool {
		return slices.ContainsFunc(f.checkpoints(), func(r *checkpoint.Checkpoint) bool {
			return r.Job.UID == second.UID && r.HasIntent(checkpoint.StepScaleDown)
		})
	})
	require.NoError(t, f.admin.Delete(ctx, second))
	f.finish("second")
	requireScaledDownBy(first)

	keys.wrote = func() {}
	_, err := keys.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: 1, Alarm: pb.AlarmType_NOSPACE})
	require.NoError(t, err)
	start("third")
	f.run("third", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Ready") == "False/"+backupsv1alpha1.ReasonWaking
	})
	rs := k.sets[ns+"/kube"]
	k.pod(rs, rs.Spec.Template.Labels, true)
	job = f.finish("third")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, 300, keys.count(t, "good"))
	require.Equal(t, replicas, *controlPlane().Spec.ControlPlane.Deployment.Replicas)
	require.Empty(t, controlPlane().Annotations)
}

func TestReplaceStartsNoControlPlaneThatIsHalfRestoredInTheBackup(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	backup := newBackup()
	controlPlanes := backupstrategy.ControlPlanes{
		{Namespace: f.ns + "-a", Name: "kube", DataStoreSchema: "a_kube", HalfRestored: true},
		{Namespace: f.ns + "-b", Name: "kube", DataStoreSchema: "b_kube"},
	}
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = controlPlanes.Encode()
	f.create(newRelease(), backup)
	f.apply(chartCluster(f.ns, true))
	f.ops.up()
	k := f.dataStore()
	half, _ := k.createKube("a", 2)
	complete, _ := k.createKube("b", 1)
	f.create(newJob("r"))

	f.run("r", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, backupsv1alpha1.ConditionDeleted) != "" })
	require.Zero(t, *k.controlPlane(half).Spec.ControlPlane.Deployment.Replicas, "it is stopped before the cluster is deleted")
	job := f.finish("r")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, job.Status.Message, "left scaled to zero: "+half+"/kube")
	require.Zero(t, *k.controlPlane(half).Spec.ControlPlane.Deployment.Replicas)
	require.Contains(t, k.controlPlane(half).Annotations, backupsv1alpha1.AnnotationHalfRestored)
	require.Contains(t, k.controlPlane(half).Annotations, kamajiPaused)
	require.Equal(t, int32(1), *k.controlPlane(complete).Spec.ControlPlane.Deployment.Replicas)
	require.Empty(t, k.controlPlane(complete).Annotations)
}
