package protection

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

// recorder records the requests that name a namespace, other than those for the Lease. Caches list and watch all namespaces.
type recorder struct {
	mu       sync.Mutex
	requests []string
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (rec *recorder) wrap(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		if _, path, found := strings.Cut(r.URL.Path, "/namespaces/"); found && !strings.HasSuffix(path, protectionv1alpha1.LeaseName) {
			rec.mu.Lock()
			rec.requests = append(rec.requests, r.Method+" "+path)
			rec.mu.Unlock()
		}
		return next.RoundTrip(r)
	})
}

func (rec *recorder) all() []string {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	return slices.Clone(rec.requests)
}

// start runs the controller until stop is called.
func (rec *recorder) start(t *testing.T, config *rest.Config) (stop func()) {
	config = rest.CopyConfig(config)
	config.Wrap(rec.wrap)
	mgr, err := ctrl.NewManager(config, ctrl.Options{
		Scheme: api.NewScheme(), Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: ctrlconfig.Controller{SkipNameValidation: new(true)},
	})
	require.NoError(t, err)
	backups, err := inventory.NewStream(config)
	require.NoError(t, err)
	r := &Reconciler{Common: deps.FromManager(mgr, "etcd-controller"), Namespace: "default"}
	r.Inventory = &inventory.Inventory{Metadata: mgr.GetCache(), Each: backups.Each}
	r.Kamaji = &kamaji.Index{Cache: mgr.GetCache()}
	require.NoError(t, r.SetupWithManager(mgr, deps.Unguarded))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- mgr.Start(ctx) }()
	return func() {
		cancel()
		require.NoError(t, <-ended)
	}
}

func TestOnlyChangesAreWritten(t *testing.T) {
	controlPlane := &shared.ControlPlane{Name: "protection"}
	t.Cleanup(controlPlane.Stop)
	e := controlPlane.Env(t)
	ctx := t.Context()
	a := fleettest.NewTenant("a")
	optional := &apiextensionsv1.CustomResourceDefinition{Name: "etcds.gitops.cozy-etcd.io"}
	require.NoError(t, e.Client.Delete(ctx, optional))
	require.NoError(t, e.Namespace(ctx, "a"))
	a.Plan.Spec.Schedule.Cron = "0 0 1 " + time.Now().AddDate(0, 6, 0).Format("1") + " *"
	a.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	a.Backup.Spec.StrategyRef.Kind = "Etcd"
	a.Backup.Spec.StrategyRef.Name = "s3"
	a.Backup.Status.Conditions = nil
	require.NoError(t, e.Client.Create(ctx, a.Plan))
	require.NoError(t, e.Client.Create(ctx, a.Backup))
	// Discovery lags behind the deletion, and a watch of that kind would never sync.
	require.Eventually(t, func() bool {
		fresh, err := client.New(e.Config, client.Options{})
		return err == nil && apis.Missing(fresh.RESTMapper(), gitopsv1alpha1.GroupVersion.WithKind("Etcd"))
	}, time.Minute, 100*time.Millisecond)

	p := &protectionv1alpha1.EtcdProtection{}
	rec := &recorder{}
	renewed := func() bool {
		lease := &coordinationv1.Lease{}
		err := e.Client.Get(ctx, client.ObjectKey{Namespace: "default", Name: protectionv1alpha1.LeaseName}, lease)
		return err == nil && lease.Spec.RenewTime != nil
	}
	stop := rec.start(t, e.Config)
	require.Eventually(t, renewed, time.Minute, 100*time.Millisecond)
	require.NoError(t, e.Client.Get(ctx, etcdKey, p), "the Lease is renewed only after the first assessment")
	require.Equal(t, a.Backup.Name, p.Status.NewestBackup.Name)
	require.Len(t, p.Status.ChangeLog.Windows, 1)

	t.Log("changes that do not matter cause no request")
	for _, note := range []string{"1", "2", "3"} {
		a.Plan.Annotations = map[string]string{"example.com/note": note}
		require.NoError(t, e.Client.Update(ctx, a.Plan))
	}
	time.Sleep(2 * coalesceDelay)
	require.Equal(t, []string{"GET a/backups", "POST a/etcdprotections"}, rec.all())

	t.Log("a restart causes no write")
	stop()
	require.False(t, renewed())
	stop = rec.start(t, e.Config)
	defer stop()
	require.Eventually(t, renewed, time.Minute, 100*time.Millisecond)
	require.Equal(t, []string{"GET a/backups"}, rec.all()[2:])

	require.NoError(t, e.Client.Delete(ctx, a.Backup))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.NoError(t, e.Client.Get(ctx, etcdKey, p))
		require.Equal(t, protectionv1alpha1.NoBackup, p.Status.Protection)
	}, time.Minute, 100*time.Millisecond)
	require.NoError(t, e.Client.Delete(ctx, a.Plan))
	require.Eventually(t, func() bool { return apierrors.IsNotFound(e.Client.Get(ctx, etcdKey, p)) }, time.Minute, 100*time.Millisecond)
	require.Equal(t, []string{"PATCH a/etcdprotections/etcd", "DELETE a/etcdprotections/etcd"}, rec.all()[3:])
}
