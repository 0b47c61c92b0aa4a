package restorejob

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// keysOf is a real etcd behind the members of a rig, and a snapshot of it, which is proven already.
type keysOf struct {
	*etcdserver.Server
	snapshot string
	wrote    func() // after each transaction
}

// Open implements writeback.Openings.
func (k *keysOf) Open(ctx context.Context, _ string, _ location.Source, prefix string) (*verifier.OpenSnapshot, error) {
	facts, err := artifact.Inspect(ctx, k.snapshot, artifact.Options{})
	if err != nil {
		return nil, err
	}
	keys, err := keyspace.Open(ctx, k.snapshot, keyspace.Options{Prefix: prefix})
	return &verifier.OpenSnapshot{Facts: facts, Keys: keys, Release: func() error { return nil }}, err
}

// DialKeySpace implements etcd.SpaceDialer.
func (k *keysOf) DialKeySpace(etcd.Target) (etcd.KeySpace, error) {
	host, port, err := net.SplitHostPort(k.Address)
	if err != nil {
		return nil, err
	}
	n, err := strconv.Atoi(port)
	if err != nil {
		return nil, err
	}
	s, err := etcd.NetDialer{}.DialKeySpace(etcd.Target{Host: host, Port: n})
	return writtenSpace{s, k}, err
}

type writtenSpace struct {
	etcd.KeySpace
	of *keysOf
}

func (s writtenSpace) Write(ctx context.Context, writes []etcd.Write) (int64, error) {
	defer s.of.wrote()
	return s.KeySpace.Write(ctx, writes)
}

// fill sets all keys of a control plane.
func (k *keysOf) fill(t *testing.T, value string) {
	t.Helper()
	for from := 0; from < 300; from += 100 {
		var puts []clientv3.Op
		for i := from; i < from+100; i++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/a_kube/configmaps/ns/%03d", i), value))
		}
		_, err := k.Txn(t.Context()).Then(puts...).Commit()
		require.NoError(t, err)
	}
}

func (k *keysOf) count(t *testing.T, value string) (n int) {
	t.Helper()
	all, err := k.Get(t.Context(), "/a_kube/", clientv3.WithPrefix())
	require.NoError(t, err)
	for _, kv := range all.Kvs {
		if string(kv.Value) == value {
			n++
		}
	}
	return n
}

// full raises the alarm of a database that has no room left: from now on etcd refuses writes.
func (k *keysOf) full(t *testing.T) {
	t.Helper()
	_, err := pb.NewMaintenanceClient(k.ActiveConnection()).Alarm(t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: pb.AlarmType_NOSPACE})
	require.NoError(t, err)
}

// running brings up what a restore into the running etcd finds.
func (g *rig) running() *kamajiRig {
	g.t.Helper()
	backup := newBackup()
	backup.Spec.TakenAt = metav1.NewTime(time.Now().Add(time.Hour)) // the control planes of a test are older than its Backup
	g.create(newRelease(), backup)
	g.apply(chartCluster(g.ns, true))
	g.ops.up()
	return g.dataStore()
}

