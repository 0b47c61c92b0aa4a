package workerjobs

import (
	"context"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
	"github.com/cozy-etcd/cozy-etcd/tests/chart"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

var server = shared.ControlPlane{Name: "workerjobs"}

func TestMain(m *testing.M) {
	code := m.Run()
	server.Stop()
	os.Exit(code)
}

const (
	patience = time.Minute
	tick     = 20 * time.Millisecond
)

var needs = worker.Needs{Namespace: "tenant-a", Purpose: "restore", SnapshotBytes: 100 << 20, ScratchBytes: 296 << 20}

// render returns the chart's objects, and a Launcher with its Pod template and default limits.
func render(t *testing.T, namespace, values string) ([]*unstructured.Unstructured, *Launcher) {
	t.Helper()
	objects, err := chart.Objects(chart.Request{
		Chart: "charts/etcd-controller", Release: "etcd-controller", Namespace: namespace, Values: "crds: {install: false, ops: false}\n" + values,
	})
	require.NoError(t, err)
	l, err := New(Options{Namespace: namespace, MaxMemory: 4 << 30, MaxScratch: 32 << 30, Now: time.Now})
	require.NoError(t, err)
	for _, o := range objects {
		if o.GetKind() != "Deployment" || o.GetName() != "etcd-controller" {
			continue
		}
		d := &appsv1.Deployment{}
		require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, d))
		for _, v := range d.Spec.Template.Spec.Containers[0].Env {
			if v.Name == "WORKER_BACKGROUND_PRIORITY_CLASS" {
				l.BackgroundPriorityClass = v.Value
			}
			if v.Name == "WORKER_POD_TEMPLATE" {
				l.Template, err = ParseTemplate(strings.ReplaceAll(v.Value, "$$", "$")) // as the kubelet does
				require.NoError(t, err)
			}
		}
	}
	return objects, l
}

// fixture has a Launcher with the chart's policy and RBAC permissions. The test is the Job controller and the kubelet.
type fixture struct {
	*Launcher
	t          *testing.T
	admin      client.Client
	controller client.WithWatch
	ahead      atomic.Int64 // of the Launcher's clock
	polls      atomic.Int64 // for Pods
}

func newFixture(t *testing.T, values string) *fixture {
	t.Helper()
	e := server.Env(t)
	namespace := server.Namespace(t)
	objects, l := render(t, namespace, values)
	f := &fixture{Launcher: l, t: t, admin: e.Client}
	restricted := `{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"restricted"}}}`
	require.NoError(t, e.Client.Patch(t.Context(), &corev1.Namespace{Name: namespace},
		client.RawPatch(client.Merge.Type(), []byte(restricted))))
	names := []string{policyName, "etcd-controller", "etcd-controller-workers"}
	for _, o := range objects {
		if o.GetKind() != "Deployment" && slices.Contains(names, o.GetName()) {
			require.NoError(t, e.Client.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(o), client.FieldOwner("test")))
		}
	}
	config := rest.CopyConfig(e.Config)
	config.Impersonate.UserName = "system:serviceaccount:" + namespace + ":etcd-controller"
	var err error
	f.controller, err = client.NewWithWatch(config, client.Options{})
	require.NoError(t, err)
	l.Client = f.controller
	l.Reader = deps.Uncached{Reader: interceptor.NewClient(f.controller, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, options ...client.ListOption) error {
			if _, ok := list.(*corev1.PodList); ok {
				f.polls.Add(1)
			}
			return c.List(ctx, list, options...)
		},
	})}
	l.Now = func() time.Time { return time.Now().Add(time.Duration(f.ahead.Load())) }
	require.Eventually(t, func() bool { return l.checkPolicy(t.Context(), l.newJob(needs)) == nil }, patience, tick)
	return f
}

// launch is a call of Launch in progress.
type launch struct {
	*fixture
	job     *batchv1.Job
	pod     *corev1.Pod
	cancel  context.CancelFunc
	done    chan struct{}
	process worker.Process
	err     error
}

