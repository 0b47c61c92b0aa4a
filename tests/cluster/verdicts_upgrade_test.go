package cluster

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// testMinorUpgrade upgrades an etcd from 3.5. The status must agree with a dry run, both after the upgrade and after the
// advised backup.
func testMinorUpgrade(t *testing.T, c *cluster) {
	owner := c.installLight(t, map[string]any{"replicas": 1, "allowDowntime": true, "version": "3.5.37"}).newPlugin()
	stage.Plan(t, owner, owner.key(release), backupsv1alpha1.EtcdApplicationKind, setting("BACKUP_CLASS", "etcd-s3"))
	before := owner.backUp()
	owner.mustSucceed(before)
	owner.awaitAllWell()

	const upgraded = "3.6.11"
	owner.upgrade("version", upgraded)
	eventually(t, "the member to run "+upgraded, func(ctx context.Context) error {
		members := &etcdv1alpha2.EtcdMemberList{}
		if err := owner.List(ctx, members, client.InNamespace(owner.namespace)); err != nil {
			return err
		}
		running := members.Items[0].Status.Version
		return unless(running == upgraded, "it runs %s", running)
	})
	notRestorable := hasProblem(protectionv1alpha1.AreaBackups, string(protectionv1alpha1.NotRestorable))
	owner.awaitVerdict(notRestorable, hasHealth(protectionv1alpha1.Healthy))
	owner.requireExit(exitFailed, "status")
	dryRun := map[string]any{"method": "Replace", "dryRun": true}
	end := owner.awaitEnd(owner.restore(before.name, dryRun))
	require.Equal(t, backupsv1alpha1.ReasonVersionUnsupported, end.reason, "%s", end)

	after := owner.backUp()
	owner.mustSucceed(after)
	owner.awaitAllWell()
	owner.mustSucceed(owner.restore(after.name, dryRun))
}