// planeOf makes a control plane without Pods in a namespace of its own. Its keys are below the name with _kube.
func (k *kamajiRig) planeOf(name string, replicas int32) (string, int32) {
	k.t.Helper()
	ns := k.ns + "-" + name
	k.plane(ns, "kube", 0, func(p *kamajiv1alpha1.TenantControlPlane) {
		p.Spec.DataStore, p.Spec.ControlPlane.Deployment.Replicas = k.ns, &replicas
		p.Status.Storage.DataStoreName, p.Status.Storage.Setup.Schema = k.ns, name+"_kube"
	})
	// No Kamaji runs here that would scale the Deployment down.
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "kube"}}
	require.NoError(k.t, k.admin.Patch(k.t.Context(), d, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":0}}`))))
	return ns, replicas
}

func (k *kamajiRig) read(ns string) *kamajiv1alpha1.TenantControlPlane {
	p := &kamajiv1alpha1.TenantControlPlane{}
	if err := k.admin.Get(k.t.Context(), client.ObjectKey{Namespace: ns, Name: "kube"}, p); err != nil {
		k.t.Error(err)
	}
	return p
}

// Where all control planes go back, those sleep that the snapshot knows. One that was made since runs on, with its keys.
func TestAllControlPlanesOfTheSnapshotSleep(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	keys := &keysOf{Server: snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))}
	keys.fill(t, "good")
	keys.snapshot = snapshots.Of(t, keys.Server)
	keys.fill(t, "bad")
	_, err := keys.Put(t.Context(), "/b_kube/pods/ns/1", "young")
	require.NoError(t, err)
	k := g.running()
	old, _ := k.planeOf("a", 2)
	young, _ := k.planeOf("b", 1)
	var seen []int32 // while keys are written
	keys.wrote = func() {
		seen = append(seen, *k.read(old).Spec.ControlPlane.Deployment.Replicas, *k.read(young).Spec.ControlPlane.Deployment.Replicas)
	}
	g.writeBacks = &keysync.Runner{Opener: keys, DialKeySpace: keys.DialKeySpace}
	job := newJob("all")
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"method":"Live","safetySnapshot":false}`)}
	g.create(job)
	g.run("all", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Ready") == "False/"+backupsv1alpha1.ReasonWaking
	})
	rs := k.sets[old+"/kube"]
	k.pod(rs, rs.Spec.Template.Labels, true)
	job = g.finish("all")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.Equal(t, []int32{0, 1, 0, 1, 0, 1}, seen)
	require.Equal(t, int32(2), *k.read(old).Spec.ControlPlane.Deployment.Replicas)
	require.Equal(t, 300, keys.count(t, "good"))
	left, err := keys.Get(t.Context(), "/b_kube/pods/ns/1")
	require.NoError(t, err)
	require.Equal(t, int64(1), left.Count)
}

// An etcd that refuses writes after the first transaction leaves half a state. Controllers that saw it would delete disks, so the control plane sleeps until a restore has
// written the rest, whatever ends in between.
func TestAControlPlaneThatIsHalfRestoredSleepsOn(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	g := newRig(t)
	keys := &keysOf{Server: snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))}
	keys.fill(t, "good")
	keys.snapshot = snapshots.Of(t, keys.Server)
	keys.fill(t, "bad")
	keys.wrote = func() { keys.full(t) }
	g.writeBacks = &keysync.Runner{Opener: keys, DialKeySpace: keys.DialKeySpace}

	k := g.running()
	ns, replicas := k.planeOf("a", 2)
	plane := func() *kamajiv1alpha1.TenantControlPlane { return k.read(ns) }
	start := func(name string) *backupsv1alpha1.RestoreJob {
		job := newJob(name)
		job.Spec.Options = &runtime.RawExtension{Raw: fmt.Appendf(nil, `{"controlPlane":"%s/kube","safetySnapshot":false}`, ns)}
		g.create(job)
		return job
	}
	asleepFor := func(job *backupsv1alpha1.RestoreJob) {
		t.Helper()
		require.Zero(t, *plane().Spec.ControlPlane.Deployment.Replicas)
		require.Equal(t, string(job.UID), plane().Annotations[backupsv1alpha1.AnnotationAsleepFor])
		require.Contains(t, plane().Annotations, backupsv1alpha1.AnnotationHalfRestored)
		require.Contains(t, plane().Annotations, kamajiPaused)
	}

	first := start("first")
	g.run("first", func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "space exceeded") })
	g.late = 2 * time.Hour
	job := g.finish("first")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonWriteUnfinished, condition(job, "Ready"))
	require.Contains(t, job.Status.Message, "space exceeded")
	require.Contains(t, job.Status.Message, "stays scaled to zero")
	require.Contains(t, job.Status.Message, "downtime")
	require.Positive(t, keys.count(t, "good"))
	require.Positive(t, keys.count(t, "bad"))
	asleepFor(first)

	// Another restore that is broken off before its first write wakes nobody.
	second := start("second")
	g.run("second", func(*backupsv1alpha1.RestoreJob) bool {
		return slices.ContainsFunc(g.records(), func(r *checkpoint.Checkpoint) bool {
			return r.Job.UID == second.UID && r.HasIntent(checkpoint.StepScaleDown)
		})
	})
	require.NoError(t, g.admin.Delete(ctx, second))
	g.finish("second")
	asleepFor(first)

	keys.wrote = func() {}
	_, err := keys.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: 1, Alarm: pb.AlarmType_NOSPACE})
	require.NoError(t, err)
	start("third")
	g.run("third", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Ready") == "False/"+backupsv1alpha1.ReasonWaking
	})
	rs := k.sets[ns+"/kube"]
	k.pod(rs, rs.Spec.Template.Labels, true)
	job = g.finish("third")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.Equal(t, 300, keys.count(t, "good"))
	require.Equal(t, replicas, *plane().Spec.ControlPlane.Deployment.Replicas)
	require.Empty(t, plane().Annotations)
}
