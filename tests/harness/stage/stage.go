// Package stage has shared setup for tests of the controller binary: one platform per package, and a controller and tenants per test.
package stage

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// Main starts a platform, calls ready to set it up, and runs the package's tests. It returns the exit code.
func Main(m *testing.M, name string, ready func(context.Context, *harness.Platform) error) int {
	Silence()
	ctx := context.Background()
	e, err := env.Start(ctx, env.Options{Name: name})
	if err == nil {
		defer e.Stop()
		var p *harness.Platform
		if p, err = harness.Prepare(ctx, e); err == nil {
			err = ready(ctx, p)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// Silence discards library logs.
func Silence() {
	ctrl.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())
}

// Controller runs the controller binary for one test, and prints its log if the test fails.
func Controller(t *testing.T, p *harness.Platform, extra ...string) *harness.Controller {
	t.Helper()
	c, err := p.StartController(t.Context(), extra...)
	require.NoError(t, err)
	t.Cleanup(func() {
		c.Stop(10 * time.Second)
		assert.NotContains(t, c.LogTail(1<<20), "is forbidden: User", "the chart's RBAC permissions are insufficient")
		if t.Failed() {
			t.Logf("the controller's log ends with:\n%s", c.LogTail(16384))
		}
	})
	return c
}

// Tenant installs an etcd, waits for its members, and uninstalls it when the test ends.
func Tenant(t *testing.T, p *harness.Platform, namespace string, interval time.Duration, values map[string]any) *harness.Tenant {
	t.Helper()
	tenant, err := p.InstallTenant(t.Context(), namespace, interval, values)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, tenant.Uninstall(context.Background())) })
	replicas, _ := values["replicas"].(int)
	_, err = tenant.AwaitWhole(t.Context(), int32(replicas), 2*time.Minute)
	require.NoError(t, err)
	return tenant
}

// Login returns a client built only from the tenant's DataStore. It is closed when the test ends.
func Login(t testing.TB, tenant *harness.Tenant) *clientv3.Client {
	t.Helper()
	c, err := tenant.DataStoreClient(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Backup runs a BackupJob to completion.
func Backup(t testing.TB, tenant *harness.Tenant, name string) *backupsv1alpha1.BackupJob {
	t.Helper()
	_, err := tenant.Backup(t.Context(), name)
	require.NoError(t, err)
	job, err := tenant.AwaitBackup(t.Context(), name, 2*time.Minute)
	require.NoError(t, err)
	require.NoError(t, tenant.AwaitProof(t.Context(), name, backupsv1alpha1.ProofStored, 2*time.Minute),
		"the Backup's manifest was not written")
	return job
}
