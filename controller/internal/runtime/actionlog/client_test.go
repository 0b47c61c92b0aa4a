package actionlog

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog/actiontest"
)

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "a", Name: name} }

func deletion(o client.Object, opts ...client.DeleteOption) func(context.Context, client.Client) error {
	return func(ctx context.Context, c client.Client) error { return c.Delete(ctx, o, opts...) }
}

func eviction(name string, e *policyv1.Eviction, opts ...client.SubResourceCreateOption) func(context.Context, client.Client) error {
	return func(ctx context.Context, c client.Client) error {
		return c.SubResource("eviction").Create(ctx, &corev1.Pod{ObjectMeta: named(name)}, e, opts...)
	}
}

func TestClientLogsWhatItHasDeleted(t *testing.T) {
	pod := func() *corev1.Pod { return &corev1.Pod{ObjectMeta: named("p")} }
	volume := func() client.Object { return &corev1.PersistentVolume{Name: "v"} }
	dryRun := &policyv1.Eviction{DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}}
	for name, c := range map[string]struct {
		do      func(context.Context, client.Client) error
		missing bool
		want    string
	}{
		"a deletion":                  {do: deletion(pod()), want: "Delete Pod a/p"},
		"a cluster-scoped object":     {do: deletion(volume()), want: "Delete PersistentVolume v"},
		"an eviction":                 {do: eviction("p", &policyv1.Eviction{}), want: "Evict Pod a/p"},
		"housekeeping":                {do: deletion(pod(), Quiet)},
		"a dry run":                   {do: deletion(pod(), client.DryRunAll)},
		"a dry run of an eviction":    {do: eviction("p", &policyv1.Eviction{}, client.DryRunAll)},
		"a dry run in the Eviction":   {do: eviction("p", dryRun)},
		"a deletion that has failed":  {do: deletion(&corev1.Pod{ObjectMeta: named("other")}), missing: true},
		"an eviction that has failed": {do: eviction("other", &policyv1.Eviction{}), missing: true},
		"another subresource": {do: func(ctx context.Context, c client.Client) error {
			return c.SubResource("token").Create(ctx, &corev1.ServiceAccount{ObjectMeta: named("s")}, &authenticationv1.TokenRequest{})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, logged := actiontest.Capture(t)
			api := fake.NewClientBuilder().WithObjects(pod(), volume(), &corev1.ServiceAccount{ObjectMeta: named("s")}).Build()
			err := c.do(WithCause(ctx, "a test"), loggingClient{api})
			require.Equal(t, c.missing, apierrors.IsNotFound(err))
			require.NoError(t, client.IgnoreNotFound(err))
			if c.want == "" {
				require.Empty(t, logged.Actions)
				return
			}
			require.Equal(t, &actiontest.Log{Actions: []string{c.want}, Causes: []string{"a test"}}, logged)
		})
	}
}

func TestScaledLogsOnlyChanges(t *testing.T) {
	ctx, logged := actiontest.Capture(t)
	Scaled(ctx, "down", 3, 0)
	Scaled(ctx, "same", 3, 3)
	Scaled(ctx, "up", 3, 5)
	require.Equal(t, []string{"ScaleDown down", "ScaleUp up"}, logged.Actions)
}
