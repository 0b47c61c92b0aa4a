package changelogstate

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func sample(t *testing.T, name string) []byte {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("testdata/730a147", name))
	require.NoError(t, err)
	return raw
}

func sampleSnapshot(t *testing.T, name string) *os.File {
	t.Helper()
	in, err := gzip.NewReader(bytes.NewReader(sample(t, name+".db.gz")))
	require.NoError(t, err)
	out, err := os.Create(filepath.Join(t.TempDir(), name))
	require.NoError(t, err)
	t.Cleanup(func() { _ = out.Close() })
	_, err = io.Copy(out, io.LimitReader(in, 1<<20))
	require.NoError(t, err)
	return out
}

func TestALogOfAnEarlierReleaseOpensAndPassesItsAudit(t *testing.T) {
	ctx := t.Context()
	state := &corev1.ConfigMap{}
	public := &corev1.ConfigMap{}
	private := &corev1.Secret{}
	var first, second backupsv1alpha1.Backup
	for name, into := range map[string]any{"state": state, "keys": public, "test-key": private, "first": &first, "second": &second} {
		require.NoError(t, yaml.Unmarshal(sample(t, name+".yaml"), into))
	}
	c := fake.NewClientBuilder().WithObjects(state, public, private).Build()
	s, _, err := Get(ctx, c, state.Namespace, first.Namespace, "etcd")
	require.NoError(t, err)
	again, err := encode(map[string]any{keyAssignment: s.Assignment, keyLedger: s.Ledger, keyLogs: s.Logs})
	require.NoError(t, err)
	require.Subset(t, state.Data, again)
	keys, err := TrustedKeys(ctx, c, state.Namespace)
	require.NoError(t, err)
	signer, err := Signer(ctx, c, state.Namespace)
	require.NoError(t, err)
	require.Equal(t, keys, signer.Keys())

	from, _ := UsableBase(&first)
	to, _ := UsableBase(&second)
	windows := Windows([]Base{from, to}, time.Time{})
	require.Len(t, windows, 1)
	require.Equal(t, CauseAuthChanged, windows[0].Cause)

	var objects map[string][]byte
	require.NoError(t, json.Unmarshal(sample(t, "objects.json"), &objects))
	dir := changelog.In(storetest.NewMemory(), "")
	for name, content := range objects {
		require.NoError(t, dir.Put(ctx, name, content))
	}
	base, err := changelog.FindBase(ctx, dir, keys, first.Namespace, first.Status.Artifact.Checksum)
	require.NoError(t, err)
	l, _ := s.Log(base.LogID)
	holes, err := changelog.Holes(ctx, dir, keys, l.Head, base.Revision)
	require.NoError(t, err)
	require.Empty(t, holes)
	log := func(each func(changelog.Revision) error) (changelog.Point, error) {
		return changelog.Read(ctx, dir, keys, first.Namespace, base, &l.Head, changelog.Target{Revision: to.Revision}, each)
	}
	for filter, equal := range map[changelog.FilterVersion]bool{l.Filter: true, changelog.FilterByValue: false} {
		openSecond := func() (*os.File, error) { return sampleSnapshot(t, "second"), nil }
		d, err := overlay.Audit(ctx, sampleSnapshot(t, "first"), "", openSecond, log, overlay.Options{Filter: filter})
		require.NoError(t, err)
		require.Equal(t, equal, d.Equal(), d.String())
	}
}

func TestAStoredBaseKeepsItsDigest(t *testing.T) {
	raw, err := os.ReadFile("testdata/format-10/base.json")
	require.NoError(t, err)
	backup := &metav1.ObjectMeta{Annotations: map[string]string{backupsv1alpha1.AnnotationChangeLog: string(raw)}}

	base, isBase := BaseOf(backup)
	require.True(t, isBase)
	require.NotEmpty(t, base.Digest)
	require.JSONEq(t, string(raw), base.Annotation())
}

func TestAStoredLogKeepsTheCAOfItsStore(t *testing.T) {
	raw, err := os.ReadFile("testdata/format-17/logs.json")
	require.NoError(t, err)
	state, err := Decode(&corev1.ConfigMap{
		Name: Name("tenant-a", "etcd"),
		Data: map[string]string{"namespace": "tenant-a", "application": "etcd", "logs": string(raw)},
	})
	require.NoError(t, err)
	require.Equal(t, backupstrategy.StoreTLS{CASecretName: "store-ca", CASecretKey: "ca.crt"}, state.Logs.Open.Destination.TLS)
}
