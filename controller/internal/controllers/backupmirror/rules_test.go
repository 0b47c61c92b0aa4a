package backupmirror

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

var now = time.Date(2026, 11, 20, 3, 0, 0, 0, time.UTC)

func nameOf(lineage string, age time.Duration) mirror.Name {
	return mirror.Name{Namespace: "a", Application: "etcd", Lineage: lineage, Time: now.Add(-age), ID: "0123456789abcdef"}
}

func entry(lineage string, age time.Duration) mirror.Entry {
	return mirror.Entry{Name: nameOf(lineage, age), Complete: true, Written: now.Add(-age)}
}

func TestRefusal(t *testing.T) {
	today := []mirror.Entry{entry("l", time.Hour), entry("l", 2*time.Hour)}
	backdated := mirror.Entry{Name: nameOf("x", 400*day), Complete: true, Written: now}
	interrupted := mirror.Entry{Name: nameOf("l", 0), Written: now}
	for name, c := range map[string]struct {
		entries []mirror.Entry
		name    mirror.Name
		limit   int
		refusal string // empty if the copy is made
	}{
		"below the limit": {
			entries: today,
			name:    nameOf("l", 0),
			limit:   3,
		},
		"at the limit": {
			entries: today,
			name:    nameOf("l", 0),
			limit:   2,
			refusal: mirrorv1alpha1.StateLimited,
		},
		"yesterday's copies do not count": {
			entries: []mirror.Entry{entry("l", 25*time.Hour)},
			name:    nameOf("l", 0),
			limit:   1,
		},
		"a backdated copy counts": {
			entries: []mirror.Entry{backdated},
			name:    nameOf("l", 0),
			limit:   1,
			refusal: mirrorv1alpha1.StateLimited,
		},
		"its own interrupted attempt": {
			entries: []mirror.Entry{interrupted},
			name:    nameOf("l", 0),
			limit:   1,
		},
		"a backfill gets half of the limit": {
			entries: today,
			name:    nameOf("l", 2*day),
			limit:   4,
			refusal: mirrorv1alpha1.StateLimited,
		},
		"a backfill with a limit of one": {
			name:  nameOf("l", 2*day),
			limit: 1,
		},
		"the newest from before the retention": {
			entries: today,
			name:    nameOf("l", 31*day),
			limit:   100,
		},
		"older than the retention": {
			entries: []mirror.Entry{entry("l", 31*day)},
			name:    nameOf("l", 32*day),
			limit:   100,
			refusal: mirrorv1alpha1.StateExpired,
		},
		"old, but the newest of a lineage": {
			entries: today,
			name:    nameOf("earlier", 31*day),
			limit:   100,
		},
	} {
		s := mirroring.Settings{DailyLimit: c.limit, Retention: mirror.Retention{MaxAge: 30 * day}}
		require.Equal(t, c.refusal, refusal(c.entries, c.name, s, now), name)
	}
}

func TestADamagedCopyReplacesNoOther(t *testing.T) {
	entries := []mirror.Entry{entry("l", 40*day), entry("l", 41*day), entry("l", 42*day), entry("l", 43*day)}
	retention := mirror.Retention{MaxAge: 30 * day}
	require.Equal(t, []mirror.Entry{entries[3], entries[2], entries[1]}, expired(entries, nil, retention, now))
	require.Equal(t, []mirror.Entry{entries[3], entries[2]}, expired(entries, []string{entries[0].Name.String()}, retention, now))
	require.Empty(t, expired(entries[:1], []string{entries[0].Name.String()}, retention, now), "it may be all that is left")
}

func TestCheckContinuesAfterTheLastCopy(t *testing.T) {
	incomplete := entry("l", 0)
	other := entry("l", 3*day)
	incomplete.Complete = false
	other.Name.Namespace = "b"
	entries := []mirror.Entry{incomplete, entry("l", day), entry("l", 2*day), other}
	var got []string
	for _, target := range targetsAfter(entries, entries[2].Name.String()) {
		got = append(got, fmt.Sprint(target.Name.Namespace, " ", now.Sub(target.Name.Time), " ", target.newest))
	}
	require.Equal(t, []string{"a 24h0m0s true", "a 0s false", "b 72h0m0s true"}, got)
}

func recorded(namespace, name string, age time.Duration, state string) metav1.PartialObjectMetadata {
	b := builder.Backup(namespace, name).WithLabel(backupsv1alpha1.LabelApplication, "etcd").Build()
	b.CreationTimestamp = metav1.NewTime(now.Add(-age))
	record := mirroring.Record{Mirror: "m", State: state, Since: now.Add(-age), Stored: mirror.Stored{Name: nameOf("l", age)}}
	record.Stored.Name.Namespace = namespace
	mirroring.SetRecords(b, []mirroring.Record{record}, func(string) bool { return true })
	return metav1.PartialObjectMetadata{ObjectMeta: b.ObjectMeta}
}

func TestQueue(t *testing.T) {
	const pending, copied = mirrorv1alpha1.StatePending, mirrorv1alpha1.StateCopied
	backups := []metav1.PartialObjectMetadata{
		recorded("flood", "3", 3*time.Minute, pending), recorded("flood", "1", time.Minute, copied),
		recorded("flood", "2", 2*time.Minute, pending),
		recorded("quiet", "copied", 9*time.Hour, copied), recorded("quiet", "old", 7*time.Hour, mirrorv1alpha1.StateLimited),
		recorded("quiet", "new", time.Hour, pending), recorded("done", "1", time.Hour, copied),
	}
	q := queueOf(backups, "m")
	var order []string
	for _, w := range q.waiting {
		order = append(order, w.key.String())
	}
	require.Equal(t, []string{"quiet/new", "flood/2", "flood/3", "quiet/old"}, order)
	require.Equal(t, now.Add(-7*time.Hour), q.laggingSince())
	require.Len(t, q.applications, 3)
	require.Zero(t, q.applications[client.ObjectKey{Namespace: "flood", Name: "etcd"}].LaggingSince(), "its newest Backup is copied")
	require.Empty(t, queueOf(backups, "another").waiting)
	require.Empty(t, queueOf(backups, "another").applications)
}

func TestACopyWaitsForAnyRequestedVerification(t *testing.T) {
	waits := map[string]bool{"now": true, "Now": true, "true": true, "": false, "2026-11-21T03:00:00Z": false}
	for next, want := range waits {
		backup := &metav1.ObjectMeta{
			Labels:      map[string]string{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationVerified},
			Annotations: map[string]string{backupsv1alpha1.AnnotationNextVerification: next},
		}
		require.Equal(t, want, backupsv1alpha1.VerificationOf(backup).Awaited(), next)
	}
}
