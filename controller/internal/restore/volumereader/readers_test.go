package volumereader

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

var request = &opsv1alpha1.EtcdOpsRequest{Namespace: "tenant", Name: "recover", UID: "0123456789"}

func member() rolloutdiff.Member {
	m := rolloutdiff.MemberOf(&etcdv1alpha2.EtcdMember{Name: "etcd-a"}, nil)
	m.Claim = &corev1.PersistentVolumeClaim{Name: "data-etcd-a"}
	return m
}

func TestTheReaderRunsWhereAndAsTheMemberDoes(t *testing.T) {
	r := &Readers{identity: key(t)}
	m := member()
	pod := r.newPod(request, m)
	require.Empty(t, pod.Spec.NodeName)
	require.EqualValues(t, etcdoperator.User, *pod.Spec.SecurityContext.RunAsUser)

	m.Annotations = map[string]string{annotationSubPath: "default.etcd"}
	m.Pod = &corev1.Pod{Spec: corev1.PodSpec{
		NodeName: "node2", Tolerations: []corev1.Toleration{{Key: "dedicated"}},
		SecurityContext: &corev1.PodSecurityContext{RunAsUser: new(int64(1)), RunAsGroup: new(int64(2)), FSGroup: new(int64(3))},
		Containers:      []corev1.Container{{Name: "etcd", SecurityContext: &corev1.SecurityContext{RunAsUser: new(int64(4))}}},
	}}
	spec := r.newPod(request, m).Spec
	require.Equal(t, "node2", spec.NodeName)
	require.Contains(t, spec.Tolerations, corev1.Toleration{Key: "dedicated"})
	c := spec.SecurityContext
	require.Equal(t, []int64{4, 2, 3}, append([]int64{*c.RunAsUser, *c.RunAsGroup}, c.SupplementalGroups...))
	require.Contains(t, spec.Containers[0].Args, "--data-dir=/var/lib/etcd/default.etcd")

	m.Annotations[annotationSubPath] = "../other" // which the operator ignores too
	require.Contains(t, r.newPod(request, m).Spec.Containers[0].Args, "--data-dir=/var/lib/etcd")
}

func TestAReaderThatDoesNotRun(t *testing.T) {
	forbidden := func(cause string) error {
		return apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New(cause))
	}
	denied := forbidden("ValidatingAdmissionPolicy '" + helperpod.Policy + "' denied request")
	pulling := func(p *corev1.Pod) {
		p.Status.InitContainerStatuses = []corev1.ContainerStatus{
			{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}},
		}
	}
	noNode := func(p *corev1.Pod) {
		p.Status.Conditions = []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "0/3 nodes"},
		}
	}
	for name, c := range map[string]struct {
		probe, create error
		existing      func(*corev1.Pod)
		age           time.Duration
		class         fault.Class
		message       string
		pods          int
	}{
		"it is created":      {probe: denied, class: fault.Waiting, message: "starting", pods: 1},
		"there is no policy": {class: fault.Terminal, message: helperpod.Policy + " is not active"},
		"a quota is full":    {probe: denied, create: forbidden("exceeded quota"), class: fault.Terminal, message: "exceeded quota"},
		"the probe fails":    {probe: errors.New("timeout"), class: fault.Transient, message: "timeout"},
		"the pull fails":     {existing: pulling, class: fault.Waiting, message: "ImagePullBackOff", pods: 1},
		"it keeps failing":   {existing: pulling, age: startLimit + time.Minute, class: fault.Terminal, message: "ImagePullBackOff", pods: 1},
		"the pull is slow":   {existing: pulling, age: time.Minute, class: fault.Waiting, message: "ImagePullBackOff", pods: 1},
		"no node fits yet":   {existing: noNode, class: fault.Waiting, message: "0/3 nodes", pods: 1},
		"its node is lost":   {existing: noNode, age: time.Minute, class: fault.Terminal, message: "0/3 nodes", pods: 1},
		"the API server has not seen the member's label": {
			probe: denied, create: forbidden("ValidatingAdmissionPolicy '" + memberPolicyName + "' denied request"),
			class: fault.Transient, message: memberPolicyName,
		},
		"it was evicted": {
			existing: func(p *corev1.Pod) {
				p.Status.Phase = corev1.PodFailed
				p.Status.Reason = "Evicted"
			},
			class: fault.Terminal, message: "Evicted", pods: 1,
		},
		"it has the key of a previous controller": {
			existing: func(p *corev1.Pod) { p.Spec.Containers[0].Args = nil }, class: fault.Waiting, message: "starting",
		},
		"its name is taken": {existing: func(p *corev1.Pod) { p.OwnerReferences = nil }, class: fault.Terminal, message: "does not belong"},
	} {
		now := time.Now()
		r := &Readers{Now: func() time.Time { return now.Add(c.age) }, identity: key(t)}
		builder := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithInterceptorFuncs(interceptor.Funcs{
			Create: func(ctx context.Context, api client.WithWatch, o client.Object, options ...client.CreateOption) error {
				if len(options) > 0 {
					return c.probe
				} else if c.create != nil {
					return c.create
				}
				return api.Create(ctx, o)
			},
		})
		if c.existing != nil {
			pod := r.newPod(request, member())
			pod.CreationTimestamp = metav1.NewTime(now)
			c.existing(pod)
			builder.WithObjects(pod)
		}
		r.Client = builder.Build()
		r.Reader = deps.Uncached{Reader: r.Client}
		_, err := r.Report(t.Context(), request, member())
		require.ErrorContains(t, err, c.message, name)
		require.Equal(t, c.class, fault.ClassOf(err), name)
		pods, err := r.List(t.Context(), request)
		require.NoError(t, err)
		require.Len(t, pods, c.pods, name)
	}
}

