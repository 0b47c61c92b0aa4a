package protection

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lastbackup"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/retention"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

// countBackupLists returns a configuration that counts the lists of whole Backups.
func countBackupLists(config *rest.Config, lists *atomic.Int32) *rest.Config {
	config = rest.CopyConfig(config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			onlyMetadata := strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata")
			if strings.HasSuffix(r.URL.Path, "/backups") && !onlyMetadata {
				lists.Add(1)
			}
			return next.RoundTrip(r)
		})
	})
	return config
}

// The assessment, the metrics of the last backups and the census of retention all need every Backup.
func TestAStartListsTheBackupsOnce(t *testing.T) {
	controlPlane := &shared.ControlPlane{Name: "inventory"}
	t.Cleanup(controlPlane.Stop)
	e := controlPlane.Env(t)
	require.NoError(t, e.Namespace(t.Context(), "a"))
	require.NoError(t, e.Client.Create(t.Context(), builder.Cluster("a", "etcd").Build()))
	backup := builder.Backup("a", "imported").Ready().Build()
	backup.Labels = map[string]string{backupsv1alpha1.LabelImported: "true"}
	require.NoError(t, e.Client.Create(t.Context(), backup))

	var lists atomic.Int32
	mgr, err := ctrl.NewManager(countBackupLists(e.Config, &lists), ctrl.Options{
		Scheme:     api.NewScheme(),
		Client:     jobcache.ClientOptions(),
		Metrics:    metricsserver.Options{BindAddress: "0"},
		Controller: ctrlconfig.Controller{SkipNameValidation: new(true)},
	})
	require.NoError(t, err)
	stream, err := inventory.NewStream(mgr.GetConfig())
	require.NoError(t, err)
	backups := &inventory.Inventory{Metadata: mgr.GetCache(), Each: stream.Each}

	protections := &Reconciler{
		Common:    deps.FromManager(mgr, "etcd-controller"),
		Kamaji:    &kamaji.Index{Cache: mgr.GetCache()},
		Inventory: backups,
		Probe:     func(context.Context, etcd.Target) etcd.ProbeResult { return etcd.ProbeResult{} },
		Namespace: "default",
	}
	ages := &lastbackup.Tracker{Common: deps.FromManager(mgr, "etcd-controller"), Inventory: backups}
	census := &retention.Reconciler{Common: deps.FromManager(mgr, "etcd-controller"), Inventory: backups}
	require.NoError(t, protections.SetupWithManager(mgr, deps.Unguarded))
	require.NoError(t, ages.SetupWithManager(mgr))
	require.NoError(t, census.SetupWithManager(mgr, deps.Unguarded))

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- mgr.Start(ctx) }()
	defer func() {
		cancel()
		require.NoError(t, <-ended)
	}()

	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, e.Client.Get(ctx, etcdKey, &protectionv1alpha1.EtcdProtection{}))
		require.Equal(c, 1, testutil.CollectAndCount(metrics.LastBackup))
		require.Equal(c, 1, testutil.CollectAndCount(metrics.UnmanagedBackups))
	}, time.Minute, 100*time.Millisecond)
	require.EqualValues(t, 1, lists.Load())
}
