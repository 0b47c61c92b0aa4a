package workerjobs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

func resolveTo(t *testing.T, address string) (r etcd.Resolver) {
	require.NoError(t, r.Set("*="+address))
	return r
}

func requireFault(t *testing.T, err error, reason, text string) {
	t.Helper()
	require.ErrorContains(t, err, text)
	require.NotContains(t, err.Error(), "tenant-b")
	require.Equal(t, reason, fault.ReasonOf(err, ""))
	require.Equal(t, reason != backupsv1alpha1.ReasonWorkerUnavailable, fault.ClassOf(err) == fault.Terminal)
}

func TestLaunch(t *testing.T) {
	f := newFixture(t, "")
	for name, test := range map[string]func(*testing.T, *fixture){
		"Close deletes the Job and its Pod": testClose, "failures to start": testStartFailures, "causes": testCauses,
		"a new node is awaited": testNewNode, "leftovers": testLeftovers, "a full node is avoided": testFullNode,
		"without another node, the controller does the work": testFullNodesFallBack,
	} {
		t.Run(name, func(t *testing.T) { f.t = t; test(t, f) })
	}
}

func testClose(t *testing.T, f *fixture) {
	failed := false
	f.Client = interceptor.NewClient(f.controller, interceptor.Funcs{
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.DeleteOption) error {
			if !failed {
				failed = true
				return errors.New("unavailable")
			}
			return c.Delete(ctx, o, options...)
		},
	})
	l := f.begin(t)
	ended := l.run()
	require.NoError(t, l.wait())
	l.cancel() // the worker outlives the context of its launch
	_, err := io.WriteString(l.process, "task")
	require.NoError(t, err)
	echo := make([]byte, 4)
	_, err = io.ReadFull(l.process, echo)
	require.NoError(t, err)
	require.Equal(t, "task", string(echo))

	require.NoError(t, l.process.Close())
	require.NoError(t, l.process.Close())
	<-ended
	f.requireNoJob()
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(f.admin.Get(t.Context(), client.ObjectKeyFromObject(l.pod), &corev1.Pod{}))
	}, patience, tick)
}

func unschedulable(s *corev1.PodStatus) {
	s.Conditions = []corev1.PodCondition{{
		Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable,
		Message: "0/3 nodes are available: 1 node(s) had untolerated taint {dedicated: tenant-b}, 2 Insufficient ephemeral-storage.",
	}}
}

func testStartFailures(t *testing.T, f *fixture) {
	withPod := func(change func(*corev1.PodStatus)) func(*launch) {
		return func(l *launch) { l.createPod(); l.report(change) }
	}
	waiting := func(reason string) func(*launch) {
		return withPod(func(s *corev1.PodStatus) {
			state := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
			s.InitContainerStatuses = []corev1.ContainerStatus{{Name: "create-key", State: state}}
		})
	}
	for want, c := range map[string]struct {
		happen func(*launch)
		after  time.Duration
	}{
		"cannot pull its image: container create-key: ErrImagePull":     {waiting("ErrImagePull"), 0},
		"cannot pull its image: container create-key: InvalidImageName": {waiting("InvalidImageName"), 0},
		"within 5m0s: container create-key: CreateContainerConfigError": {waiting("CreateContainerConfigError"), startLimit},
		"untolerated taint, 2 Insufficient ephemeral-storage":           {withPod(unschedulable), pendingLimit},
		"cannot create its Pod: exceeded quota":                         {func(l *launch) { l.record(l.job, "FailedCreate", "exceeded quota") }, pendingLimit},
		"within 5m0s: it has no Pod":                                    {func(*launch) {}, startLimit},
		// The node has refused the Pod, which has not exceeded its own limit.
		"ended before it was used: Evicted DiskPressure": {
			withPod(func(s *corev1.PodStatus) {
				s.Phase = corev1.PodFailed
				s.Reason = "Evicted"
				s.Message = "DiskPressure"
			}), 0,
		},
		"cannot reach its port": {func(l *launch) {
			closed, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			require.NoError(t, closed.Close())
			l.Resolve = resolveTo(t, closed.Addr().String())
			withPod(func(s *corev1.PodStatus) {
				s.PodIP = "127.0.0.1"
				s.InitContainerStatuses = terminated("create-key", corev1.ContainerStateTerminated{Message: "key"})
			})(l)
		}, startLimit},
	} {
		t.Run(want, func(t *testing.T) {
			l := f.begin(t)
			c.happen(l)
			if c.after > 0 {
				l.requireWaiting()
				f.ahead.Add(int64(c.after))
			}
			requireFault(t, l.wait(), backupsv1alpha1.ReasonWorkerUnavailable, want)
			require.Empty(t, f.jobs())
		})
	}
}

