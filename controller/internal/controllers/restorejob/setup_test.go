package restorejob

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

const controllerUser = "etcd-controller"

// grantRole binds the generated RBAC permissions, and no others, to one user. The objects are named after the fixture, since some are
// shared between namespaces.
func grantRole(t *testing.T, f *fixture) {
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
		u.SetName(f.ns)
		ref := rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: u.GetKind(), Name: u.GetName()}
		if u.GetKind() == "ClusterRole" {
			require.NoError(t, f.admin.Create(t.Context(), u))
			b := &rbacv1.ClusterRoleBinding{RoleRef: ref, Subjects: user}
			b.Name = f.ns
			require.NoError(t, f.admin.Create(t.Context(), b))
			continue
		}
		u.SetNamespace(controllerNamespace)
		require.NoError(t, f.admin.Create(t.Context(), u))
		b := &rbacv1.RoleBinding{RoleRef: ref, Subjects: user}
		b.Name = f.ns
		b.Namespace = controllerNamespace
		require.NoError(t, f.admin.Create(t.Context(), b))
	}
}

// withoutFallbackRequeue drops the requeues that are only a fallback for watches.
func withoutFallbackRequeue(inner reconcile.Reconciler) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		res, err := inner.Reconcile(ctx, req)
		if res.RequeueAfter >= steps.RecheckBackground {
			res.RequeueAfter = 0
		}
		return res, err
	})
}

// The reconciler runs as in production: in a manager, triggered only by its watches, and with only the generated role. If a watch is
// missing, the restore never ends.
func TestRestoreInAManagerWithTheGeneratedRole(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	grantRole(t, f)
	access := rest.CopyConfig(testEnv.cluster.Config)
	access.Impersonate.UserName = controllerUser
	selectors := CacheSelectors()
	selectors[&corev1.ConfigMap{}] = cache.ByObject{Namespaces: map[string]cache.Config{controllerNamespace: {}}}
	mgr, err := ctrl.NewManager(access, ctrl.Options{
		Scheme: api.NewScheme(), Client: jobcache.ClientOptions(), Metrics: metricsserver.Options{BindAddress: "0"},
		// the other tests drive their own jobs
		Cache:      cache.Options{ByObject: selectors, DefaultNamespaces: map[string]cache.Config{f.ns: {}}},
		Controller: config.Controller{SkipNameValidation: new(true)}, // the test may run twice
	})
	require.NoError(t, err)
	r := f.reconciler()
	r.Client = mgr.GetClient()
	r.Uncached = deps.Uncached{Reader: mgr.GetAPIReader()}
	r.Events = mgr.GetEventRecorder("etcd-controller")
	r.Checkpoints = &checkpoint.Store{Client: mgr.GetClient(), Reader: r.Uncached, Namespace: controllerNamespace}
	require.NoError(t, r.SetupWithManager(mgr, withoutFallbackRequeue))
	ended := make(chan error, 1)
	go func() { ended <- mgr.Start(t.Context()) }()

	f.setupTenant("again")
	start := time.Now()
	for job := f.job("again"); !Finished(job); job = f.job("again") {
		require.Less(t, time.Since(start), testTimeout, "%+v", job.Status)
		f.ops.step()
		time.Sleep(pollInterval)
	}
	require.Equal(t, phaseSucceeded, f.job("again").Status.Phase, "%+v", f.job("again").Status)
	require.Empty(t, f.checkpoints())
	select {
	case err := <-ended:
		require.NoError(t, err, "the manager ended early")
	default:
	}
}
