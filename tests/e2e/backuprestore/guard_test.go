package backuprestore

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// If no policy keeps Cozystack's built-in driver away from etcd jobs, the controller must not touch any job and must report why. It starts
// automatically once the driver's Lease is deleted.
func TestControllerWaitsWhileTheBuiltInDriverRuns(t *testing.T) {
	ctx := t.Context()
	removeTakeoverPolicies(t)
	const driverNamespace = "cozy-backup-controller"
	require.NoError(t, platform.Env.Namespace(ctx, "guarded"))
	require.NoError(t, platform.Env.Namespace(ctx, driverNamespace))
	lease := &coordinationv1.Lease{
		Namespace: driverNamespace, Name: "strategy.backups.cozystack.io",
		Spec: coordinationv1.LeaseSpec{
			HolderIdentity: new("backupstrategy-controller-0"), LeaseDurationSeconds: ptr.To[int32](15), RenewTime: new(metav1.NowMicro()),
		},
	}
	tenantLease := lease.DeepCopy()
	tenantLease.Namespace = "guarded"
	for _, l := range []*coordinationv1.Lease{lease, tenantLease} {
		require.NoError(t, platform.Client.Create(ctx, l))
		defer func() { _ = platform.Client.Delete(ctx, l) }()
	}
	c, err := platform.StartUnreadyController(ctx)
	require.NoError(t, err)
	defer c.Stop(10 * time.Second)

	tenant := &harness.Tenant{Platform: platform, Namespace: "guarded"}
	_, err = tenant.Backup(ctx, "held-back")
	require.NoError(t, err)
	require.Equal(t, http.StatusInternalServerError, statusCode(t, c.Health+"/readyz"))
	require.Eventually(t, func() bool { return hasEvent(t, driverNamespace, "StockDriverAlive") }, time.Minute, harness.Poll)
	job, err := tenant.BackupJob(ctx, "held-back")
	require.NoError(t, err)
	require.Empty(t, job.Status.Phase, "the job is not touched while the built-in driver runs")
	require.NoError(t, platform.Client.Delete(ctx, lease)) // the tenant's Lease remains

	require.Eventually(t, func() bool { return statusCode(t, c.Health+"/readyz") == http.StatusOK }, time.Minute, harness.Poll)
	require.Eventually(t, func() bool {
		job, err := tenant.BackupJob(ctx, "held-back")
		return err == nil && job.Status.Phase != ""
	}, time.Minute, harness.Poll)
	require.Contains(t, c.LogTail(1<<16), driverNamespace+"/backupstrategy-controller-0", "the log names the holder")
}

func statusCode(t *testing.T, url string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	_, _ = io.Copy(io.Discard, resp.Body)
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode
}

func hasEvent(t *testing.T, namespace, reason string) bool {
	t.Helper()
	var list eventsv1.EventList
	require.NoError(t, platform.Client.List(t.Context(), &list, client.InNamespace(namespace)))
	for _, e := range list.Items {
		if e.Reason == reason {
			return true
		}
	}
	return false
}
