package replay

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func storedObject(uid string) string { return fmt.Sprintf(`{"metadata":{"uid":%q}}`, uid) }

// livePart restores a deleted namespace of one control plane. The other live scenarios cover the safety snapshot.
var livePart = scenario{
	name: "live-part",
	prepare: func(ctx context.Context, s *session) {
		addControlPlane(ctx, s)
		etcd := stage.Login(s.t, s.tenant)
		put := func(key, uid string) clientv3.Op { return clientv3.OpPut("/registry/"+key, storedObject(uid)) }
		_, err := etcd.Txn(ctx).Then(put("namespaces/shop", "1"), put("configmaps/shop/a", "2"), put("configmaps/blog/a", "3")).Commit()
		require.NoError(s.t, err)
		stage.Backup(s.t, s.tenant, "part")
		_, err = etcd.Txn(ctx).Then(clientv3.OpDelete("/registry/namespaces/shop"), clientv3.OpDelete("/registry/configmaps/shop/a"),
			put("configmaps/blog/a", "later"), put("configmaps/blog/b", "newer")).Commit()
		require.NoError(s.t, err)
	},
	create: func(ctx context.Context, s *session) error {
		_, err := s.tenant.Restore(ctx, "r", "part", map[string]any{
			"controlPlane": s.tenant.Namespace + "/kube", "onlyNamespaces": []string{"shop"}, "safetySnapshot": false,
		})
		return err
	},
	await: restore.await,
}

// A controller that takes over keeps to the selection.
func TestOneNamespaceDisturbedAtEachWrite(t *testing.T) {
	end := acquire(t).replay(t, livePart, 1)
	require.Subset(t, end.keys, harness.Keys{
		"/registry/namespaces/shop": storedObject("1"), "/registry/configmaps/shop/a": storedObject("2"),
		"/registry/configmaps/blog/a": storedObject("later"), "/registry/configmaps/blog/b": storedObject("newer"),
	})
}
