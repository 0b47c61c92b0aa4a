package restorejob

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/jobcache"
)

const controllerUser = "etcd-controller"

// grantRole binds the rights that are generated from the markers to one user, and nothing else. The names are the rig's, as all namespaces share some of them.
func grantRole(t *testing.T, g *rig) {
	t.Helper()
	file, err := os.Open(filepath.Join("..", "..", "..", "..", "charts", "etcd-controller", "files", "role.yaml"))
	require.NoError(t, err)
	defer func() { _ = file.Close() }()
	user := []rbacv1.Subject{{Kind: rbacv1.UserKind, APIGroup: rbacv1.GroupName, Name: controllerUser}}
	documents := utilyaml.NewYAMLOrJSONDecoder(file, 4096)
	for {
		u := &unstructured.Unstructured{}
		if err := documents.Decode(&u.Object); err != nil {
			break
		}
		u.SetNamespace("")
		u.SetName(g.ns)
		ref := rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: u.GetKind(), Name: u.GetName()}
		if u.GetKind() == "ClusterRole" {
			require.NoError(t, g.admin.Create(t.Context(), u))
			b := &rbacv1.ClusterRoleBinding{RoleRef: ref, Subjects: user}
			b.Name = g.ns
			require.NoError(t, g.admin.Create(t.Context(), b))
			continue
		}
		u.SetNamespace(ownNamespace)
		require.NoError(t, g.admin.Create(t.Context(), u))
		b := &rbacv1.RoleBinding{RoleRef: ref, Subjects: user}
		b.Name, b.Namespace = g.ns, ownNamespace
		require.NoError(t, g.admin.Create(t.Context(), b))
	}
}

// unaided takes the timers away that are a net below the watches.
func unaided(inner reconcile.Reconciler) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		res, err := inner.Reconcile(ctx, req)
		if res.RequeueAfter >= recheckBackground {
			res.RequeueAfter = 0
		}
		return res, err
	})
}

// TestManagerRestores runs the reconciler as it is shipped: in a manager, woken by its watches alone, with the generated role as its only rights. Where a watch
// is missing, it never ends.
func TestManagerRestores(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	grantRole(t, g)
	access := rest.CopyConfig(platform.cluster.Config)
	access.Impersonate.UserName = controllerUser
	mgr, err := ctrl.NewManager(access, ctrl.Options{
		Scheme: api.NewScheme(), Client: jobcache.ClientOptions(), Metrics: metricsserver.Options{BindAddress: "0"},
		Cache:      cache.Options{ByObject: CacheSelectors(), DefaultNamespaces: map[string]cache.Config{g.ns: {}}}, // the other tests drive their own jobs
		Controller: config.Controller{SkipNameValidation: new(true)},                                                // the test may run twice
	})
	require.NoError(t, err)
	r := g.reconciler()
	r.Client, r.Reader, r.Events = mgr.GetClient(), mgr.GetAPIReader(), mgr.GetEventRecorder("etcd-controller")
	r.Checkpoints = &checkpoint.Store{Client: mgr.GetClient(), Reader: mgr.GetAPIReader(), Namespace: ownNamespace}
	r.Wrap = unaided
	require.NoError(t, r.SetupWithManager(mgr))
	ended := make(chan error, 1)
	go func() { ended <- mgr.Start(t.Context()) }()

	g.tenant("again")
	start := time.Now()
	for job := g.job("again"); !finished(job); job = g.job("again") {
		require.Less(t, time.Since(start), patience, "%+v", job.Status)
		g.ops.step()
		time.Sleep(pause)
	}
	require.Equal(t, okPhase, g.job("again").Status.Phase, "%+v", g.job("again").Status)
	require.Empty(t, g.records())
	select {
	case err := <-ended:
		require.NoError(t, err, "the manager ended early")
	default:
	}
}
