package etcd

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/ports"
)

// A running etcd trusts the CA that it loaded at startup, whatever the Secret contains now.
func TestRunningMemberRejectsAnUnknownCA(t *testing.T) {
	dir := t.TempDir()
	file := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, data, 0o600))
		return path
	}
	chain, key, err := cert.GenerateSelfSignedCertKey("localhost", nil, nil)
	require.NoError(t, err)
	others, othersKey, err := cert.GenerateSelfSignedCertKey("localhost", nil, nil)
	require.NoError(t, err)
	address, err := ports.Address()
	require.NoError(t, err)
	serve(t, filepath.Join(dir, "data"), "--listen-peer-urls=https://"+address, "--peer-client-cert-auth",
		"--peer-trusted-ca-file="+file("ca", chain), "--peer-cert-file="+file("crt", chain), "--peer-key-file="+file("key", key))

	rejects := func(leaf, leafKey []byte) bool {
		secret := &corev1.Secret{
			Namespace: "tenant", Name: "peer",
			Data: map[string][]byte{caKey: chain, corev1.TLSCertKey: leaf, corev1.TLSPrivateKeyKey: leafKey},
		}
		cluster := builder.Cluster("tenant", "etcd").Build()
		cluster.Spec.TLS = &etcdv1alpha2.TLSSpec{Peer: &etcdv1alpha2.PeerTLS{SecretRef: &corev1.LocalObjectReference{Name: "peer"}}}
		target, err := PeerTarget(t.Context(), fake.NewClientBuilder().WithObjects(secret).Build(), cluster, "localhost")
		require.NoError(t, err)
		_, port, _ := strings.Cut(address, ":")
		target.Port, err = strconv.Atoi(port)
		require.NoError(t, err)
		return NetDialer{}.RejectsCA(t.Context(), target)
	}
	require.Eventually(t, func() bool { return rejects(others, othersKey) }, 30*time.Second, 100*time.Millisecond)
	require.False(t, rejects(chain, key))
}
