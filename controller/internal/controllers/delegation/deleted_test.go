package delegation

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/reference"
)

func TestOnlyTheReferencesToAnOwnEtcdOutliveTheirApplication(t *testing.T) {
	f := newFixture(t)
	app := application{Namespace: "child", Name: "prod", controlPlane: &kamajiv1alpha1.TenantControlPlane{UID: "prod"}}
	app.etcd = client.ObjectKey{Namespace: "parent", Name: "etcd"}
	owned := referenceTo(app, reference.Source{UID: "source"})
	require.Len(t, owned.OwnerReferences, 1)

	app.etcd = client.ObjectKey{Namespace: "child", Name: "kubernetes-prod-etcd"}
	require.Empty(t, referenceTo(app, reference.Source{UID: "source"}).OwnerReferences)

	// The previous release gave every reference that owner.
	stored := &backupsv1alpha1.Backup{}
	require.NoError(t, f.Get(t.Context(), client.ObjectKey{Namespace: "child", Name: "mine"}, stored))
	stored.OwnerReferences = owned.OwnerReferences
	require.NoError(t, f.Update(t.Context(), stored))
	for range 2 {
		references, err := f.referencesOf(t.Context(), app)
		require.NoError(t, err)
		require.Len(t, references, 1)
		require.NoError(t, f.removeOwners(t.Context(), app, references))
	}
	require.NoError(t, f.Get(t.Context(), client.ObjectKeyFromObject(stored), stored))
	require.Empty(t, stored.OwnerReferences)
	require.Equal(t, "prod", stored.Labels["cozy-etcd.io/kubernetes"])
	require.Equal(t, "prod", stored.Labels["cozy-etcd.io/control-plane-uid"])
}
