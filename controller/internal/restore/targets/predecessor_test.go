package targets

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestAnAPIServerThatStartsAfterTheWipeDoesNotReviveAPredecessor(t *testing.T) {
	resolve := func(uid string, target changelog.Target) error {
		r := newResolverCase()
		r.Reader.Reader = fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
		r.Checkpoint.FromPrefix = "/old/"
		r.Checkpoint.Origin.ControlPlanes = []checkpoint.OriginControlPlane{{Name: "a/kube", UID: uid, Schema: "old"}}
		r.ChangeLogs = fakeRevisions{
			{changelogtest.Put("/old/secrets/shop/password", "v", 1, 1)},
			{{Key: []byte("/old/namespaces/kube-system"), Deleted: true}},
			{changelogtest.Put("/old/namespaces/kube-system", "v", 3, 1)},
			{changelogtest.Put("/old/clusterroles/cluster-admin", "v", 4, 1)},
		}
		r.Target = target
		_, err := r.Resolve(t.Context())
		return err
	}

	at := func(revision int) changelog.Target { return changelog.Target{Time: timeOfRevision(revision)} }
	err := resolve("old", at(4))
	require.Equal(t, backupsv1alpha1.ReasonPrefixNotFound, fault.ReasonOf(err, ""))
	require.ErrorContains(t, err, "deleted after")
	require.NoError(t, resolve("old", at(1)))
	require.NoError(t, resolve("other", at(4)), "a successor may have had that schema too")
	require.ErrorContains(t, resolve("other", changelog.Target{Latest: true}), "deleted after")
}
