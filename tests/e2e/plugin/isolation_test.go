package plugin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// Two control planes share an etcd that is first not isolated. The chart's default then isolates them, and does so again
// after a Replace with a Backup from before. A Backup from after is restored too.
func TestASharedEtcdIsIsolatedAlsoAfterARestore(t *testing.T) {
	ctx := t.Context()
	stage.Controller(t, platform)
	values := harness.Quick(1)
	values["version"] = "3.6.18"
	values["dataStore"] = map[string]any{"isolate": false}
	tenant := stage.Tenant(t, platform, "isolation", time.Minute, values)
	shop := stage.ControlPlane(t, tenant, "shop", "shop")
	stage.ControlPlane(t, tenant, "bank", "bank")
	u := admin(t, tenant.Namespace)

	readAsShop := func(key string) error {
		c, err := kamaji.ClientForUser(ctx, tenant.Client, tenant.Namespace, shop.Status.Storage.Setup.User, platform.Resolve)
		require.NoError(t, err)
		defer func() { _ = c.Close() }()
		_, err = c.Get(ctx, key)
		return err
	}
	requireIsolated := func() {
		t.Helper()
		require.Eventually(t, func() bool { return readAsShop("/bank/secret") != nil }, 2*time.Minute, harness.Poll)
		require.ErrorIs(t, readAsShop("/bank/secret"), rpctypes.ErrPermissionDenied)
		require.NoError(t, readAsShop("/shop/secret"))
		stage.AwaitIsolation(t, tenant, protectionv1alpha1.AuthenticationOn, "")
	}

	stage.AwaitIsolation(t, tenant, protectionv1alpha1.AuthenticationOff, "dataStore.isolate")
	require.NoError(t, readAsShop("/bank/secret"))
	createYearlyPlan(t, tenant.Namespace, "etcd-s3")
	stage.Backup(t, tenant, "before")
	const warning = "not isolated from each other, because .* Set the chart's value dataStore.isolate to true"
	t.Log(u.shows(0, "status", warning))
	u.shows(0, "status -A", "isolation/etcd: .*"+warning)
	require.Regexp(t, `Isolation +Warning(?s:.*)`+warning, u.run("check").stdout)

	delete(values, "dataStore")
	require.NoError(t, tenant.SetValues(ctx, values))
	requireIsolated()
	u.shows(0, "status", "Authentication isolates the control planes from each other")
	require.Regexp(t, `Isolation +Passed`, u.run("check").stdout)
	stage.Backup(t, tenant, "after")

	for _, backup := range []string{"before", "after"} {
		_, err := tenant.Restore(ctx, backup, backup, map[string]any{"method": "Replace"})
		require.NoError(t, err)
		_, err = tenant.AwaitRestore(ctx, backup, 4*time.Minute)
		require.NoError(t, err)
		requireIsolated()
	}
}
