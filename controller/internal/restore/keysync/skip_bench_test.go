package keysync

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// BenchmarkSkipping times the write with a skip list and without one, in turns. Every hundredth key of 1 GiB differs.
// The goal is at most 0.2 times as long with the list.
func BenchmarkSkipping(b *testing.B) {
	const step = 100
	keys, err := strconv.Atoi(cmp.Or(os.Getenv("BENCH_KEYS"), "100000"))
	require.NoError(b, err)
	ctx := b.Context()
	server := snapshots.Start(b, snapshots.V36, filepath.Join(b.TempDir(), "data"))
	space := dial(b, server)
	noise := rand.NewChaCha8([32]byte{})
	overwrite(b, space, noise, keys, 1)
	snapshot, err := keyspace.Open(ctx, snapshots.Of(b, server), keyspace.Options{Prefix: prefix})
	require.NoError(b, err)
	b.Cleanup(func() { _ = snapshot.Close() })

	c := (&Runner{}).newConnection(Request{Prefix: prefix, ScaledDown: []string{prefix}})
	c.space = space
	s := New(space, snapshot, prefix)
	s.findControlPlanes([]string{"a"})
	_, err = s.Compare(ctx)
	require.NoError(b, err)

	recheck := func() {
		_, err := c.recheck(ctx, c.runner.addTask("job", func() {}), s)
		require.NoError(b, err)
	}
	write := func() {
		counts, err := s.Write(ctx, c.request.KeepRunning)
		require.NoError(b, err)
		require.EqualValues(b, keys/step, counts.Sum())
	}
	var rechecks, skipping, full []float64
	for range 3 {
		overwrite(b, space, noise, keys, step)
		rechecks = append(rechecks, seconds(recheck))
		skipping = append(skipping, seconds(write))
		// That write has discarded the list.
		overwrite(b, space, noise, keys, step)
		full = append(full, seconds(write))
	}
	b.Logf("rechecks %.2f, writes %.2f, full passes %.2f", rechecks, skipping, full)
	b.ReportMetric(median(rechecks), "recheck-s")
	b.ReportMetric(median(skipping), "write-s")
	b.ReportMetric(median(full), "full-pass-s")
	b.ReportMetric(100*median(skipping)/median(full), "%-of-full-pass")
}

// overwrite gives new random values to the keys whose numbers are multiples of step.
func overwrite(b *testing.B, space etcd.KeySpace, noise *rand.ChaCha8, keys, step int) {
	b.Helper()
	var writes []etcd.Write
	for i := 0; i < keys; i += step {
		value := make([]byte, 10_800)
		_, _ = noise.Read(value)
		writes = append(writes, etcd.Write{Key: fmt.Appendf(nil, "%sconfigmaps/default/%07d", prefix, i), Value: value})
		if len(writes) == etcd.MaxWrites || i+step >= keys {
			_, err := space.Write(b.Context(), writes)
			require.NoError(b, err)
			writes = nil
		}
	}
}

func seconds(do func()) float64 {
	began := time.Now()
	do()
	return time.Since(began).Seconds()
}

func median(figures []float64) float64 {
	return slices.Sorted(slices.Values(figures))[len(figures)/2]
}
