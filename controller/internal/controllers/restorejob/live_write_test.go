package restorejob

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const kamajiPaused = "kamaji.clastix.io/paused"

// incident is a control plane with 2 replicas whose 300 keys in a real etcd have gone bad since the snapshot.
// Each member is a TCP proxy in front of that etcd.
type incident struct {
	*fakeKamaji
	keys           *realEtcd
	controlPlaneNS string
	opens          atomic.Int64
	proxies        sync.Map                // by host
	beforeTx       func(host string) error // runs before each transaction, and may refuse it
}

func newIncident(t *testing.T) *incident {
	t.Helper()
	return newFixture(t).newIncident()
}

func (f *fixture) newIncident() *incident {
	t := f.t
	t.Helper()
	in := &incident{keys: &realEtcd{Server: snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))}}
	in.keys.fill(t, "good")
	in.keys.snapshot = snapshots.Of(t, in.keys.Server)
	in.keys.fill(t, "bad")
	in.fakeKamaji = f.setupLive()
	in.beforeTx = func(string) error { return nil }
	in.controlPlaneNS, _ = in.createKube("a", 2)
	folder, err := scratch.New(t.TempDir(), 0, math.MaxInt)
	require.NoError(t, err)
	f.keySync = &keysync.Runner{Opener: in, DialKeySpace: in.DialKeySpace, DialWatch: in.DialWatch, Workspace: folder.Open}
	return in
}

func (in *incident) Open(
	ctx context.Context, restore verifier.Restore, source location.Source, prefix string, precheck verifier.Precheck,
) (*verifier.OpenSnapshot, error) {
	in.opens.Add(1)
	return in.keys.Open(ctx, restore, source, prefix, precheck)
}

// proxy simulates one member until it is stopped.
type proxy struct {
	port int
	stop context.CancelFunc
}

func (in *incident) DialKeySpace(target etcd.Target) (etcd.KeySpace, error) {
	p, ok := in.proxies.Load(target.Host)
	if !ok {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		ctx, stop := context.WithCancel(in.t.Context())
		go forward(ctx, listener, in.keys.Address)
		p = proxy{port: listener.Addr().(*net.TCPAddr).Port, stop: stop}
		in.proxies.Store(target.Host, p)
	}
	space, err := etcd.NetDialer{}.DialKeySpace(etcd.Target{Host: "127.0.0.1", Port: p.(proxy).port})
	return interceptedSpace{space, func() error { return in.beforeTx(target.Host) }}, err
}

// DialWatch connects through the proxy that DialKeySpace has started.
func (in *incident) DialWatch(ctx context.Context, target etcd.Target) (*watch.Member, error) {
	p, _ := in.proxies.Load(target.Host)
	return watch.Dial(ctx, etcd.Resolver{}, etcd.Target{Host: "127.0.0.1", Port: p.(proxy).port})
}

func forward(ctx context.Context, listener net.Listener, to string) {
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	for {
		front, err := listener.Accept()
		if err != nil {
			return
		}
		back, err := net.Dial("tcp", to)
		if err != nil {
			_ = front.Close()
			continue
		}
		context.AfterFunc(ctx, func() {
			_ = front.Close()
			_ = back.Close()
		})
		go func() { _, _ = io.Copy(front, back) }()
		go func() { _, _ = io.Copy(back, front) }()
	}
}

type interceptedSpace struct {
	etcd.KeySpace
	before func() error
}

func (s interceptedSpace) Write(ctx context.Context, writes []etcd.Write) (int64, error) {
	if err := s.before(); err != nil {
		return 0, err
	}
	return s.KeySpace.Write(ctx, writes)
}

func (in *incident) start(options string) {
	job := newJob("r")
	job.Spec.Options = &runtime.RawExtension{Raw: fmt.Appendf(nil, `{"controlPlane":"%s/kube",%s}`, in.controlPlaneNS, options)}
	in.create(job)
}

