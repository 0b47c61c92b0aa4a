package mirror_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

const day = 24 * time.Hour

// entry returns a complete copy that was taken and written some days before the time created.
func entry(id string, days int, changes ...func(*mirror.Entry)) mirror.Entry {
	at := created.Add(-time.Duration(days) * day)
	e := mirror.Entry{
		Name: mirror.Name{Namespace: "tenant-a", Application: "etcd", Lineage: "first", Time: at, ID: id}, Complete: true, Written: at,
	}
	for _, change := range changes {
		change(&e)
	}
	return e
}

func writtenAgo(d time.Duration) func(*mirror.Entry) {
	return func(e *mirror.Entry) { e.Written = created.Add(-d) }
}

func incomplete(e *mirror.Entry) { e.Complete = false }

func ofTenantB(e *mirror.Entry) { e.Name.Namespace = "tenant-b" }

func TestExpired(t *testing.T) {
	week := mirror.Retention{MaxAge: 7 * day}
	for _, c := range []struct {
		name      string
		retention mirror.Retention
		entries   []mirror.Entry
		want      []string
	}{
		{"by age", week, []mirror.Entry{entry("a", 9), entry("b", 8), entry("c", 7), entry("d", 1)}, []string{"a"}},
		{"the last copy before an outage stays", week, []mirror.Entry{entry("a", 15), entry("b", 0)}, nil},
		{"no retention", mirror.Retention{}, []mirror.Entry{entry("a", 800), entry("b", 1)}, nil},
		{"a flood expires nothing", week, append(slices.Repeat([]mirror.Entry{entry("flood", 0)}, 1000), entry("a", 6)), nil},
		{"the newest stays", week, []mirror.Entry{entry("a", 30), entry("b", 20), entry("c", 40)}, []string{"a", "c"}},
		{"of each lineage", week, []mirror.Entry{
			entry("a", 1), entry("b", 20, func(e *mirror.Entry) { e.Name.Lineage = "second" }), entry("c", 20, ofTenantB),
			entry("d", 20, func(e *mirror.Entry) { e.Name.Application = "other" }),
		}, nil},
		{"an incomplete copy replaces none", week, []mirror.Entry{entry("a", 30), entry("b", 20, incomplete)}, []string{"b"}},
		{"a backdated copy stays for a day", week, []mirror.Entry{
			entry("a", 8), entry("b", 30, writtenAgo(time.Hour)), entry("c", 30, writtenAgo(2*day)),
		}, []string{"c"}},
		{"the lock counts from the write", mirror.Retention{MaxAge: 7 * day, Lock: 5 * day}, []mirror.Entry{
			entry("a", 8), entry("b", 30, writtenAgo(4*day)), entry("c", 30, writtenAgo(6*day)),
		}, []string{"c"}},
	} {
		var got []string
		for _, e := range mirror.Expired(c.entries, c.retention, created) {
			got = append(got, e.Name.ID)
		}
		require.Equal(t, c.want, got, c.name)
	}
}

func TestWrittenSince(t *testing.T) {
	entries := []mirror.Entry{
		entry("a", 0), entry("b", 0, incomplete), entry("backdated", 30, writtenAgo(time.Hour)), entry("old", 2), entry("c", 0, ofTenantB),
	}
	require.Equal(t, 3, mirror.WrittenSince(entries, "tenant-a", created.Add(-day)))
}