// fakeAdmission simulates an allow-list of registries, and after it the chart's policy.
func fakeAdmission(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
	deny := func(cause string) error {
		return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New(cause))
	}
	container := o.(*corev1.Pod).Spec.Containers[0]
	if container.Image != "controller" {
		return deny("the registry is not allowed")
	}
	if container.Args[0] != Command {
		return deny("ValidatingAdmissionPolicy '" + helperpod.Policy + "' denied request")
	}
	return c.Create(ctx, o, options...)
}

// startReader returns the reader that is created for a member under fakeAdmission.
func startReader(t *testing.T, options Options, m rolloutdiff.Member, existing ...client.Object) corev1.Pod {
	t.Helper()
	admission := interceptor.Funcs{Create: fakeAdmission}
	options.Client = fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(existing...).WithInterceptorFuncs(admission).Build()
	options.Reader = deps.Uncached{Reader: options.Client}
	options.Image = "controller"
	r := &Readers{Options: options, identity: key(t)}

	_, err := r.Report(t.Context(), request, m)
	require.Equal(t, fault.Waiting, fault.ClassOf(err), "%v", err)
	pods, err := r.List(t.Context(), request)
	require.NoError(t, err)
	require.Len(t, pods, 1)
	return pods[0]
}

func TestAReaderStartsUnderAnAllowListOfRegistries(t *testing.T) {
	startReader(t, Options{}, member())
}

func TestAReaderNamesOnlyThePullSecretsOfTheControllerThatExist(t *testing.T) {
	m := member()
	m.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "both"}}
	copied := &corev1.Secret{Namespace: request.Namespace, Name: "copied"}

	pod := startReader(t, Options{PullSecrets: []string{"missing", "copied", "both"}}, m, copied)
	require.Equal(t, []corev1.LocalObjectReference{{Name: "both"}, {Name: "copied"}}, pod.Spec.ImagePullSecrets)
}

func TestARefusedLabelOnTheMemberEndsTheWaitForItsReader(t *testing.T) {
	m := member()
	m.Namespace = request.Namespace
	refuse := func(context.Context, client.WithWatch, client.Object, client.Patch, ...client.PatchOption) error {
		return apierrors.NewForbidden(corev1.Resource("etcdmembers"), m.Name, errors.New("it needs the label team"))
	}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(m.EtcdMember).
		WithInterceptorFuncs(interceptor.Funcs{Patch: refuse}).Build()
	r := &Readers{Client: c, Reader: deps.Uncached{Reader: c}, identity: key(t)}

	_, err := r.Report(t.Context(), request, m)

	require.Equal(t, fault.Terminal, fault.ClassOf(err))
	require.ErrorContains(t, err, "it needs the label team. Make that EtcdMember meet the policy")
}
