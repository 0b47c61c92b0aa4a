package clusterspec

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
)

func TestInvalidHelmManifestIsRefused(t *testing.T) {
	for _, bad := range []string{
		"", "%", base64.StdEncoding.EncodeToString([]byte("x")), base64.StdEncoding.EncodeToString([]byte{0x1f, 0x8b, 0x08, 1}),
	} {
		_, err := helm.Decode([]byte(bad))
		require.Error(t, err, "%q", bad)
	}
	const manifest = `---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: etcd-issuer}
---
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdCluster
metadata: {name: etcd}
---
`
	found, err := FromManifest(manifest, "another")
	require.NoError(t, err)
	require.Nil(t, found)
	found, err = FromManifest("# only a comment\n"+strings.Replace(manifest, "{name: etcd}", "{name: etcd}\nspec: {replicas: 3}", 1),
		"etcd")
	require.NoError(t, err)
	require.Equal(t, map[string]any{"replicas": int64(3)}, found["spec"])
	_, err = FromManifest("kind: [", "etcd")
	require.Error(t, err)
}
