package replay

import (
	"context"
	"testing"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// migrationClass is the target StorageClass of a migration.
const migrationClass = "crash-moves"

// migrate recreates the cluster on other volumes while a control plane is scaled to zero.
func migrate() scenario {
	d := request("migrate", harness.Quick(1), nil, opsv1alpha1.EtcdOpsRequestSpec{
		Type: opsv1alpha1.StorageMigration, BackupClassName: "etcd-s3", StorageMigration: &opsv1alpha1.StorageMigrationSpec{
			StorageClassName: migrationClass,
		},
	})
	d.prepare = addControlPlane
	create := d.create
	d.create = func(ctx context.Context, s *session) error {
		s.confirmation = s.tenant.Namespace + "/" + harness.ReleaseName
		return create(ctx, s)
	}
	return d
}

// After a migration, all keys are on the new volumes and the control plane is scaled back up.
func TestMigrationDisturbedAtEachWrite(t *testing.T) {
	skipSlow(t)
	acquire(t).replay(t, migrate(), 1)
}