func TestRetentionKeepsTheCopyThatARecoveryNeeds(t *testing.T) {
	identity, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	with := func(p ...backupstrategy.ManifestControlPlane) backupstrategy.Manifest {
		return backupstrategy.Manifest{ControlPlanes: append(backupstrategy.ControlPlanes{}, p...)}
	}
	kube := backupstrategy.ManifestControlPlane{Name: "kube"}
	other := backupstrategy.ManifestControlPlane{Name: "other"}
	for name, newest := range map[string]backupstrategy.Manifest{
		"a safety snapshot":         {SafetyFor: "job", ControlPlanes: with(kube).ControlPlanes},
		"half restored":             with(backupstrategy.ManifestControlPlane{Name: "kube", HalfRestored: true}),
		"taken during the deletion": with(backupstrategy.ManifestControlPlane{Name: "kube", Deleting: true}),
		"emptied":                   with(),
		"only a neighbour is left":  with(other),
	} {
		bucket := mirror.Bucket{Store: storetest.NewMemory()}
		retention := mirror.Retention{MaxAge: 7 * day}
		for i, m := range []backupstrategy.Manifest{with(kube), with(kube), newest} {
			_, err := bucket.Write(t.Context(), mirror.Request{
				Name: entry(fmt.Sprintf("%016d", i), 30-i).Name, Snapshot: strings.NewReader("x"), SizeBytes: 1,
				Checksum: "sha256:" + strings.Repeat("0", 64), Backup: m, Recipients: []age.Recipient{identity.Recipient()},
			})
			require.NoError(t, err)
		}
		entries, err := bucket.List(t.Context(), "")
		require.NoError(t, err)
		for i := range entries {
			entries[i].Written = entries[i].Name.Time
		}
		require.NoError(t, bucket.Summarize(t.Context(), entries, nil, retention, created))
		require.Equal(t, entries[2:], mirror.Expired(entries, retention, created), name)

		earlier := slices.Clone(entries)
		entries[0].Summary = ""
		require.NoError(t, mirror.Bucket{}.Summarize(t.Context(), entries, earlier, retention, created), "nothing is read twice")
		require.Equal(t, earlier, entries)
	}
}

func TestRetentionKeepsOnlyTheLastCompleteCopyOfAnIncompleteControlPlane(t *testing.T) {
	t.Run("half restored", func(t *testing.T) {
		testLastCompleteCopy(t, func(p *backupstrategy.ManifestControlPlane) { p.HalfRestored = true })
	})
	t.Run("not whole", func(t *testing.T) {
		testLastCompleteCopy(t, func(p *backupstrategy.ManifestControlPlane) { p.NotWhole = true })
	})
}

func testLastCompleteCopy(t *testing.T, damage func(*backupstrategy.ManifestControlPlane)) {
	identity, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	bucket := mirror.Bucket{Store: storetest.NewMemory()}
	retention := mirror.Retention{MaxAge: 7 * day}
	// Each entry has the control planes that are incomplete in one copy, oldest first. The copies are ten days apart.
	for i, incomplete := range []string{"", "", "a", "a", "ab", "ab", "ab"} {
		var manifest backupstrategy.Manifest
		for _, name := range []string{"a", "b", "c"} {
			listed := backupstrategy.ManifestControlPlane{Name: name}
			if strings.Contains(incomplete, name) {
				damage(&listed)
			}
			manifest.ControlPlanes = append(manifest.ControlPlanes, listed)
		}
		_, err := bucket.Write(t.Context(), mirror.Request{
			Name: entry(fmt.Sprintf("%016d", i), 100-10*i).Name, Snapshot: strings.NewReader("x"), SizeBytes: 1,
			Checksum: "sha256:" + strings.Repeat("0", 64), Backup: manifest, Recipients: []age.Recipient{identity.Recipient()},
		})
		require.NoError(t, err)
	}
	entries, err := bucket.List(t.Context(), "")
	require.NoError(t, err)
	for i := range entries {
		entries[i].Written = entries[i].Name.Time
	}
	require.NoError(t, bucket.Summarize(t.Context(), entries, nil, retention, created))

	// The list starts with the newest copy. The last complete copies of b and a are at 3 and 5.
	want := []mirror.Entry{entries[1], entries[2], entries[4], entries[6]}
	require.Equal(t, want, mirror.Expired(entries, retention, created))
}

func TestTheLastCompleteCopyOutlastsTheDeletionOfAHalfRestoredControlPlane(t *testing.T) {
	summarized := func(id string, days int, summary string) mirror.Entry {
		e := entry(id, days)
		e.Summary = summary
		return e
	}
	retention := mirror.Retention{MaxAge: 7 * day}
	for _, halfRestored := range []string{"before+hash", "half-restored"} {
		complete := summarized("complete", 40, "before")
		entries := []mirror.Entry{
			summarized("second", 18, "after"),
			summarized("first", 19, "after"),
			summarized("last-half", 20, halfRestored),
			summarized("first-half", 39, halfRestored),
			complete,
		}
		require.NotContains(t, mirror.Expired(entries, retention, created), complete, halfRestored)

		entries = append(entries, summarized("a-week-later", 12, "after"))
		require.Contains(t, mirror.Expired(entries, retention, created), complete, halfRestored)
	}
}
