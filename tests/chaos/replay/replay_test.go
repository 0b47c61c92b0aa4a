package replay

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

var (
	platform *harness.Platform
	journal  = &crash.Journal{}
)

func TestMain(m *testing.M) {
	var store *crash.Store
	code := stage.Main(m, "crash", func(ctx context.Context, p *harness.Platform) (err error) {
		platform = p
		if store, err = crash.NewStore(p.S3.Endpoint, journal); err != nil {
			return err
		}
		return p.InstallBackupClassAt(ctx, store.URL)
	})
	if store != nil {
		store.Close()
	}
	os.Exit(code)
}

// A backup leaves exactly one EtcdSnapshot, one Backup and one object.
func TestBackupDisturbedAtEachWrite(t *testing.T) { replay(t, backup, 2) }

// The backup has to repair the server certificate first.
func TestCertificateRepairDisturbedAtEachWrite(t *testing.T) { replay(t, certificateRepair, 1) }

func TestRestoreDisturbedAtEachWrite(t *testing.T) { replay(t, restore, 4) }

// The RestoreJob is deleted before the cluster is.
func TestAbortDisturbedAtEachWrite(t *testing.T) { replay(t, abort, 1) }

// The RestoreJob is deleted after the cluster is.
func TestDeletedRestoreDisturbedAtEachWrite(t *testing.T) { replay(t, deleted, 1) }

// A failed restore still rolls back to the previous state.
func TestRollbackDisturbedAtEachWrite(t *testing.T) { replay(t, rollback, 1) }

// Cozystack's built-in driver runs throughout and must not touch the job.
func TestTakeoverDisturbedAtEachWrite(t *testing.T) {
	rival, err := platform.StartRival(t.Context())
	require.NoError(t, err)
	defer rival.Stop()
	for _, d := range []scenario{backup, restore} {
		d.builtinDriver = rival
		replay(t, d, 1)
	}
}

// Neither stale caches nor conflicts at every other status write change the result. CRASH_REPLAY adds the other restore scenarios.
func TestRestoreWithStaleCachesAndConflicts(t *testing.T) {
	scenarios := []scenario{restore}
	if everyWrite() {
		scenarios = append(scenarios, abort, deleted, rollback)
	}
	for _, d := range scenarios {
		want := undisturbed(t, d)
		for _, how := range []disturbance{{lag: 1500 * time.Millisecond}, {conflicts: true}} {
			t.Run(d.name+" "+how.name(), func(t *testing.T) { requireEqual(t, want, runScenario(t, platform, d, how)) })
		}
	}
}

func everyWrite() bool { return os.Getenv("CRASH_REPLAY") != "" }

var outcomes = map[string]outcome{}

// undisturbed returns the outcome that all disturbed runs must have. It runs each scenario only once.
func undisturbed(t *testing.T, d scenario) outcome {
	t.Helper()
	if _, ok := outcomes[d.key()]; !ok {
		outcomes[d.key()] = runScenario(t, platform, d, disturbance{})
		require.NotEmpty(t, outcomes[d.key()].writes)
	}
	return outcomes[d.key()]
}

