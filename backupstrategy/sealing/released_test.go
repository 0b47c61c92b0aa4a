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
	opened, err := OpenDocument(sealed, identities)
	require.NoError(t, err)
	require.Equal(t, []Secret{{
		Namespace: "tenant-a", Name: "kube-ca", ControlPlane: "kube", Labels: map[string]string{"kamaji.clastix.io/name": "kube"},
		Data: map[string][]byte{"ca.crt": []byte("certificate"), "ca.key": []byte("key")},
	}}, opened.Items)
}

// The sample is encrypted to the key of the earlier release's sample.
func TestOpensStoredRecoveryDocument(t *testing.T) {
	key, err := os.ReadFile("testdata/f25a9c6/test-identity.txt")
	require.NoError(t, err)
	identities, err := Identities(bytes.NewReader(key))
	require.NoError(t, err)
	sealed, err := os.ReadFile("testdata/document/snapshot.db.secrets")
	require.NoError(t, err)
	document, err := OpenDocument(sealed, identities)
	require.NoError(t, err)
	require.Equal(t, sample, document)
}

var sample = Secrets{
	Kind: Kind, APIVersion: APIVersion,
	Items: []Secret{{Namespace: "tenant-a", Name: "kube-ca", ControlPlane: "kube", Data: map[string][]byte{"ca.key": []byte("key")}}},
	ControlPlanes: []ControlPlane{{
		Namespace: "tenant-a", Name: "kube", Labels: map[string]string{"team": "a"}, Annotations: map[string]string{"note": "b"},
		Spec:  []byte(`{"dataStore":"tenant-a"}`),
		Owner: "KamajiControlPlane", HelmRelease: &Object{Namespace: "tenant-a", Name: "kube", Spec: []byte(`{"values":{}}`)},
	}},
	Release:     &Release{Name: "etcd", Chart: "etcd", ChartVersion: "0.1.0", Values: []byte(`{"replicas":3}`)},
	HelmRelease: &Object{Namespace: "tenant-a", Name: "etcd", Spec: []byte(`{"interval":"5m"}`)},
}
