// Package liverestore restores one of two control planes that share an etcd, with real API servers and controllers.
package liverestore

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

var platform *harness.Platform

func TestMain(m *testing.M) {
	os.Exit(stage.Main(m, "live", func(ctx context.Context, p *harness.Platform) error {
		platform = p
		if err := p.InstallBackupClass(ctx); err != nil {
			return err
		}
		return installOwners(ctx)
	}))
}

func keyOf(o client.Object) client.ObjectKey { return client.ObjectKeyFromObject(o) }

func reportOf(t *testing.T, tenant *harness.Tenant, job string) string {
	t.Helper()
	cm := &corev1.ConfigMap{}
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKey{Namespace: tenant.Namespace, Name: job + "-report"}, cm))
	return cm.Data["report.txt"]
}
