// Package stage has shared setup for tests of the controller binary: one platform per package, and tenants per test.
// Most tests run in parallel under one controller (Parallel). Those that kill or reconfigure it run first, one at a
// time, with their own (Controller).
package stage

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// Main starts a platform, calls ready to set it up, and runs the package's tests. It returns the exit code.
func Main(m *testing.M, name string, ready func(context.Context, *harness.Platform) error) int {
	if servers.SkipPackage() {
		return 0
	}
	Silence()
	ctx := context.Background()
	p, err := Start(ctx, name)
	if err == nil {
		defer p.Stop()
		err = ready(ctx, p)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// Start starts an environment, and installs the controller's chart in it.
func Start(ctx context.Context, name string) (*harness.Platform, error) {
	e, err := env.Start(ctx, env.Options{Name: name})
	if err != nil {
		return nil, err
	}
	p, err := harness.Prepare(ctx, e)
	if err != nil {
		e.Stop()
		return nil, err
	}
	p.IssueAhead = true
	return p, nil
}

// Silence discards library logs. It sets the loggers only once, because klog reads its logger without a lock.
var Silence = sync.OnceFunc(func() {
	ctrl.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())
})

// Tenant installs an etcd, waits for its members, and uninstalls it when the test ends.
func Tenant(
	t *testing.T, p *harness.Platform, namespace string, interval time.Duration, values map[string]any,
) *harness.Tenant {
	t.Helper()
	tenant, err := p.InstallTenant(t.Context(), namespace, interval, values)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, tenant.Uninstall(context.Background())) })
	replicas, _ := values["replicas"].(int)
	_, err = tenant.AwaitWhole(t.Context(), int32(replicas), 2*time.Minute)
	require.NoError(t, err)
	return tenant
}

// Inject sets the operator's faults for one tenant, until remove is called or the test ends.
func Inject(t testing.TB, tenant *harness.Tenant, faults etcdoperator.Plan) (remove func()) {
	remove = tenant.Operator.Faults.Inject(tenant.Namespace, faults)
	t.Cleanup(remove)
	return remove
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
	require.NoError(t, tenant.AwaitProof(t.Context(), name, backupsv1alpha1.VerificationStored, 2*time.Minute),
		"the Backup's manifest was not written")
	return job
}