func testNewNode(t *testing.T, f *fixture) {
	l := f.begin(t)
	l.createPod()
	l.record(l.pod, "TriggeredScaleUp", "")
	l.report(unschedulable)
	f.ahead.Add(int64(pendingLimit))
	l.requireWaiting()
	l.cancel()
	require.ErrorIs(t, l.wait(), context.Canceled)
	require.Empty(t, f.jobs())
}

func testFullNode(t *testing.T, f *fixture) {
	afterAFullNode := func() *launch {
		l := f.begin(t)
		<-l.runOn("full", needs.ScratchBytes-1)
		require.Eventually(t, func() bool { jobs := f.jobs(); return len(jobs) == 1 && jobs[0].UID != l.job.UID }, patience, tick)
		l.job = &f.jobs()[0]
		required := l.job.Spec.Template.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
		require.Equal(t, []string{"full"}, required.NodeSelectorTerms[0].MatchFields[0].Values)
		return l
	}
	l := afterAFullNode()
	l.run()
	require.NoError(t, l.wait())
	require.NoError(t, l.process.Close())

	l = afterAFullNode()
	l.createPod()
	l.report(unschedulable)
	l.requireWaiting()
	f.ahead.Add(int64(pendingLimit))
	requireFault(t, l.wait(), backupsv1alpha1.ReasonWorkerUnavailable, `node "full" has only 295 MiB of disk space to spare`)
	require.Empty(t, f.jobs())
}

func testCauses(t *testing.T, f *fixture) {
	evicted := func(conditions ...corev1.PodCondition) func(*launch) {
		return func(l *launch) {
			l.report(func(s *corev1.PodStatus) {
				s.Phase = corev1.PodFailed
				s.Reason = "Evicted"
				s.Conditions = conditions
			})
		}
	}
	disrupted := func(reason string) corev1.PodCondition {
		return corev1.PodCondition{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue, Reason: reason, Message: "for tenant-b/pod"}
	}
	killed := func(reason string) func(*launch) {
		return func(l *launch) {
			l.report(func(s *corev1.PodStatus) {
				s.Phase = corev1.PodFailed
				s.ContainerStatuses = terminated("worker", corev1.ContainerStateTerminated{ExitCode: 137, Reason: reason})
			})
		}
	}
	const unavailable = backupsv1alpha1.ReasonWorkerUnavailable
	for want, c := range map[string]struct {
		happen func(*launch)
		reason string
	}{
		"OOMKilled": {killed("OOMKilled"), unavailable},
		"ran out of memory": {
			func(l *launch) { l.process.(*process).needs.TestRestore = true; killed("OOMKilled")(l) }, backupsv1alpha1.ReasonMemoryTooSmall,
		},
		"exit code 137":                 {killed("Error"), unavailable},
		"Raise workers.maxScratch":      {evicted(), backupsv1alpha1.ReasonScratchTooSmall},
		"has ended: Evicted":            {evicted(disrupted(corev1.PodReasonTerminationByKubelet)), unavailable},
		"PreemptionByScheduler":         {evicted(disrupted(corev1.PodReasonPreemptionByScheduler)), unavailable},
		"its Pod was deleted":           {func(l *launch) { require.NoError(t, l.admin.Delete(t.Context(), l.pod)) }, unavailable},
		`node "lost" is not ready`:      {bindTo("lost", corev1.ConditionUnknown), unavailable},
		`node "silent" is down, or the`: {bindTo("silent", corev1.ConditionTrue), unavailable},
	} {
		t.Run(want, func(t *testing.T) {
			l := f.begin(t)
			l.run()
			require.NoError(t, l.wait())
			defer func() { _ = l.process.Close() }()
			c.happen(l)
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			requireFault(t, l.process.Cause(ctx), c.reason, want)
		})
	}
}

