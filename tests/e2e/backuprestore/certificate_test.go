package e2e

import (
	"slices"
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

// Each upgrade of Cozystack's chart takes the name that snapshot Jobs dial off the server certificate. Backups and restores put it back, and wait for the members.
func TestC17ACertificateWithoutTheNameOfSnapshotJobs(t *testing.T) {
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "unnamed", time.Hour, harness.Quick(1))
	named := func() bool {
		t.Helper()
		names, err := tenant.ServerNames(ctx)
		require.NoError(t, err)
		return slices.Contains(names, tenant.SnapshotHost())
	}
	require.NoError(t, tenant.DropSnapshotHost(ctx))

	telling := stage.Controller(t, platform, "--mend-certificates=false")
	_, err := tenant.Backup(ctx, "told")
	require.NoError(t, err)
	told, err := tenant.AwaitBackup(ctx, "told", time.Minute)
	require.ErrorContains(t, err, backupsv1alpha1.ReasonServerCertificateInvalid+": ")
	require.Contains(t, told.Status.Message, tenant.SnapshotHost())
	require.False(t, named())
	telling.Stop(10 * time.Second)

	stage.Controller(t, platform)
	platform.Operator.Faults.Update(func(p *etcdoperator.Plan) {
		p.HoldSecrets = func(namespace, _ string) bool { return namespace == tenant.Namespace }
	})
	t.Cleanup(platform.Operator.Faults.Clear)
	_, err = tenant.Backup(ctx, "mended")
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		job, err := tenant.BackupJob(ctx, "mended")
		require.NoError(t, err)
		ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
		return ready != nil && ready.Reason == backupsv1alpha1.ReasonWaitingForCertificate && strings.Contains(ready.Message, "still serves its former certificate")
	}, time.Minute, 100*time.Millisecond)
	platform.Operator.Faults.Clear()
	_, err = tenant.AwaitBackup(ctx, "mended", time.Minute)
	require.NoError(t, err)

	require.NoError(t, tenant.DropSnapshotHost(ctx))
	_, err = tenant.Restore(ctx, "r1", "mended", nil)
	require.NoError(t, err)
	restored, err := tenant.AwaitRestore(ctx, "r1", 2*time.Minute)
	require.NoError(t, err)
	require.True(t, meta.IsStatusConditionTrue(restored.Status.Conditions, backupsv1alpha1.ConditionSafetyCopied))
	require.True(t, named())
}
