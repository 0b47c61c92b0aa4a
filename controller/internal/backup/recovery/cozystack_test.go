package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAReleaseThatCozystacksRestoreHasSuspendedIsStoredAsRunning(t *testing.T) {
	got := build(t, nil, dataStore, helmCluster,
		`{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, spec: {suspend: true}, metadata: {namespace: a, name: etcd,
		annotations: {kubernetes.strategy.backups.cozystack.io/suspended-by-restore: "true"}}}`)
	require.JSONEq(t, `{}`, string(got.Document.HelmRelease.Spec))
	require.Empty(t, got.Document.HelmRelease.Annotations)
}