const noSafety = `"safetySnapshot":false`

func (in *incident) replicas() int32 {
	return *in.controlPlane(in.controlPlaneNS).Spec.ControlPlane.Deployment.Replicas
}

func (in *incident) patchControlPlane(manager, patch string) error {
	raw := client.RawPatch(types.MergePatchType, []byte(patch))
	return in.admin.Patch(in.t.Context(), in.controlPlane(in.controlPlaneNS), raw, client.FieldOwner(manager))
}

func (in *incident) startAPIServer() {
	rs := in.sets[in.controlPlaneNS+"/kube"]
	in.pod(rs, rs.Spec.Template.Labels, true)
}

// end drives the job to its end, and starts an API server once the job waits for one.
func (in *incident) end() *backupsv1alpha1.RestoreJob {
	in.t.Helper()
	job := in.run("r", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Ready") == "False/"+backupsv1alpha1.ReasonWaking || Finished(j)
	})
	if !Finished(job) {
		in.startAPIServer()
	}
	job = in.finish("r")
	require.Equal(in.t, int32(2), in.replicas(), job.Status.Message)
	require.Empty(in.t, in.controlPlane(in.controlPlaneNS).Annotations)
	return job
}

func (in *incident) succeed() *backupsv1alpha1.RestoreJob {
	in.t.Helper()
	job := in.end()
	require.Equal(in.t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(in.t, 300, in.keys.count(in.t, "good"))
	return job
}

func TestEndedAPIServerPodsDoNotHoldUpALiveRestore(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.startAPIServer()
	in.startAPIServer()
	for i, pod := range in.pods(in.controlPlaneNS + "/kube") {
		pod.Status.Phase = []corev1.PodPhase{corev1.PodFailed, corev1.PodSucceeded}[i]
		pod.Status.Conditions = nil
		require.NoError(t, in.admin.Status().Update(t.Context(), &pod))
	}
	in.start(noSafety)
	in.succeed()
}

func TestAKeyThatIsWrittenAfterTheRecheckIsRestored(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.keys.fill(t, "good")
	in.put("configmaps/ns/000", "bad")

	in.start(noSafety)
	in.run("r", func(j *backupsv1alpha1.RestoreJob) bool { return in.keySync.Progress(j.UID).Rechecked })
	in.put("configmaps/ns/150", "late")
	in.succeed()
}

func TestAFailedLiveRestoreReportsItsDowntime(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.startAPIServer() // nothing stops it
	in.start(noSafety)
	in.run("r", func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "have stopped") })
	in.clockOffset = 400 * time.Second
	job := in.end()
	require.Equal(t, "False/"+backupsv1alpha1.ReasonSleepRefused, condition(job, "Ready"))
	require.Contains(t, job.Status.Message, "still running or terminating")
	require.Regexp(t, `downtime of up to [4-9]\d\ds`, job.Status.Message)
	require.Empty(t, condition(job, backupsv1alpha1.ConditionUnchanged))
}

func TestAnotherMemberTakesOverTheWrite(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	var hosts []string
	in.beforeTx = func(host string) error {
		if hosts = append(hosts, host); len(hosts) == 2 {
			p, _ := in.proxies.Load(host)
			p.(proxy).stop()
		}
		return nil
	}
	in.start(noSafety)
	in.succeed()
	require.NotEqual(t, hosts[0], hosts[len(hosts)-1])
	require.Equal(t, int64(2), in.opens.Load(), "once for the report and once for the write")
}

func TestARefusedTransactionIsRetriedFromTheOpenSnapshot(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	var transactions int
	var healed atomic.Bool
	in.beforeTx = func(string) error {
		if transactions++; transactions > 1 && !healed.Load() {
			return errors.New("etcdserver: too many requests")
		}
		return nil
	}
	in.start(noSafety)
	in.run("r", func(j *backupsv1alpha1.RestoreJob) bool {
		return strings.Contains(j.Status.Message, "too many requests")
	})
	healed.Store(true)
	in.succeed()
	require.Equal(t, int64(2), in.opens.Load(), "once for the report and once for the write")
}

