package sealing

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOpensKeysSealedByEarlierRelease(t *testing.T) {
	key, err := os.ReadFile("testdata/f25a9c6/test-identity.txt")
	require.NoError(t, err)
	identities, err := Identities(bytes.NewReader(key))
	require.NoError(t, err)
	sealed, err := os.ReadFile("testdata/f25a9c6/snapshot.db.secrets")
	require.NoError(t, err)
	secrets, err := Open(sealed, identities)
	require.NoError(t, err)
	require.Equal(t, []Secret{{
		Namespace: "tenant-a", Name: "kube-ca", ControlPlane: "kube", Labels: map[string]string{"kamaji.clastix.io/name": "kube"},
		Data: map[string][]byte{"ca.crt": []byte("certificate"), "ca.key": []byte("key")},
	}}, secrets)
}
