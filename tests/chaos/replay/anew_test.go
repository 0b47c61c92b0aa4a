package replay

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// moves is the StorageClass that a migration leads to.
const moves = "crash-moves"

// migrate makes the cluster anew on other volumes, while a control plane sleeps.
func migrate() drama {
	d := request("migrate", harness.Quick(1), nil, opsv1alpha1.EtcdOpsRequestSpec{
		Type: opsv1alpha1.StorageMigration, BackupClassName: "etcd-s3", StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: moves},
	})
	d.prepare = addControlPlane
	create := d.create
	d.create = func(ctx context.Context, s *scenario) error {
		s.word = s.tenant.Namespace + "/" + harness.ReleaseName
		return create(ctx, s)
	}
	return d
}

// A migration that is disturbed at any write ends like one that is not: all keys are on the new volumes, and the control plane is awake.
func TestMigrationDisturbedAtEachWrite(t *testing.T) {
	if !everyWrite() {
		t.Skip("a whole restore for each run takes long: make crash-replay has them")
	}
	require.NoError(t, platform.Client.Create(t.Context(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: moves}, Provisioner: "cozy-etcd.test/loopback"}))
	replay(t, migrate(), 1)
}