// replay compares disturbed runs with an undisturbed one. CRASH_REPLAY=all disturbs every write in every mode, and CRASH_REPLAY=kill only
// kills after every write. Otherwise a sample is drawn with CRASH_SEED (default 1).
func replay(t *testing.T, d scenario, sample int) {
	want := undisturbed(t, d)
	gone, kills, runs := whileDeleted(want.writes), 0, 0
	all, last := disturbances(t, want.writes, sample), beforeCreations(want.writes)
	plain := d.name == restore.name && d.builtinDriver == nil
	if plain || everyWrite() {
		all = append(all, last...)
	}
	for _, how := range all {
		t.Run(fmt.Sprintf("%s %02d %s", how.mode, how.n, how.at.Write), func(t *testing.T) {
			runs++
			for attempt := range 3 {
				got := runScenario(t, platform, d, how)
				requireEqual(t, want, got)
				if journal.Disturbed() {
					if how.mode == crash.KillBefore || how.mode == crash.Kill && gone[how.n] {
						kills++
					}
					return
				}
				t.Logf("attempt %d had no such write: %v", attempt+1, got.writes)
			}
			// Status changes in quick succession are merged, so a run may have fewer status writes. Every other write must occur.
			if strings.HasSuffix(how.at.Write, "/status") {
				t.Log("only the undisturbed run wrote this status that often")
				return
			}
			t.Fatal("the write to disturb did not occur")
		})
	}
	t.Log("\n" + table(d.name, want.writes))
	if !plain {
		return
	}
	require.GreaterOrEqual(t, len(gone)+len(last), 3,
		"kill points from the cluster's deletion to its creation, the deletion itself included")
	if everyWrite() && runs == len(all) { // -run may select a subset
		require.GreaterOrEqual(t, kills, 3, "kills between deletion and creation")
	}
}

func requireEqual(t *testing.T, want, got outcome) {
	t.Helper()
	require.Empty(t, want.keys.Diff(got.keys), "keys")
	require.Equal(t, want.stored, got.stored, "objects in S3")
	require.Empty(t, crash.Difference(want.objects, got.objects), "objects in the API")
}

func disturbances(t *testing.T, writes []string, sample int) []disturbance {
	t.Helper()
	modes := []crash.Mode{crash.Kill, crash.Lose, crash.Refuse}
	if os.Getenv("CRASH_REPLAY") == "kill" {
		modes = modes[:1]
	}
	var all []disturbance
	for _, mode := range modes {
		seen := map[string]int{}
		for i, write := range writes {
			seen[write]++
			all = append(all, disturbance{mode: mode, at: crash.Point{Write: write, Nth: seen[write]}, n: i + 1})
		}
	}
	if everyWrite() {
		return all
	}
	seed := uint64(1)
	if s := os.Getenv("CRASH_SEED"); s != "" {
		var err error
		seed, err = strconv.ParseUint(s, 10, 64)
		require.NoError(t, err)
	}
	rand.New(rand.NewPCG(seed, seed)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	chosen := all[:min(sample, len(all))]
	slices.SortFunc(chosen, func(a, b disturbance) int { return a.n - b.n })
	return chosen
}

// whileDeleted returns the numbers of the writes from the cluster's deletion (inclusive) to its creation. A kill after one of these leaves
// the tenant without etcd.
func whileDeleted(writes []string) map[int]bool {
	gone, between := map[int]bool{}, false
	for i, w := range writes {
		switch {
		case strings.HasPrefix(w, "DELETE etcdclusters"):
			between = true
		case strings.HasPrefix(w, "POST etcdclusters"):
			between = false
		}
		if between {
			gone[i+1] = true
		}
	}
	return gone
}

// beforeCreations returns kills just before the cluster is recreated. By then the previous one is gone, and no write has recorded that.
func beforeCreations(writes []string) (kills []disturbance) {
	for i, w := range writes {
		if w == "POST etcdclusters" {
			kills = append(kills, disturbance{mode: crash.KillBefore, at: crash.Point{Write: w, Nth: len(kills) + 1}, n: i + 1})
		}
	}
	return kills
}

// table lists the writes and marks those after which the cluster is deleted and not yet created again.
func table(job string, writes []string) string {
	var b strings.Builder
	gone := whileDeleted(writes)
	for i, w := range writes {
		mark := ""
		if gone[i+1] {
			mark = "  between delete and create"
		}
		fmt.Fprintf(&b, "%s %2d  %s%s\n", job, i+1, w, mark)
	}
	if job != backup.name {
		fmt.Fprintf(&b, "kill points between delete and create, the deletion included: %d\n", len(gone)+len(beforeCreations(writes)))
	}
	return b.String()
}
