package artifact

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// shape describes the entries of a snapshot. Every hundredth is a deletion.
type shape struct {
	name       string
	valueBytes int
	key        func(rev uint64) string
}

var shapes = []shape{
	{"objects", 1000, distinctKey},
	{"small-keys", 40, distinctKey},
	// Every entry is a revision of the wanted object or of a namesake in another namespace.
	{"revisions", 200, func(rev uint64) string { return fmt.Sprintf("/registry/configmaps/ns-%d/wanted", rev%7) }},
}

func distinctKey(rev uint64) string {
	return fmt.Sprintf("/registry/configmaps/ns-%d/object-%d", rev%namespaces, rev)
}

// BenchmarkGet compares the plugin's get of one object from a local file with sha256sum of that file, as the best of
// BENCH_SNAPSHOT_ROUNDS alternating rounds. BENCH_GET_MIB is the size of the file.
// The goal is to take no longer than sha256sum.
func BenchmarkGet(b *testing.B) {
	mib, err := strconv.ParseInt(cmp.Or(os.Getenv("BENCH_GET_MIB"), "1024"), 10, 64)
	require.NoError(b, err)
	plugin := filepath.Join(b.TempDir(), "kubectl-cozy_etcd")
	out, err := exec.CommandContext(b.Context(), "go", "build", "-o", plugin, "../../../controller/cmd/kubectl-cozy_etcd").CombinedOutput()
	require.NoError(b, err, "%s", out)
	for _, s := range shapes {
		b.Run(fmt.Sprintf("%dMiB/%s", mib, s.name), func(b *testing.B) { measureGet(b, plugin, s, mib<<20) })
	}
}

func measureGet(b *testing.B, plugin string, s shape, size int64) {
	ctx := b.Context()
	dir := b.TempDir()
	var entries uint64
	path, err := makeSnapshot(ctx, toolsDir(b), dir, func(db *bbolt.DB) (err error) { entries, err = s.fill(db, size); return err })
	require.NoError(b, err)
	var sum, get stage
	var peakKiB int64
	for range rounds(b) {
		sum.measure(b, func() error { return exec.CommandContext(ctx, "sha256sum", path).Run() })
		var stdout, stderr bytes.Buffer
		cmd := exec.CommandContext(ctx, plugin, "get", path, "configmap/wanted", "-N", "ns-1")
		cmd.Env = []string{"HOME=" + dir, "TMPDIR=" + dir}
		cmd.Stdout = &stdout
		cmd.Stderr = &stderr
		get.measure(b, func() error {
			// Linux starts a child's peak at that of its parent, which has just mapped the whole database.
			if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
				return err
			}
			if err := cmd.Run(); err != nil {
				return fmt.Errorf("%w: %s", err, &stderr)
			}
			return nil
		})
		require.Contains(b, stdout.String(), "state: newest")
		peakKiB = max(peakKiB, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(entries), "entries")
	b.ReportMetric(sum.best.Seconds(), "sha256sum-s")
	b.ReportMetric(get.best.Seconds(), "get-s")
	b.ReportMetric(get.best.Seconds()/sum.best.Seconds(), "get/sha256sum")
	b.ReportMetric(get.cpu.Seconds()/sum.cpu.Seconds(), "get/sha256sum-cpu")
	b.ReportMetric(float64(peakKiB)/1024, "peak-RSS-MiB")
}

// fill writes entries until the database has the given size, and then the wanted object.
func (s shape) fill(db *bbolt.DB, size int64) (entries uint64, err error) {
	value := make([]byte, s.valueBytes)
	noise := rand.NewChaCha8([32]byte{1})
	next := uint64(2)
	for full := false; !full && err == nil; {
		err = db.Update(func(tx *bbolt.Tx) error {
			keys := tx.Bucket([]byte("key"))
			keys.FillPercent = 0.9
			if full = tx.Size() >= size; full {
				return putWanted(keys, next)
			}
			for range batch {
				_, _ = noise.Read(value)
				at := revision(next)
				content := value
				if next%100 == 0 {
					at = append(at, 't')
					content = nil
				}
				if err := keys.Put(at, keyValue(s.key(next), next, content)); err != nil {
					return err
				}
				next++
			}
			return nil
		})
	}
	return next - 1, err
}

func putWanted(keys *bbolt.Bucket, rev uint64) error {
	object := corev1.ConfigMap{Namespace: "ns-1", Name: "wanted", Data: map[string]string{"state": "newest"}}
	raw, err := object.Marshal()
	if err != nil {
		return err
	}
	envelope, err := (&runtime.Unknown{APIVersion: "v1", Kind: "ConfigMap", Raw: raw}).Marshal()
	if err != nil {
		return err
	}
	return keys.Put(revision(rev), keyValue("/registry/configmaps/ns-1/wanted", rev, append([]byte("k8s\x00"), envelope...)))
}
