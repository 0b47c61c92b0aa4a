package objects_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// Both etcds and both API servers are real. The Backup is in a fake cluster and a fake S3 server.
func TestAPlainAPIServerServesAnExport(t *testing.T) {
	ctx := t.Context()
	etcdutl := snapshots.Tool(t, "etcdutl-"+snapshots.V36)
	serve := func(etcd *etcdserver.Server, prefix string) (client.Client, func()) {
		cluster, err := kube.Start(ctx, kube.Options{
			Dir: t.TempDir(), Bin: filepath.Dir(etcdutl), FewerAPIs: true,
			Etcd: &kube.Etcd{Endpoints: "http://" + etcd.Address, Prefix: prefix},
		})
		require.NoError(t, err)
		t.Cleanup(cluster.Stop)
		c, err := client.New(cluster.Config, client.Options{})
		require.NoError(t, err)
		return c, cluster.Stop
	}

	shared := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	original, stop := serve(shared, "/uid-1")
	secret := &corev1.Secret{Namespace: "kube-system", Name: "password", StringData: map[string]string{"k": "own"}}
	require.NoError(t, original.Create(ctx, secret))
	stop()

	// The neighbor has a live key, and a deleted key that remains in free pages.
	_, err := shared.Put(ctx, "/uid-2/secrets/a/deleted", strings.Repeat("FREED", 20000))
	require.NoError(t, err)
	_, err = shared.Put(ctx, "/uid-2/secrets/a/kept", "NEIGHBOR")
	require.NoError(t, err)
	snapshots.Of(t, shared) // This commits the pages.
	deleted, err := shared.Delete(ctx, "/uid-2/secrets/a/deleted")
	require.NoError(t, err)
	_, err = shared.Compact(ctx, deleted.Header.Revision, clientv3.WithCompactPhysical())
	require.NoError(t, err)
	whole := snapshots.ReadFile(t, snapshots.Of(t, shared))

	f := newFakeEtcd(t)
	f.snapshots["at-3.db"] = whole
	f.backups[0].Status.Artifact.SizeBytes = int64(len(whole))
	f.backups[0].Status.Artifact.Checksum = fmt.Sprintf("sha256:%x", sha256.Sum256(whole))
	file := filepath.Join(t.TempDir(), "prod.db")
	printed := f.run(0, "export at-3 --control-plane prod --file "+file).stdout

	exported := snapshots.ReadFile(t, file)
	for _, foreign := range []string{"FREED", "NEIGHBOR", "uid-2"} {
		require.True(t, bytes.Contains(whole, []byte(foreign)), foreign)
		require.False(t, bytes.Contains(exported, []byte(foreign)), foreign)
	}

	data := filepath.Join(t.TempDir(), "data")
	output, err := exec.CommandContext(ctx, etcdutl, "snapshot", "restore", file, "--data-dir", data).CombinedOutput()
	require.NoError(t, err, "%s", output)
	restored := snapshots.Start(t, snapshots.V36, data)
	want, err := shared.Get(ctx, "/uid-1/secrets/", clientv3.WithPrefix())
	require.NoError(t, err)
	got, err := restored.Get(ctx, "/uid-1/secrets/", clientv3.WithPrefix())
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(want.Kvs), fmt.Sprint(got.Kvs), "each key keeps its revisions")
	require.Equal(t, deleted.Header.Revision, got.Header.Revision)

	plain, _ := serve(restored, regexp.MustCompile(`--etcd-prefix=(\S+)`).FindStringSubmatch(printed)[1])
	served := &corev1.Secret{}
	require.NoError(t, plain.Get(ctx, client.ObjectKeyFromObject(secret), served))
	require.Equal(t, secret, served)
	served.Data["k"] = []byte("changed")
	require.NoError(t, plain.Update(ctx, served))
}
