package etcdoperator

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// shelf is a double of the API server's reads: it has one Deployment, or fails.
type shelf struct {
	client.Reader
	containers []corev1.Container
	status     appsv1.DeploymentStatus
	err        error
}

func (s shelf) Get(_ context.Context, _ client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	if d, ok := o.(*appsv1.Deployment); ok {
		d.Spec.Template.Spec.Containers, d.Status = s.containers, s.status
	}
	return s.err
}

func TestMinorsComeFromWhatTheOperatorShows(t *testing.T) {
	otherwise := []string{"9.9"}
	later := meta.NewDefaultRESTMapper(nil)
	later.Add(laterKind, meta.RESTScopeNamespace)
	for image, want := range map[string][]string{
		"ghcr.io/cozystack/etcd-operator:v0.5.4":            minorsCompiledIn,
		"ghcr.io/cozystack/etcd-operator:0.5.3":             minorsCompiledIn,
		"ghcr.io/cozystack/etcd-operator:v0.5.4-12-gabcdef": minorsCompiledIn,
		"ghcr.io/cozystack/etcd-operator:v0.5.5":            minorsOfImages,
		"ghcr.io/cozystack/etcd-operator:v1.0.0@sha256:abc": minorsOfImages,
		"localhost:5000/etcd-operator":                      otherwise,
		"localhost:5000/etcd-operator:latest":               otherwise,
		"docker.io/local/etcd-operator:1":                   otherwise,
		"ghcr.io/cozystack/etcd-operator@sha256:abc":        otherwise,
		"": otherwise,
	} {
		a := Abilities{Reader: shelf{containers: []corev1.Container{{Image: image}}}, Deployment: types.NamespacedName{Namespace: "n", Name: "o"}, Otherwise: otherwise, Kinds: later}
		got, err := a.Minors(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, got, image)
	}
	a := Abilities{Reader: shelf{containers: []corev1.Container{{Image: "r/etcd-operator:v0.6.0"}}}, Deployment: types.NamespacedName{Namespace: "n", Name: "o"}, Otherwise: otherwise}
	a.Kinds = meta.NewDefaultRESTMapper(nil)
	got, err := a.Minors(t.Context())
	require.NoError(t, err)
	require.Equal(t, otherwise, got, "a high number alone shows nothing")
}

func TestTheOperatorsOwnContainerCounts(t *testing.T) {
	require.Equal(t, "v0.5.4", tag([]corev1.Container{{Image: "proxy:v9.0.0"}, {Image: "r/etcd-operator:v0.5.4"}}))
	require.Empty(t, tag(nil))
}

func TestWhereNobodyTellsTheFlagDoes(t *testing.T) {
	a := Abilities{Otherwise: []string{"3.6"}}
	got, err := a.Minors(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"3.6"}, got)

	a.Deployment = types.NamespacedName{Namespace: "n", Name: "o"}
	a.Reader = shelf{err: apierrors.NewNotFound(schema.GroupResource{Resource: "deployments"}, "o")}
	got, err = a.Minors(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"3.6"}, got)

	a.Reader = shelf{err: errors.New("no answer")}
	_, err = a.Minors(t.Context())
	require.ErrorContains(t, err, "n/o: no answer", "an operator that cannot be asked is not taken for an able one")
}

func TestAnOperatorWithoutReplicasDoesNotRun(t *testing.T) {
	for _, c := range []struct {
		status appsv1.DeploymentStatus
		runs   bool
	}{
		{appsv1.DeploymentStatus{ObservedGeneration: 1}, false},
		{appsv1.DeploymentStatus{ObservedGeneration: 1, AvailableReplicas: 1}, true},
		{appsv1.DeploymentStatus{}, true}, // nobody has looked
	} {
		a := Abilities{Reader: shelf{status: c.status}, Deployment: types.NamespacedName{Namespace: "n", Name: "o"}}
		if c.runs {
			require.NoError(t, a.Runs(t.Context()))
			continue
		}
		err := a.Runs(t.Context())
		require.ErrorContains(t, err, "Deployment n/o has no available replica")
		require.Equal(t, fault.Transient, fault.ClassOf(err))
	}
	require.NoError(t, Abilities{}.Runs(t.Context()), "nobody says where it is")
}
