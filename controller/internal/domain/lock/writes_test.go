package lock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// storedWrites is the annotation as the first release with change logs wrote it.
const storedWrites = `[{"controlPlane":"t/a","from":"2026-12-24T10:00:00Z","until":"2026-12-24T10:01:00Z"},` +
	`{"controlPlane":"t/a","from":"2026-12-24T11:00:00Z"},` +
	`{"controlPlane":"t/a","from":"2026-12-24T12:00:00Z","until":"2026-12-24T12:01:00Z","part":"1f"},` +
	`{"from":"2026-12-24T13:00:00Z","until":"2026-12-24T13:01:00Z"},` +
	`{"controlPlane":"t/a","from":"2026-12-24T15:00:00Z","part":"1f"},` +
	`{"controlPlane":"t/a","from":"2026-12-24T16:00:00Z","until":"2026-12-24T16:01:00Z","part":"2e"},` +
	`{"controlPlane":"t/a","from":"2026-12-24T17:00:00Z","until":"2026-12-24T17:01:00Z","part":"1f"},` +
	`{"controlPlane":"t/a","from":"2026-12-24T18:00:00Z"},{"controlPlane":"t/a","from":"2026-12-24T19:00:00Z","part":"1f"},` +
	`{"controlPlane":"t/a","from":"2026-12-24T20:00:00Z","until":"2026-12-24T20:01:00Z","part":"1f"}]`

func TestWhenAControlPlaneWasHalfWritten(t *testing.T) {
	lease := &coordinationv1.Lease{Annotations: map[string]string{AnnotationLiveWrites: storedWrites}}
	l := decode("t", "etcd", lease)
	require.JSONEq(t, storedWrites, l.encode(time.Now()).Annotations[AnnotationLiveWrites])
	clock := func(s string) time.Time {
		at, err := time.Parse(time.RFC3339, "2026-12-24T"+s+"Z")
		require.NoError(t, err)
		return at
	}
	for _, c := range []struct {
		name, controlPlane, since, at string
		half                          bool
	}{
		{"before the first write", "t/a", "00:00:00", "09:59:59", false},
		{"during a write", "t/a", "00:00:00", "10:00:30", true},
		{"within the second of the last write", "t/a", "00:00:00", "10:01:00.9", true},
		{"after a write", "t/a", "00:00:00", "10:01:05", false},
		{"another control plane", "t/b", "00:00:00", "10:00:30", false},
		{"after an unfinished write", "t/a", "00:00:00", "11:59:00", true},
		{"a later base knows that itself", "t/a", "11:30:00", "11:59:00", false},
		{"a partial restore does not complete it", "t/a", "00:00:00", "12:30:00", true},
		{"during a restore of all", "t/b", "00:00:00", "13:00:30", true},
		{"a restore of all completes it", "t/a", "00:00:00", "14:00:00", false},
		{"another selection does not complete a partial one", "t/a", "00:00:00", "16:30:00", true},
		{"the same selection does", "t/a", "00:00:00", "17:30:00", false},
		{"unless more was unfinished", "t/a", "00:00:00", "20:30:00", true},
	} {
		require.Equal(t, c.half, l.HalfWritten(c.controlPlane, clock(c.since), clock(c.at), 1), c.name)
	}
}

func TestTheRevisionBeforeAWriteIsNotHalfWritten(t *testing.T) {
	began := metav1.Unix(100, 0)
	l := &Lock{Writes: []LiveWrite{{From: began, After: 7}}}
	sameSecond := began.Add(time.Second / 2)

	require.False(t, l.HalfWritten("t/a", time.Time{}, sameSecond, 7))
	require.True(t, l.HalfWritten("t/a", time.Time{}, sameSecond, 8))
}

func TestTheRevisionBetweenTwoRestoresOfAStoppedControlPlaneIsComplete(t *testing.T) {
	first := LiveWrite{ControlPlane: "t/a", From: metav1.Unix(100, 0), Until: metav1.Unix(101, 0), After: 7}
	second := LiveWrite{ControlPlane: "t/a", From: metav1.Unix(200, 0), Until: metav1.Unix(201, 0), After: 9}
	l := &Lock{Writes: []LiveWrite{first, second}}
	halfWritten := func(revision int64) bool { return l.HalfWritten("t/a", time.Time{}, first.Until.Time, revision) }

	require.True(t, halfWritten(8))
	require.False(t, halfWritten(9), "the last revision of the first restore")

	l.Writes[1].After = 3
	require.True(t, halfWritten(8), "the second restore wrote to an etcd that was recreated empty")
	l.Writes[0].Until, l.Writes[1].After = metav1.Time{}, 9
	require.True(t, halfWritten(9), "the first restore did not finish")
}

func TestOnlyTheLatestWritesAreKept(t *testing.T) {
	l := decode("t", "etcd", nil)
	for i := range int64(maxLiveWrites + 1) {
		l.RecordWrite(LiveWrite{From: metav1.Unix(i, 0)})
	}
	require.Len(t, l.Writes, maxLiveWrites)
	require.Equal(t, int64(1), l.Writes[0].From.Unix())
}
