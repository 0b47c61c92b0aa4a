package artifact

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// The sizes are those of a restore that was reported to Gardener.
const (
	applyBaseBytes = 350_000_000
	applyRevisions = 130_000
	applyValueSize = 1770
	longLogFactor  = 10
)

// BenchmarkApply compares applying a change log with replaying it into a real etcd without fsync, one transaction per revision. It then
// applies a log of ten times the length. Both read and verify the same segments from local files. The replay runs once, and its time
// excludes restoring the base and starting etcd. BENCH_APPLY_PERCENT scales base and log.
// The goal is at most 0.1 times as long as the replay.
func BenchmarkApply(b *testing.B) {
	percent, err := strconv.ParseInt(cmp.Or(os.Getenv("BENCH_APPLY_PERCENT"), "100"), 10, 64)
	require.NoError(b, err)
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	path, err := makeSnapshot(b.Context(), toolsDir(b), b.TempDir(), func(db *bbolt.DB) error {
		return fill(db, applyBaseBytes*percent/100, 0)
	})
	require.NoError(b, err)
	facts, err := database.Inspect(b.Context(), path, database.Options{})
	require.NoError(b, err)
	for _, shape := range []string{"updates", "new-keys"} {
		b.Run(shape, func(b *testing.B) {
			revisions := applyRevisions * percent / 100
			logTo := writeLog(b, facts.Revision, revisions*longLogFactor, shape == "new-keys")
			measureApply(b, path, logTo(revisions), logTo(revisions*longLogFactor))
		})
	}
}

func measureApply(b *testing.B, base string, log, longLog overlay.Log) {
	var short, long stage
	result := filepath.Join(b.TempDir(), "result.db")
	long.measure(b, func() error { return apply(b.Context(), result, base, longLog) })
	for range rounds(b) {
		require.NoError(b, os.Remove(result))
		short.measure(b, func() error { return apply(b.Context(), result, base, log) })
	}
	replayed, replayCPU := replay(b, base, log, result)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(replayed.Seconds(), "replay-s")
	b.ReportMetric(short.best.Seconds(), "apply-s")
	b.ReportMetric(short.cpu.Seconds(), "apply-cpu-s")
	b.ReportMetric(replayed.Seconds()/short.best.Seconds(), "apply-speed/replay")
	b.ReportMetric(replayCPU.Seconds()/short.cpu.Seconds(), "apply-speed/replay-cpu")
	b.ReportMetric(float64(short.kib)/1024, "anon-MiB")
	b.ReportMetric(long.best.Seconds(), "tenfold-s")
	b.ReportMetric(long.best.Seconds()/short.best.Seconds(), "tenfold/apply")
	b.ReportMetric(long.cpu.Seconds()/short.cpu.Seconds(), "tenfold/apply-cpu")
	b.ReportMetric(float64(long.kib)/1024, "tenfold-anon-MiB")
}

func apply(ctx context.Context, result, base string, log overlay.Log) error {
	in, err := os.Open(base)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := os.Create(result)
	if err != nil {
		return err
	}
	defer func() { _ = out.Close() }()
	_, err = overlay.Write(ctx, out, in, log, overlay.Options{SpillDir: filepath.Dir(result)})
	return err
}

// replay is the baseline. It must arrive at the revision and the number of keys of the applied result.
func replay(b *testing.B, base string, log overlay.Log, result string) (took, cpu time.Duration) {
	ctx := b.Context()
	data := filepath.Join(b.TempDir(), "data")
	etcdutl := snapshots.Tool(b, "etcdutl-"+snapshots.V36)
	out, err := exec.CommandContext(ctx, etcdutl, "snapshot", "restore", base, "--data-dir", data).CombinedOutput()
	require.NoError(b, err, "%s", out)
	etcd := snapshots.Start(b, snapshots.V36, data)
	began := time.Now()
	before := cpuTime() + serverCPU(b, etcd.Address)
	_, err = log(func(r changelog.Revision) error {
		ops := make([]clientv3.Op, len(r.Events))
		for i, e := range r.Events {
			if ops[i] = clientv3.OpDelete(string(e.Key)); !e.Deleted {
				ops[i] = clientv3.OpPut(string(e.Key), string(e.Value))
			}
		}
		_, err := etcd.Txn(ctx).Then(ops...).Commit()
		return err
	})
	took = time.Since(began)
	cpu = cpuTime() + serverCPU(b, etcd.Address) - before
	require.NoError(b, err)
	all, err := etcd.Get(ctx, "", clientv3.WithFromKey(), clientv3.WithCountOnly())
	require.NoError(b, err)
	facts, err := database.Inspect(ctx, result, database.Options{})
	require.NoError(b, err)
	require.Equal(b, []int64{all.Header.Revision, all.Count}, []int64{facts.Revision, facts.Keys.Keys})
	return took, cpu
}