func bindTo(name string, ready corev1.ConditionStatus) func(*launch) {
	return func(l *launch) {
		node := &corev1.Node{Name: name}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
		require.NoError(l.t, client.IgnoreAlreadyExists(l.admin.Create(l.t.Context(), node)))
		binding := &corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: name}}
		require.NoError(l.t, l.admin.SubResource("binding").Create(l.t.Context(), l.pod, binding))
	}
}

func testLeftovers(t *testing.T, f *fixture) {
	ctx := t.Context()
	f.requireNoJob()
	previous, err := New(f.Options)
	require.NoError(t, err)
	pod := &corev1.Pod{Namespace: f.Namespace, Name: "controller", Spec: f.newJob(needs).Spec.Template.Spec}
	require.NoError(t, f.admin.Create(ctx, pod))
	f.Owners = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}}
	defer func() { f.Owners = nil }()
	own := f.newJob(needs)
	for _, job := range []*batchv1.Job{own, previous.newJob(needs)} {
		require.NoError(t, f.controller.Create(ctx, job))
	}
	require.NoError(t, f.Start(ctx))
	require.Len(t, f.jobs(), 1)
	require.Equal(t, own.Name, f.jobs()[0].Name, "a new leader deletes the Jobs of its predecessors")

	require.NoError(t, f.admin.Delete(ctx, pod))
	f.requireNoJob()

	previous.Client = interceptor.NewClient(f.controller, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
			return cmp.Or(c.Create(ctx, o, options...), errors.New("lost response"))
		},
	})
	_, err = previous.Launch(ctx, needs)
	requireFault(t, err, backupsv1alpha1.ReasonWorkerUnavailable, "lost response")
	require.Empty(t, f.jobs())

	previous.Client = f.admin // to whom the policy does not apply
	_, err = previous.Launch(ctx, needs)
	requireFault(t, err, backupsv1alpha1.ReasonWorkerUnavailable, policyName+" is not active")
	require.Empty(t, f.jobs())
}

func TestOnlyTheControllerEndsAWorkersWait(t *testing.T) {
	var identities [3]podtls.Identity
	for i := range identities {
		var err error
		identities[i], err = podtls.NewIdentity()
		require.NoError(t, err)
	}
	server := identities[0]
	controller := identities[1]
	other := identities[2]
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	config, err := server.Config(controller.Public())
	require.NoError(t, err)
	accepted := make(chan net.Conn, 1)
	go func() {
		conn, _ := accept(t.Context(), listener, config, 0)
		accepted <- conn
	}()
	connect := func(with, expects podtls.Identity) (net.Conn, error) {
		config, err := with.Config(expects.Public())
		require.NoError(t, err)
		return dial(t.Context(), listener.Addr().String(), config)
	}
	silent, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	_, err = connect(other, server)
	require.ErrorContains(t, err, "bad certificate")
	_, err = connect(controller, other)
	require.ErrorContains(t, err, "the peer does not have the expected key")

	conn, err := connect(controller, server)
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	served := <-accepted
	require.Equal(t, conn.LocalAddr(), served.RemoteAddr())
	require.NoError(t, served.Close())
	_, err = connect(controller, server)
	require.Error(t, err, "a worker serves one connection")
}
