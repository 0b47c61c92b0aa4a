package moves

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

var oldEtcd = client.ObjectKey{Namespace: "old", Name: "etcd"}

// leftoversOf returns the leftovers in the old etcd, in which each prefix has this many keys.
func leftoversOf(t *testing.T, c client.Reader, keys int64) ([]Leftover, error) {
	m, err := Load(t.Context(), c, oldEtcd)
	require.NoError(t, err)
	return m.Leftovers(t.Context(), func(prefixes []string) (counts []int64, _ error) {
		for range prefixes {
			counts = append(counts, keys)
		}
		return counts, nil
	})
}

func TestKeysLeftBehindAreListedUntilTheyAreDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*fleettest.Move)
		prefix string
	}{
		"after the move": {func(*fleettest.Move) {}, "/custom/"},
		"a newer Backup does not list it": {func(m *fleettest.Move) {
			newer := fleettest.NewTenant("old").Backup
			newer.Name = "newer"
			newer.Spec.TakenAt.Time = fleettest.Now.Add(-time.Minute)
			m.Old.Others = append(m.Old.Others, newer)
		}, "/custom/"},
		"no Backup lists its default schema": {func(m *fleettest.Move) {
			m.Old.Backup = nil
			m.Plane.Status.Storage.Setup.Schema = "acme_prod"
		}, "/acme_prod/"},
		"it is scaled to zero": {func(m *fleettest.Move) { m.Plane.Status.Kubernetes.Version.Status = "Sleeping" }, "/custom/"},
		"a neighbour has a longer schema": {func(m *fleettest.Move) {
			m.Add(fleettest.ControlPlane("other", "custom2", "old"))
		}, "/custom/"},
	} {
		move := fleettest.NewMove()
		c.change(move)
		found, err := leftoversOf(t, move.Builder().Build(), 258)
		require.NoError(t, err, name)
		require.Equal(t, []Leftover{{Prefix: c.prefix, Keys: 258, ControlPlane: "acme/prod", RunsOn: "new/etcd"}}, found, name)

		found, err = leftoversOf(t, move.Builder().Build(), 0)
		require.NoError(t, err, name)
		require.Empty(t, found, name)
	}
}

func TestKeysThatMayBeInUseAreNotListed(t *testing.T) {
	runOn := func(endpoints ...string) func(*fleettest.Move) {
		return func(m *fleettest.Move) { m.NewStore.Spec.Endpoints = endpoints }
	}
	overrideTo := func(store string) func(*fleettest.Move) {
		return func(m *fleettest.Move) {
			m.Plane.Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{Resource: "/events", DataStore: store}}
		}
	}
	for name, change := range map[string]func(*fleettest.Move){
		"the migration has not switched yet": func(m *fleettest.Move) { m.Plane.Status.Storage.DataStoreName = "old" },
		"the migration is ending":            func(m *fleettest.Move) { m.Plane.Status.Kubernetes.Version.Status = "Migrating" },
		"it is moving back":                  func(m *fleettest.Move) { m.Plane.Spec.DataStore = "old" },
		"it is not ready on the new etcd":    func(m *fleettest.Move) { m.Plane.Status.Kubernetes.Version.Status = "NotReady" },
		"an override stays":                  overrideTo("old"),
		"an override is unknown":             overrideTo("missing"),
		"a second DataStore of this etcd":    runOn("etcd-client.old.svc:2379"),
		"a Service that may be an alias":     runOn("alias.old.svc:2379"),
		"an address":                         runOn("192.0.2.1:2379"),
		"one endpoint is an address":         runOn("etcd.new.svc:2379", "192.0.2.1:2379"),
		"the Backups name another owner":     func(m *fleettest.Move) { m.Plane.UID = "another" },
		"nothing shows that it was here":     func(m *fleettest.Move) { m.Old.Backup = nil },
		"a neighbour has the schema":         func(m *fleettest.Move) { m.Add(fleettest.ControlPlane("other", "custom", "old")) },
		"a neighbour is below the prefix":    func(m *fleettest.Move) { m.Add(fleettest.ControlPlane("other", "custom/x", "old")) },
		"a neighbour's etcd is unknown":      func(m *fleettest.Move) { m.Add(fleettest.ControlPlane("other", "custom", "missing")) },
		"a neighbour's argument has the prefix": func(m *fleettest.Move) {
			other := fleettest.ControlPlane("other", "own", "old")
			deployment := &appsv1.Deployment{Namespace: other.Namespace, Name: other.Name}
			deployment.OwnerReferences = []metav1.OwnerReference{{UID: other.UID, Controller: new(true)}}
			deployment.Spec.Template.Spec.Containers = []corev1.Container{
				{Name: kamaji.APIServerContainer, Args: []string{"--etcd-prefix=/custom"}},
			}
			m.Add(other, deployment)
		},
	} {
		move := fleettest.NewMove()
		change(move)
		found, err := leftoversOf(t, move.Builder().Build(), 258)
		require.NoError(t, err, name)
		require.Empty(t, found, name)
	}
}

func TestNoKeysAreListedIfAReadIsForbidden(t *testing.T) {
	for _, forbidden := range []string{"etcd", "other"} { // the new EtcdCluster, and the neighbour's Deployment
		move := fleettest.NewMove()
		move.Add(fleettest.ControlPlane("other", "own", "old"))
		c := move.Builder().WithInterceptorFuncs(interceptor.Funcs{
			Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
				if key.Name == forbidden {
					return apierrors.NewForbidden(schema.GroupResource{}, key.Name, errors.New("denied"))
				}
				return c.Get(ctx, key, o)
			},
		}).Build()
		found, _ := leftoversOf(t, c, 258)
		require.Empty(t, found, forbidden)
	}
}
