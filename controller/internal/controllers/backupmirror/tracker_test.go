package backupmirror

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

func waiterOf(namespace, name string) waiter {
	return waiter{key: client.ObjectKey{Namespace: namespace, Name: name}}
}

func TestACountAgainstAnEarlierDailyLimitPausesNothing(t *testing.T) {
	for counted, pauses := range map[int64]bool{1: false, 2: true} {
		m := &mirrorv1alpha1.BackupMirror{Generation: 2}
		tr := new(trackers).of(m)
		w := waiterOf("a", "b")
		m.Generation = counted
		w.limited = true
		tr.limit(m, "a", now)
		require.Equal(t, pauses, len(tr.choose([]waiter{w}, now)) == 0)
	}
}

func TestOneCopyRunsForEachMirrorAndNamespace(t *testing.T) {
	var all trackers
	slow := all.of(&mirrorv1alpha1.BackupMirror{Name: "slow", UID: "1"})
	other := all.of(&mirrorv1alpha1.BackupMirror{Name: "other", UID: "2"})
	waiting := []waiter{waiterOf("a", "unverified"), waiterOf("a", "new"), waiterOf("a", "old")}
	waiting[0].unverified = true
	for i := range 2 * copiesPerMirror {
		waiting = append(waiting, waiterOf(fmt.Sprint(i), "b"))
	}
	require.Len(t, slow.choose(waiting, now), copiesPerMirror)
	require.Empty(t, slow.choose(waiting, now), "a slow mirror occupies a bounded number of goroutines")
	require.Len(t, other.choose(waiting, now), copiesPerMirror)
	_, key := all.chosen("slow", "a")
	require.Equal(t, "new", key.Name)

	slow.finished(key, nil, now)
	require.Equal(t, []string{"a"}, slow.choose(waiting, now))
	_, key = all.chosen("slow", "a")
	require.Equal(t, "old", key.Name, "although the cache still shows that the newer one waits")
}

func TestAMirrorPausesOnlyForErrorsOfItsStore(t *testing.T) {
	m := &mirrorv1alpha1.BackupMirror{Name: "m", UID: "uid", Generation: 1}
	var all trackers
	tr := all.of(m)
	waiting := []waiter{waiterOf("bad", "b"), waiterOf("one", "b"), waiterOf("two", "b")}
	tr.finished(waiting[0].key, errors.New("the primary store is unavailable"), now)
	require.Equal(t, []string{"one", "two"}, tr.choose(waiting, now))
	require.NoError(t, tr.problem(true, false))

	denied := storeError{errors.New("denied")}
	at := now
	tr.finished(waiting[1].key, denied, at)
	tr.finished(waiting[2].key, denied, at)
	require.Empty(t, tr.choose(waiting, at))
	require.Equal(t, []string{"bad"}, tr.choose(waiting, at.Add(minRetry)), "they count as one failure, and one copy tries again")
	for range 20 {
		at = at.Add(maxCopyRetry)
		tr.finished(waiting[0].key, denied, at)
	}
	require.False(t, tr.available(at.Add(maxCopyRetry-time.Second)))
	require.True(t, tr.available(at.Add(maxCopyRetry)))
	tr.probed(nil, at)
	require.Equal(t, denied, tr.problem(true, false), "a store that lists may still refuse writes")

	m.Generation++
	require.Len(t, all.of(m).choose(waiting, at), 3, "an edit ends all pauses")
}
