package backuprestore

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// A migration ends with a restore. These tests check that it does not stop a control plane for a restore that cannot run.

func TestMigrationWaitsWhileTheBuiltInDriverCouldTakeItsRestore(t *testing.T) {
	ctx := t.Context()
	controller := stage.Controller(t, platform)
	tenant := stage.Application(t, platform, "migrate-guarded")
	controlPlane := stage.ControlPlane(t, tenant, "kube", "registry")
	removeTakeoverPolicies(t)
	lease := &coordinationv1.Lease{
		Namespace: "cozy-backup-controller", Name: "strategy.backups.cozystack.io",
		Spec: coordinationv1.LeaseSpec{
			HolderIdentity: new("backupstrategy-controller-0"), LeaseDurationSeconds: ptr.To[int32](3600), RenewTime: new(metav1.NowMicro()),
		},
	}
	require.NoError(t, platform.Env.Namespace(ctx, lease.Namespace))
	require.NoError(t, platform.Client.Create(ctx, lease))
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), lease)) })
	require.Eventually(t, func() bool { return statusCode(t, controller.Health+"/readyz") != http.StatusOK }, time.Minute, harness.Poll)

	r := requestMigration(t, tenant, tenant.Namespace+"/"+tenant.EtcdName())
	scaledDown := func() bool {
		err := tenant.Client.Get(ctx, client.ObjectKeyFromObject(controlPlane), controlPlane)
		return err == nil && *controlPlane.Spec.ControlPlane.Deployment.Replicas == 0
	}
	require.Eventually(t, func() bool {
		err := tenant.Client.Get(ctx, client.ObjectKeyFromObject(r), r)
		stopped := r.Status.Phase.Terminal() || strings.Contains(r.Status.Message, "built-in driver")
		seenStopped := err == nil && stopped
		return scaledDown() || seenStopped
	}, 2*time.Minute, harness.Poll)
	require.False(t, scaledDown(), r.Status.Message)
	require.Contains(t, r.Status.Message, "built-in driver")
}

// requestMigration creates a StorageClass and a request to migrate to it. The request is deleted when the test ends.
func requestMigration(t *testing.T, tenant *harness.Tenant, confirm string) *opsv1alpha1.EtcdOpsRequest {
	t.Helper()
	class := &storagev1.StorageClass{Name: tenant.Namespace + "-target", Provisioner: "cozy-etcd.test/loopback"}
	require.NoError(t, platform.Client.Create(t.Context(), class))
	r := &opsv1alpha1.EtcdOpsRequest{
		Namespace: tenant.Namespace, Name: "migrate",
		Spec: opsv1alpha1.EtcdOpsRequestSpec{
			ClusterRef: corev1.LocalObjectReference{Name: tenant.EtcdName()}, Type: opsv1alpha1.StorageMigration, Confirm: confirm,
			BackupClassName: "etcd-s3", StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: class.Name},
		},
	}
	require.NoError(t, tenant.Client.Create(t.Context(), r))
	t.Cleanup(func() { require.NoError(t, tenant.Client.Delete(context.Background(), r)) })
	return r
}