// serverCPU returns the CPU time of a running etcd.
func serverCPU(b *testing.B, address string) time.Duration {
	response, err := http.Get("http://" + address + "/metrics")
	require.NoError(b, err)
	defer func() { _ = response.Body.Close() }()
	metrics, err := io.ReadAll(response.Body)
	require.NoError(b, err)
	_, value, _ := bytes.Cut(metrics, []byte("\nprocess_cpu_seconds_total "))
	var seconds float64
	_, err = fmt.Sscan(string(value), &seconds)
	require.NoError(b, err)
	return time.Duration(seconds * float64(time.Second))
}

// writeLog stores a log after a base of fill, and returns a function that reads its first revisions. Every twentieth revision deletes a
// key of the base. The others create keys, or else update a sixteenth of the base's. An eighth of each value is random.
func writeLog(b *testing.B, start, revisions int64, newKeys bool) func(revisions int64) overlay.Log {
	now := time.Now()
	dir := directory(b.TempDir())
	noise := rand.NewChaCha8([32]byte{2})
	id := changelog.Identity{Namespace: "bench", Application: "etcd", Lineage: "bench", ClusterID: "1", LogID: changelog.NewLogID()}
	l := changelogtest.New(b, dir, id, start, now)
	base := l.Base("snapshot.db", "sha256:"+string(bytes.Repeat([]byte("0"), 64)), start, now)
	value := bytes.Repeat([]byte(`"f:metadata":{}`), applyValueSize/15)
	for i := int64(1); i <= revisions; i++ {
		for at := 0; at+16 <= len(value); at += 128 {
			_, _ = noise.Read(value[at : at+16])
		}
		number := 2 + noise.Uint64()%uint64(start/16)
		if newKeys {
			number = uint64(start + i)
		}
		e := changelog.Event{Key: []byte(filledKey(number)), Value: value, CreateRevision: int64(number), Version: 1}
		if i%20 == 0 {
			e = changelogtest.Delete(filledKey(uint64(start - i/20)))
		}
		l.Add(changelog.Revision{Number: start + i, Received: now, Events: []changelog.Event{e}})
		if i%2000 == 0 || i == revisions {
			l.Flush(start+i, now)
		}
	}
	return func(revisions int64) overlay.Log {
		return func(each func(changelog.Revision) error) (changelog.Point, error) {
			return changelog.Read(b.Context(), dir, l.Keys, id.Namespace, base, &l.Head, changelog.Target{Revision: start + revisions}, each)
		}
	}
}

// directory is a fake changelog.Directory on disk, so that the segments do not count as memory.
type directory string

func (d directory) path(name string) string { return filepath.Join(string(d), name) }

func (d directory) List(_ context.Context, prefix string) iter.Seq2[changelog.Entry, error] {
	return func(yield func(changelog.Entry, error) bool) {
		folder, _ := filepath.Split(prefix)
		paths, _ := filepath.Glob(fmt.Sprintf("%s/%s*", d, prefix))
		for _, path := range paths {
			info, err := os.Stat(path)
			if err != nil {
				yield(changelog.Entry{}, err)
				return
			}
			if !yield(changelog.Entry{Name: folder + info.Name(), Size: info.Size()}, nil) {
				return
			}
		}
	}
}

func (d directory) Open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(d.path(name))
}

func (d directory) Delete(_ context.Context, name string) error { return os.Remove(d.path(name)) }

func (d directory) Put(_ context.Context, name string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(d.path(name)), 0o700); err != nil {
		return err
	}
	return os.WriteFile(d.path(name), content, 0o600)
}
