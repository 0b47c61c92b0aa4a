package lastbackup

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

var controlPlane = shared.ControlPlane{Name: "lastbackup"}

func TestMain(m *testing.M) {
	code := m.Run()
	controlPlane.Stop()
	os.Exit(code)
}

// fixture is a namespace with an etcd and one Backup, and a controller that starts three days later.
type fixture struct {
	*testing.T
	client.Client
	namespace string
	backup    *backupsv1alpha1.Backup
	tracker   *Tracker
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	e := controlPlane.Env(t)
	s := &fixture{T: t, Client: e.Client, namespace: controlPlane.Namespace(t)}
	s.install()
	s.backup = s.newBackup("nightly", "Etcd")
	mgr, err := ctrl.NewManager(e.Config, ctrl.Options{
		Scheme: api.NewScheme(), Client: jobcache.ClientOptions(), Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
	})
	require.NoError(t, err)
	stream, err := inventory.NewStream(e.Config)
	require.NoError(t, err)
	s.tracker = &Tracker{
		Client:    mgr.GetClient(),
		Uncached:  deps.Uncached{Reader: mgr.GetAPIReader()},
		Now:       func() time.Time { return time.Now().Add(72 * time.Hour) },
		Inventory: &inventory.Inventory{Metadata: mgr.GetCache(), Each: stream.Each}, Flux: true,
	}
	require.NoError(t, s.tracker.SetupWithManager(mgr))
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() { stop(); <-done }) //nolint:errcheck // only the end of the manager matters
	return s
}

func (s *fixture) install() {
	s.Helper()
	require.NoError(s, s.Create(s.Context(), builder.Cluster(s.namespace, "etcd").Build()))
}

func (s *fixture) newBackup(name, kind string) *backupsv1alpha1.Backup {
	s.Helper()
	b := builder.Backup(s.namespace, name).Of(kind, strings.ToLower(kind)).Ready().Build()
	b.Spec.StrategyRef.Kind = kind
	require.NoError(s, s.Create(s.Context(), b))
	return b
}

// metric returns the metric of the namespace's application, or zero if there is none.
func (s *fixture) metric() time.Time {
	families, err := ctrlmetrics.Registry.Gather()
	require.NoError(s, err)
	for _, family := range families {
		for _, m := range family.Metric {
			if strings.HasSuffix(family.GetName(), "last_successful_backup_timestamp_seconds") && m.Label[1].GetValue() == s.namespace {
				return time.Unix(int64(m.Gauge.GetValue()), 0)
			}
		}
	}
	return time.Time{}
}

func (s *fixture) await(present bool, when string) {
	s.Helper()
	require.Eventually(s, func() bool { return s.metric().IsZero() != present }, time.Minute, 20*time.Millisecond, when)
}

// Otherwise the alert for a cluster that was deleted or scaled to zero could be silenced only by deleting its Backups.
func TestNoMetricForDeletedOrScaledDownCluster(t *testing.T) {
	s := newFixture(t)
	s.await(true, "known from the Backup")
	require.Equal(t, s.backup.Spec.TakenAt.Unix(), s.metric().Unix())
	cluster := builder.Cluster(s.namespace, "etcd").Build()
	scale := func(replicas string) {
		require.NoError(t, s.Patch(t.Context(), cluster, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":`+replicas+`}}`))))
	}
	scale("0")
	s.await(false, "scaled to zero")
	scale("3")
	s.await(true, "scaled up")
	require.Greater(t, s.metric().Sub(s.backup.Spec.TakenAt.Time), 71*time.Hour, "the time at zero replicas does not count")

	require.NoError(t, s.Delete(t.Context(), cluster))
	s.await(false, "uninstalled")
	require.NoError(t, s.tracker.loadAll(t.Context()))
	require.True(t, s.metric().IsZero(), "after a restart")
	s.install()
	s.await(true, "installed again")
}

// Counters, in contrast, stay as long as their namespace.
func TestMetricIsDeletedWithTheLastBackup(t *testing.T) {
	s := newFixture(t)
	s.await(true, "known from the Backup")
	s.newBackup("other", "Postgres")
	require.NoError(t, s.Delete(t.Context(), s.backup))
	s.await(false, "without a Backup")

	counted := func() bool {
		return testutil.ToFloat64(metrics.BackupJobs.WithLabelValues(s.namespace, metrics.Succeeded)) > 0
	}
	metrics.BackupJobs.WithLabelValues(s.namespace, metrics.Succeeded).Inc()
	require.NoError(t, s.tracker.refresh(t.Context(), s.namespace))
	require.True(t, counted())
	require.NoError(t, s.Delete(t.Context(), &corev1.Namespace{Name: s.namespace}))
	require.NoError(t, s.tracker.refresh(t.Context(), s.namespace))
	require.False(t, counted())
}

func TestAnImportedBackupSetsTheAge(t *testing.T) {
	s := newFixture(t)
	s.await(true, "known from the Backup")
	require.NoError(t, s.Delete(t.Context(), s.backup))
	s.await(false, "without a Backup")
	imported := &backupsv1alpha1.Backup{Spec: s.backup.Spec, Status: s.backup.Status}
	imported.Namespace = s.namespace
	imported.Name = "imported"
	imported.Labels = map[string]string{backupsv1alpha1.LabelImported: "true"}
	imported.Spec.TakenAt = metav1.NewTime(s.backup.Spec.TakenAt.Add(-48 * time.Hour))
	require.NoError(t, s.Create(t.Context(), imported))
	s.await(true, "imported while the controller runs")
	require.Equal(t, imported.Spec.TakenAt.Unix(), s.metric().Unix())
}
