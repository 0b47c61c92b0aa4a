package keysync

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// BenchmarkLiveRestore times the steps of a restore of one control plane, in which every hundredth object differs. The
// recheck and the write are inside the outage.
func BenchmarkLiveRestore(b *testing.B) {
	const step = 100
	keys, err := strconv.Atoi(cmp.Or(os.Getenv("BENCH_KEYS"), "40000"))
	require.NoError(b, err)
	server := snapshots.Start(b, snapshots.V36, filepath.Join(b.TempDir(), "data"))
	space := dial(b, server)
	writeReports(b, space, "then", keys, 1)
	snapshot, err := keyspace.Open(b.Context(), snapshots.Of(b, server), keyspace.Options{Prefix: prefix})
	require.NoError(b, err)
	b.Cleanup(func() { _ = snapshot.Close() })

	for _, source := range []string{"view", "etcd"} {
		b.Run(source, func(b *testing.B) {
			runner := runnerFor(server, server.Address)
			if source == "etcd" {
				runner.DialWatch = nil
			}
			seconds := map[string]float64{}
			measure := func(name string, do func()) {
				began := time.Now()
				do()
				seconds[name] += time.Since(began).Seconds()
			}

			for b.Loop() {
				writeReports(b, space, "now", keys, step)
				r := newTestRestore(b, runner, snapshot, Request{Prefix: prefix})
				inspect := func() {
					_, err := r.connection.inspect(b.Context(), r.syncer)
					require.NoError(b, err)
				}
				measure("preview-s", func() {
					require.NoError(b, r.beginStep())
					inspect()
					_, err := r.syncer.Compare(b.Context())
					require.NoError(b, err)
				})
				measure("recheck-unchanged-s", inspect)
				writeReports(b, space, "later", 1, step)
				measure("recheck-s", inspect)
				measure("write-s", func() { require.EqualValues(b, keys/step, r.write()) })
				r.close()
			}
			for name, sum := range seconds {
				b.ReportMetric(sum/float64(b.N), name)
			}
		})
	}
}

// writeReports writes the custom objects whose numbers are multiples of step. Each has about 3,600 bytes.
func writeReports(b *testing.B, space etcd.KeySpace, state string, keys, step int) {
	b.Helper()
	results := strings.Repeat(`{"check":"no-privileged-containers","passed":true,"severity":"high"},`, 50)
	var writes []etcd.Write
	for i := 0; i < keys; i += step {
		key := fmt.Appendf(nil, "%sexample.com/reports/default/%07d", prefix, i)
		value := fmt.Appendf(nil, `{"apiVersion":"example.com/v1","kind":"Report","metadata":{"uid":"%d"},`+
			`"spec":{"state":%q,"results":[%s{}]}}`, i, state, results)
		writes = append(writes, etcd.Write{Key: key, Value: value})
		if len(writes) == etcd.MaxWrites || i+step >= keys {
			_, err := space.Write(b.Context(), writes)
			require.NoError(b, err)
			writes = nil
		}
	}
}
