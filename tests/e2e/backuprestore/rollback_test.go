package backuprestore

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// A restored cluster whose first member never starts is replaced by one with the data from just before the restore.
func TestRestoreThatFailsIsRolledBack(t *testing.T) {
	stage.Controller(t, platform) // a wait for the scratch space of other tests would count against the short timeout
	ctx := t.Context()
	tenant := stage.Application(t, platform, "rollback")
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(ctx, c, "/registry", "good", 20))
	stage.Backup(t, tenant, "b1")
	stage.EnableAuthentication(t, c) // only the safety snapshot has it
	require.NoError(t, harness.Write(ctx, c, "/later", "live", 10))
	live, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)

	repair := stage.Inject(t, tenant, etcdoperator.Plan{FailSeed: func(string, string) bool {
		cluster, err := tenant.Cluster(context.Background())
		b := cluster.Spec.Bootstrap
		restores := err == nil && b != nil && b.Restore != nil
		return restores && !strings.Contains(b.Restore.Source.S3.Key, "/r1-")
	}})
	_, err = tenant.Restore(ctx, "r1", "b1", map[string]any{"restoreTimeoutSeconds": 40})
	require.NoError(t, err)
	job, err := tenant.AwaitRestore(ctx, "r1", 3*time.Minute)
	require.Error(t, err, "the restore itself has failed")
	require.Equal(t, backupsv1alpha1.ReasonRolledBack, meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady).Reason,
		"%+v", job.Status)
	repair()
	_, err = tenant.AwaitWhole(ctx, 1, time.Minute)
	require.NoError(t, err)
	got, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.Empty(t, live.Diff(got), "the data from before the restore is back")
	stage.RequireAuthentication(t, c)

	_, err = tenant.Restore(ctx, "r2", "r1", nil)
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "r2", 2*time.Minute)
	require.NoError(t, err, "the safety snapshot is a Backup like any other")
	got, err = harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.Empty(t, live.Diff(got))
	requireUninstalls(t, tenant)
}
