// Package backuprestore tests backups and restores with the controller binary and its chart's RBAC permissions, in the local environment.
package backuprestore

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// platform is shared; each test uses its own namespaces.
var platform *harness.Platform

func TestMain(m *testing.M) {
	os.Exit(stage.Main(m, "e2e", func(ctx context.Context, p *harness.Platform) error {
		platform = p
		return p.InstallBackupClass(ctx)
	}))
}

// always is a fault that applies to every cluster or Pod of a tenant.
func always(_, _ string) bool { return true }

// requireHealthy checks that the single member is ready right after a restore has succeeded, and returns the cluster. The operator may
// take a moment to observe the restore's last edit.
func requireHealthy(t *testing.T, tenant *harness.Tenant) *etcdv1alpha2.EtcdCluster {
	t.Helper()
	now, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, now.Status.ReadyMembers, "Succeeded must mean that all members are ready")
	now, err = tenant.AwaitWhole(t.Context(), 1, time.Minute)
	require.NoError(t, err)
	return now
}
