package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

func TestAReleaseThatCozystacksRestoreHasSuspendedIsStoredAsRunning(t *testing.T) {
	got := build(t, nil, dataStore, helmCluster,
		`{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, spec: {suspend: true}, metadata: {namespace: a, name: etcd,
		annotations: {kubernetes.strategy.backups.cozystack.io/suspended-by-restore: "true"}}}`)
	require.JSONEq(t, `{}`, string(got.Document.HelmRelease.Spec))
	require.Empty(t, got.Document.HelmRelease.Annotations)
}

func TestAStoredControlPlaneKeepsItsPredecessor(t *testing.T) {
	live := kamaji.WholeControlPlane()
	live.SetAnnotations(map[string]string{"cozy-etcd.io/restored-from": "1f0c", "cozy-etcd.io/half-restored": "true"})

	stored, err := authoredPart(live)

	require.NoError(t, err)
	require.Equal(t, map[string]string{"cozy-etcd.io/restored-from": "1f0c"}, stored.Annotations)
}
