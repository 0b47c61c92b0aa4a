package keysync

import (
	"maps"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// adminRole proves a whole control plane.
const adminRole = "clusterroles/cluster-admin"

func TestWhatIsWrittenAfterAWipeIsNoControlPlane(t *testing.T) {
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	put := func(key string) {
		_, err := s.Put(t.Context(), key, "x")
		require.NoError(t, err)
	}
	for _, prefix := range []string{"/deleted/", "/role/", "/class/"} {
		for _, key := range []string{
			// The API server's controllers, and the controller manager
			"namespaces/kube-system", "services/specs/default/kubernetes", "flowschemas/catch-all", "clusterroles/view",
			"configmaps/kube-system/extension-apiserver-authentication", "configmaps/kube-system/kube-root-ca.crt",
			// Kamaji
			"configmaps/kube-system/kubeadm-config", "clusterroles/kubeadm:get-nodes", "clusterrolebindings/kubeadm:cluster-admins",
			// Cozystack's autoscaler, and an add-on
			"configmaps/kube-system/cluster-autoscaler-status", "clusterroles/cluster-admin-addon",
		} {
			put(prefix + key)
		}
	}
	put("/role/" + adminRole)
	put("/class/priorityclasses/system-node-critical")
	for prefix, whole := range map[string]bool{"/deleted/": false, "/role/": true, "/class/": true} {
		syncer := New(nil, openBelow(t, s, prefix), "/successor/")
		syncer.move(&database.Facts{}, prefix)
		require.Equal(t, whole, syncer.snapshotRefusal == nil, prefix)
	}
}

func TestKeysAreWrittenBelowANewPrefix(t *testing.T) {
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	for _, key := range []string{
		"/old/clusterroles/cluster-admin", "/old/volumeattachments/disk", "/old/masterleases/10.0.0.1", "/older/configmaps/x/neighbor",
		"/successor/clusterroles/cluster-admin", "/successor/configmaps/x/new", "/successor/secrets/kube-system/bootstrap-token-abc",
	} {
		_, err := s.Put(t.Context(), key, key)
		require.NoError(t, err)
	}
	from := func(prefix string) *Syncer {
		syncer := New(dial(t, s), openBelow(t, s, prefix), "/successor/")
		syncer.move(&database.Facts{}, prefix)
		return syncer
	}
	require.Equal(t, backupsv1alpha1.ReasonPrefixNotFound, from("/older/").snapshotRefusal.Reason, "it is not a whole cluster")

	want, _ := dump(t, s)
	delete(want, "/successor/configmaps/x/new")
	maps.Copy(want, map[string]string{
		"/successor/clusterroles/cluster-admin": "/old/clusterroles/cluster-admin", "/successor/volumeattachments/disk": "/old/volumeattachments/disk",
	})
	syncer := from("/old/")
	_, err := syncer.Compare(t.Context())
	require.NoError(t, err)
	_, err = syncer.Write(t.Context(), false)
	require.NoError(t, err)
	got, _ := dump(t, s)
	require.Equal(t, want, got)
}

func TestTheRemainsOfADeletionDoNotReplaceAControlPlaneWithTheSamePrefix(t *testing.T) {
	ctx := t.Context()
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	put := func(key string) {
		_, err := server.Put(ctx, prefix+key, "x")
		require.NoError(t, err)
	}
	put("configmaps/kube-system/extension-apiserver-authentication")
	remains := open(t, server)
	refusal := func(snapshot *keyspace.Snapshot, request Request) *checkpoint.Refusal {
		syncer := New(dial(t, server), snapshot, prefix)
		require.NoError(t, syncer.limitTo(request.Selection))
		c := &connection{request: request}
		found, err := c.inspect(ctx, syncer)
		require.NoError(t, err)
		return found.Refusal
	}

	put("configmaps/shop/settings")
	require.Nil(t, refusal(remains, Request{}), "no API server has started with the live keys")

	put("clusterroles/cluster-admin")
	require.NotNil(t, refusal(remains, Request{}))
	require.Equal(t, backupsv1alpha1.ReasonPrefixNotFound, refusal(remains, Request{}).Reason)
	require.Nil(t, refusal(remains, Request{Selection: checkpoint.Selection{AddOnly: true}}), "nothing is deleted")
	require.Nil(t, refusal(remains, Request{Resumed: true}), "keys may have been written")
	require.Nil(t, refusal(open(t, server), Request{}), "the snapshot is whole")
}

func TestRemainsAreNotRestoredIntoAnEmptySuccessorEvenWithObjectsOfUsers(t *testing.T) {
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	refusalAfter := func(key string, request Request) *checkpoint.Refusal {
		_, err := server.Put(t.Context(), prefix+key, "x")
		require.NoError(t, err)
		found, err := (&connection{request: request}).inspect(t.Context(), New(dial(t, server), open(t, server), prefix))
		require.NoError(t, err)
		return found.Refusal
	}

	named := Request{OfControlPlane: true}
	for _, key := range []string{
		"configmaps/kube-system/extension-apiserver-authentication", "leases/kube-system/kube-scheduler", "namespaces/default",
		"secrets/shop/written-during-the-deletion", "configmaps/shop/settings",
	} {
		require.NotNil(t, refusalAfter(key, named), key)
	}
	require.Nil(t, refusalAfter("namespaces/default", Request{}), "the prefix is another program's")
	require.Nil(t, refusalAfter("clusterroles/cluster-admin", named), "the snapshot is whole")
}
