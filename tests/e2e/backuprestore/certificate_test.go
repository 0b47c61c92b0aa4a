package backuprestore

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

// Every upgrade of Cozystack's chart removes the host name that snapshot Jobs dial from the server certificate. Backups and restores add
// it again and wait until the members serve it.
func TestCertificateWithoutTheSnapshotHostIsRepaired(t *testing.T) {
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "unnamed", time.Hour, harness.Quick(1))
	named := func() bool {
		t.Helper()
		names, err := tenant.ServerNames(ctx)
		require.NoError(t, err)
		return slices.Contains(names, tenant.SnapshotHost())
	}
	require.NoError(t, tenant.DropSnapshotHost(ctx))

	reportOnly := stage.Controller(t, platform, "--mend-certificates=false")
	_, err := tenant.Backup(ctx, "reported")
	require.NoError(t, err)
	failed, err := tenant.AwaitBackup(ctx, "reported", time.Minute)
	require.ErrorContains(t, err, backupsv1alpha1.ReasonServerCertificateInvalid+": ")
	require.Contains(t, failed.Status.Message, tenant.SnapshotHost())
	require.False(t, named())
	reportOnly.Stop(10 * time.Second)

	stage.Controller(t, platform)
	deliverSecrets := stage.Inject(t, tenant, etcdoperator.Plan{HoldSecrets: always})
	_, err = tenant.Backup(ctx, "repaired")
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		job, err := tenant.BackupJob(ctx, "repaired")
		require.NoError(t, err)
		ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
		return ready != nil && ready.Reason == backupsv1alpha1.ReasonWaitingForCertificate &&
			strings.Contains(ready.Message, "still serves its previous certificate")
	}, time.Minute, harness.Poll)
	deliverSecrets()
	_, err = tenant.AwaitBackup(ctx, "repaired", time.Minute)
	require.NoError(t, err)

	require.NoError(t, tenant.DropSnapshotHost(ctx))
	_, err = tenant.Restore(ctx, "r1", "repaired", nil)
	require.NoError(t, err)
	restored, err := tenant.AwaitRestore(ctx, "r1", 2*time.Minute)
	require.NoError(t, err)
	require.True(t, meta.IsStatusConditionTrue(restored.Status.Conditions, backupsv1alpha1.ConditionSafetyCopied))
	require.True(t, named())
}