func TestAControlPlaneIsScaledBackUpIfEtcdRefusesTheFirstWrite(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.beforeTx = func(string) error {
		in.keySync.UnavailableTimeout = time.Millisecond
		in.keys.raiseNoSpace(t)
		return nil
	}
	in.start(noSafety)
	job := in.end()
	require.Equal(t, phaseFailed, job.Status.Phase)
	require.Regexp(t, "no key was written.*space exceeded.*downtime", job.Status.Message)
	require.Equal(t, 300, in.keys.count(t, "bad"))
}

func TestReplicasThatAreSetBackStartNoAPIServerAndNameTheirManager(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	var paused []bool
	in.beforeTx = func(string) error {
		paused = append(paused, metav1.HasAnnotation(in.controlPlane(in.controlPlaneNS).ObjectMeta, kamajiPaused))
		return in.patchControlPlane("argocd-controller", `{"spec":{"controlPlane":{"deployment":{"replicas":2}}}}`)
	}
	in.start(noSafety)
	job := in.succeed()
	require.Equal(t, []bool{true, true, true}, paused)
	require.Contains(t, job.Status.Message, `field manager "argocd-controller"`)
}

func TestALiveRestoreThatCannotSucceedIsRefusedBeforeAnyDowntime(t *testing.T) {
	t.Parallel()
	alarm := func(text string) func(*incident) {
		return func(in *incident) {
			in.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
				s.MemberID = 7
				s.Errors = []string{text}
				return s, nil
			}
		}
	}
	for name, c := range map[string]struct {
		prepare             func(*incident)
		reason, wantMessage string
	}{
		"NOSPACE": {alarm("memberID:7 alarm:NOSPACE "), backupsv1alpha1.ReasonQuotaTooSmall, "NOSPACE.*quotaBackendBytes"},
		"CORRUPT": {
			alarm("memberID:7 alarm:CORRUPT "), backupsv1alpha1.ReasonCorruptAlarm, "CORRUPT alarm for member etcd-.*ReplaceMember",
		},
		"a quota not rolled out": {(*incident).lowerMemberQuota, backupsv1alpha1.ReasonQuotaTooSmall, "members run with"},
		"no member responds": {func(in *incident) {
			in.keySync.UnavailableTimeout = time.Millisecond
			in.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) { return s, errors.New("connection refused") }
		}, backupsv1alpha1.ReasonNotRunning, "0 of 3 members respond.*connection refused"},
		"an API server on a dead node": {(*incident).apiServerOnDeadNode, backupsv1alpha1.ReasonSleepRefused, "is not ready.*--force"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			c.prepare(in)
			in.start(withSafety)
			job := in.finish("r")
			require.Equal(t, "False/"+c.reason, condition(job, "Ready"), job.Status.Message)
			require.Regexp(t, c.wantMessage, job.Status.Message)
			require.NotContains(t, in.writes, "patch TenantControlPlane")
		})
	}
}

func (in *incident) lowerMemberQuota() {
	list := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(in.t, in.admin.List(in.t.Context(), list, client.InNamespace(in.ns)))
	patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"options":{"quotaBackendBytes":50000}}}`))
	require.NoError(in.t, in.admin.Patch(in.t.Context(), &list.Items[0], patch))
}

func (in *incident) apiServerOnDeadNode() {
	node := &corev1.Node{Name: in.controlPlaneNS}
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
	require.NoError(in.t, in.admin.Create(in.t.Context(), node))
	in.t.Cleanup(func() { require.NoError(in.t, in.admin.Delete(context.Background(), node)) })
	in.sets[in.controlPlaneNS+"/kube"].Spec.Template.Spec.NodeName = node.Name
	in.startAPIServer()
}
