package live

import (
	"testing"

	"github.com/stretchr/testify/require"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

func leavesGitOpsModeOnlyWithThePolicyKeep(t *testing.T, f *fixture) {
	const ns = "leave-gitops"
	const command = "kubectl -n leave-gitops annotate etcds.gitops.cozy-etcd.io etcd cozy-etcd.io/deletion-policy=Keep --overwrite"
	mode := func(enabled bool, policy string) values {
		return ecdsa(values{"gitops": values{"enabled": enabled, "deletionPolicy": policy}})
	}
	etcd := &gitopsv1alpha1.Etcd{Namespace: ns, Name: "etcd"}
	setPolicy := func(annotation, setting any) {
		require.NoError(t, f.Client.Patch(t.Context(), etcd, mergePatch{
			"metadata": values{"annotations": values{gitopsv1alpha1.AnnotationDeletionPolicy: annotation}},
			"settings": values{"deletionPolicy": setting},
		}))
	}
	f.install(t, ns, mode(false, "Keep"))
	require.NoError(t, f.upgrade(t, ns, mode(true, "Delete")))

	require.ErrorContains(t, f.upgrade(t, ns, mode(false, "Delete")), command)
	require.ErrorContains(t, f.upgrade(t, ns, mode(false, "Keep")), command, "the value would not reach the Etcd")
	setPolicy(" delete", nil)
	require.ErrorContains(t, f.upgrade(t, ns, mode(false, "Keep")), command, "the controller reads any spelling")
	setPolicy(nil, "Delete")
	require.ErrorContains(t, f.upgrade(t, ns, mode(false, "Keep")), command)

	setPolicy("Keep", "Delete")
	require.NoError(t, f.upgrade(t, ns, mode(false, "Delete")))
	require.True(t, f.absent(t.Context(), ns, etcd, "etcd"))
	require.Nil(t, f.cluster(t, ns).DeletionTimestamp)
}

func refusesUpgradesWhileTheEtcdIsBeingDeleted(t *testing.T, f *fixture) {
	const ns = "deleted-etcd"
	gitOps := ecdsa(values{"gitops": values{"enabled": true}})
	etcd := &gitopsv1alpha1.Etcd{Namespace: ns, Name: "etcd"}
	setFinalizers := func(finalizers []string) {
		require.NoError(t, f.Client.Patch(t.Context(), etcd, mergePatch{"metadata": values{"finalizers": finalizers}}))
	}
	f.install(t, ns, ecdsa(values{}))
	require.NoError(t, f.upgrade(t, ns, gitOps))
	setFinalizers([]string{"example.com/in-use"})
	require.NoError(t, f.Client.Delete(t.Context(), etcd))

	require.ErrorContains(t, f.upgrade(t, ns, gitOps), "etcd cozy-etcd.io/deletion-policy=Keep --overwrite")

	setFinalizers(nil)
	require.NoError(t, f.upgrade(t, ns, gitOps))
	require.False(t, f.absent(t.Context(), ns, etcd, "etcd"))
}
