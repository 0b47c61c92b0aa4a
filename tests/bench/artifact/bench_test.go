package artifact

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	product "github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/tests/bench/memory"
)

// BenchmarkArtifact compares hashing with sha256sum, and staging with a plain etcdutl restore, as the best of BENCH_SNAPSHOT_ROUNDS
// alternating rounds. BENCH_SNAPSHOT_MIB lists the sizes, and BENCH_SNAPSHOT_FREE the percentages of free pages.
// The goal is at most 1.25 times as long for hashing, and 1.3 times for staging.
func BenchmarkArtifact(b *testing.B) {
	sizes := os.Getenv("BENCH_SNAPSHOT_MIB")
	if sizes == "" {
		sizes = "1024,4096"
	}
	frees := os.Getenv("BENCH_SNAPSHOT_FREE")
	if frees == "" {
		frees = "0,30"
	}
	for size := range strings.SplitSeq(sizes, ",") {
		for free := range strings.SplitSeq(frees, ",") {
			b.Run(fmt.Sprintf("%sMiB/free%s%%", size, free), func(b *testing.B) {
				mib, err := strconv.ParseInt(size, 10, 64)
				require.NoError(b, err)
				percent, err := strconv.Atoi(free)
				require.NoError(b, err)
				measure(b, mib<<20, percent)
			})
		}
	}
}

// stage holds a step's best round. The CPU time, of this process and its children, is also meaningful on a busy machine.
type stage struct {
	best, cpu time.Duration
	kib       int64
}

// measure runs a stage and keeps the shortest times and the highest memory usage.
func (s *stage) measure(b *testing.B, run func() error) {
	b.Helper()
	debug.FreeOSMemory()
	stop := memory.Anonymous(os.Getpid())
	began := time.Now()
	used := cpuTime()
	err := run()
	took := time.Since(began)
	kib := stop()
	require.NoError(b, err)
	if used = cpuTime() - used; s.cpu == 0 || used < s.cpu {
		s.cpu = used
	}
	if s.best == 0 || took < s.best {
		s.best = took
	}
	s.kib = max(s.kib, kib)
}

func measure(b *testing.B, size int64, freePercent int) {
	ctx := b.Context()
	dir := b.TempDir()
	bin := toolsDir(b)
	path, err := makeSnapshot(ctx, bin, dir, func(db *bbolt.DB) error { return fill(db, size, freePercent) })
	require.NoError(b, err)
	var sum, hash, inspect, restore, prepare stage
	var sums product.Sums
	var facts database.Facts
	b.ResetTimer()
	for range rounds(b) {
		sum.measure(b, func() error { return exec.CommandContext(ctx, "sha256sum", path).Run() })
		hash.measure(b, func() (err error) { sums, err = product.HashFile(ctx, path); return err })
		inspect.measure(b, func() (err error) { facts, err = database.Inspect(ctx, path, database.Options{}); return err })
		restore.measure(b, func() error { return plainRestore(ctx, bin, dir, path) })
		prepare.measure(b, func() error { return stageSnapshot(ctx, bin, dir, product.File{Path: path, Sums: sums}, facts) })
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(sum.best.Seconds(), "sha256sum-s")
	b.ReportMetric(hash.best.Seconds(), "hash-s")
	b.ReportMetric(sum.best.Seconds()/hash.best.Seconds(), "hash-speed/sha256sum")
	b.ReportMetric(restore.best.Seconds(), "etcdutl-s")
	b.ReportMetric(prepare.best.Seconds(), "prepare-s")
	b.ReportMetric(prepare.best.Seconds()/restore.best.Seconds(), "prepare/etcdutl")
	b.ReportMetric(prepare.cpu.Seconds()/restore.cpu.Seconds(), "prepare/etcdutl-cpu")
	b.ReportMetric(sum.cpu.Seconds()/hash.cpu.Seconds(), "hash-speed/sha256sum-cpu")
	b.ReportMetric(inspect.best.Seconds(), "inspect-s")
	b.ReportMetric(inspect.cpu.Seconds(), "inspect-cpu-s")
	b.ReportMetric(float64(max(hash.kib, inspect.kib, prepare.kib))/1024, "anon-MiB")
	// Verifying a Backup takes both: the checksums during the download, and then a check of every page and entry.
	b.ReportMetric(sum.best.Seconds()/(hash.best+inspect.best).Seconds(), "verify-speed/sha256sum")
	b.ReportMetric(sum.cpu.Seconds()/(hash.cpu+inspect.cpu).Seconds(), "verify-speed/sha256sum-cpu")
	b.ReportMetric(float64(max(hash.kib, inspect.kib))/1024, "verify-anon-MiB")
}

func toolsDir(b *testing.B) string {
	bin, err := filepath.Abs(cmp.Or(os.Getenv("COZY_ETCD_BIN"), "../../../bin"))
	require.NoError(b, err)
	return bin
}

func rounds(b *testing.B) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv("BENCH_SNAPSHOT_ROUNDS"), "3"))
	require.NoError(b, err)
	return n
}

func plainRestore(ctx context.Context, bin, dir, path string) error {
	data := filepath.Join(dir, "plain")
	defer func() { _ = os.RemoveAll(data) }()
	return exec.CommandContext(ctx, filepath.Join(bin, "etcdutl-3.6.18"), "snapshot", "restore", path, "--data-dir", data).Run()
}

func stageSnapshot(ctx context.Context, bin, dir string, f product.File, facts database.Facts) error {
	folder, err := scratch.New(filepath.Join(dir, "scratch"), 0, 1)
	if err != nil {
		return err
	}
	w, err := folder.Open(ctx, 0)
	if err != nil {
		return err
	}
	defer func() { _ = w.Close() }()
	_, err = product.Prepare(ctx, f, facts, product.PrepareOptions{Workspace: w, Tools: product.Tools{Dir: bin}, Bump: 1_000_000})
	return err
}
