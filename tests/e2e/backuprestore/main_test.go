// Package e2e runs the shipped controller binary, with the rights of its chart, against the local environment.
package e2e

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

// platform is shared: each test has namespaces of its own.
var platform *harness.Platform

func TestMain(m *testing.M) {
	os.Exit(stage.Main(m, "e2e", func(ctx context.Context, p *harness.Platform) error {
		platform = p
		return p.InstallBackupClass(ctx)
	}))
}

// wholeNow is the tenant's cluster of one member right after a restore has called it whole. The operator may take a moment to observe the restore's last edit.
func wholeNow(t *testing.T, tenant *harness.Tenant) *etcdv1alpha2.EtcdCluster {
	t.Helper()
	now, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, now.Status.ReadyMembers, "Succeeded must mean whole")
	now, err = tenant.AwaitWhole(t.Context(), 1, time.Minute)
	require.NoError(t, err)
	return now
}