// begin returns once the Job exists.
func (f *fixture) begin(t *testing.T) *launch {
	t.Helper()
	f.t = t
	f.requireNoJob()
	ctx, cancel := context.WithCancel(t.Context())
	l := &launch{fixture: f, cancel: cancel, done: make(chan struct{})}
	t.Cleanup(func() { cancel(); <-l.done })
	before := f.polls.Load()
	go func() {
		defer close(l.done)
		l.process, l.err = f.Launch(ctx, needs)
	}()
	require.Eventually(t, func() bool { return f.polls.Load() > before }, patience, tick)
	l.job = &f.jobs()[0]
	return l
}

func (f *fixture) jobs() []batchv1.Job {
	list := &batchv1.JobList{}
	require.NoError(f.t, f.admin.List(f.t.Context(), list, client.InNamespace(f.Namespace)))
	return list.Items
}

func (f *fixture) requireNoJob() {
	f.t.Helper()
	require.Eventually(f.t, func() bool { return len(f.jobs()) == 0 }, patience, tick)
}

// requireWaiting returns once Launch has seen the current state, and continues to wait.
func (l *launch) requireWaiting() {
	l.t.Helper()
	before := l.polls.Load()
	require.Eventually(l.t, func() bool { return l.polls.Load() >= before+2 }, patience, tick)
}

func (l *launch) wait() error {
	select {
	case <-l.done:
	case <-time.After(patience):
		l.t.Fatal("Launch has not returned")
	}
	return l.err
}

func (l *launch) createPod() {
	template := l.job.Spec.Template
	l.pod = &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	l.pod.Namespace = l.job.Namespace
	l.pod.GenerateName = l.job.Name + "-"
	l.pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(l.job, batchv1.SchemeGroupVersion.WithKind("Job"))}
	require.NoError(l.t, l.admin.Create(l.t.Context(), l.pod))
}

func (l *launch) report(change func(*corev1.PodStatus)) {
	change(&l.pod.Status)
	require.NoError(l.t, l.admin.Status().Update(l.t.Context(), l.pod))
}

func (l *launch) record(o client.Object, reason, message string) {
	require.NoError(l.t, l.admin.Create(l.t.Context(), &corev1.Event{
		Namespace: o.GetNamespace(), GenerateName: o.GetName(), Reason: reason, Message: message,
		InvolvedObject: corev1.ObjectReference{Namespace: o.GetNamespace(), Name: o.GetName(), UID: o.GetUID()},
	}))
}

// run starts a worker on loopback that echoes what it receives. The channel is closed when its connection has ended.
func (l *launch) run() <-chan struct{} { return l.runOn("", needs.ScratchBytes) }

func (l *launch) runOn(node string, spare int64) <-chan struct{} {
	l.job.Spec.Template.Spec.NodeName = node
	identity, err := podtls.NewIdentity()
	require.NoError(l.t, err)
	config, err := identity.Config(strings.TrimPrefix(l.job.Spec.Template.Spec.Containers[0].Args[3], "--client-key="))
	require.NoError(l.t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(l.t, err)
	ctx := l.t.Context()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if conn, err := accept(ctx, listener, config, spare); err == nil {
			_, _ = io.Copy(conn, conn)
			_ = conn.Close()
		}
	}()
	l.Resolve = resolveTo(l.t, listener.Addr().String())
	l.createPod()
	l.report(func(s *corev1.PodStatus) {
		s.PodIP = "127.0.0.1"
		s.InitContainerStatuses = terminated("create-key", corev1.ContainerStateTerminated{Message: identity.Public()})
	})
	return ended
}

func terminated(name string, state corev1.ContainerStateTerminated) []corev1.ContainerStatus {
	return []corev1.ContainerStatus{{Name: name, State: corev1.ContainerState{Terminated: &state}}}
}
