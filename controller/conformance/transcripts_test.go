package conformance

import (
	"bufio"
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	sigsyaml "sigs.k8s.io/yaml"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const transcriptsVariable = "TRANSCRIPTS"

// TestMirrorsReadTheRealOperator decodes every object in recorded histories of the real operator strictly: a field that
// the mirror does not have is an error.
func TestMirrorsReadTheRealOperator(t *testing.T) {
	dir := cmp.Or(os.Getenv(transcriptsVariable), "tests/contract/testdata/transcripts")
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(root(), dir)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			require.Positive(t, readStrictly(t, file))
		})
	}
}

// These types drop the custom decoders, which accept unknown fields.
type (
	plainCluster  etcdv1alpha2.EtcdCluster
	plainMember   etcdv1alpha2.EtcdMember
	plainSnapshot etcdv1alpha2.EtcdSnapshot
)

func readStrictly(t *testing.T, file string) (read int) {
	t.Helper()
	f, err := os.Open(file)
	require.NoError(t, err)
	defer func() { _ = f.Close() }()
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<22)
	for lines.Scan() {
		var line struct{ Object json.RawMessage }
		require.NoError(t, json.Unmarshal(lines.Bytes(), &line))
		obj := &unstructured.Unstructured{}
		require.NoError(t, json.Unmarshal(line.Object, &obj.Object))
		if obj.GroupVersionKind().Group != etcdv1alpha2.Group {
			continue
		}
		into := map[string]any{"EtcdCluster": &plainCluster{}, "EtcdMember": &plainMember{}, "EtcdSnapshot": &plainSnapshot{}}[obj.GetKind()]
		require.NotNil(t, into, obj.GetKind())
		require.NoError(t, sigsyaml.UnmarshalStrict(line.Object, into))
		read++
	}
	require.NoError(t, lines.Err())
	return read
}
