package lock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func claim(kind, name string, minutes int) Claim {
	return Claim{Kind: kind, Name: name, UID: types.UID("uid-" + name), CreatedAt: noon.Add(time.Duration(minutes) * time.Minute)}
}

func TestQueueOrder(t *testing.T) {
	restore := claim("RestoreJob", "r", 3)
	change := claim("EtcdOpsRequest", "c", 2)
	backup := claim("BackupJob", "b", 1)
	older := claim("RestoreJob", "older", 2)
	twin := claim("RestoreJob", "a-twin", 3)
	started := claim("RestoreJob", "started", 9)
	started.Started = true
	foreign := parseIdentity("other-tool")
	held := func(by string) Verdict { return Verdict{BlockedBy: by + " holds the lock of the application"} }
	behind := func(first string) Verdict {
		return Verdict{BlockedBy: first + " of the same application is first in the queue"}
	}
	for _, c := range []struct {
		name     string
		claimant Claim
		holder   *Claim
		ended    bool
		waiters  []Claim
		want     Verdict
	}{
		{"no other claims", backup, nil, false, nil, Verdict{}},
		{"the only waiter", backup, nil, false, []Claim{backup}, Verdict{}},
		{"the holder keeps the lock despite waiters", backup, &backup, false, []Claim{restore, older}, Verdict{Held: true}},
		{"the holder itself has ended", backup, &backup, true, nil, Verdict{Held: true}},
		{"a holder is never preempted", restore, &backup, false, nil, held(`BackupJob "b"`)},
		{"a holder that has ended is ignored", restore, &backup, true, []Claim{restore}, Verdict{}},
		{"same name, different UID", restore, &Claim{Kind: "RestoreJob", Name: "r", UID: "x"}, false, nil, held(`RestoreJob "r"`)},
		{"a foreign identity is respected", restore, &foreign, false, nil, held(`unknown holder "other-tool"`)},
		{"a restore before a change", change, nil, false, []Claim{change, restore}, behind(`RestoreJob "r"`)},
		{"a change before a backup", backup, nil, false, []Claim{change, backup}, behind(`EtcdOpsRequest "c"`)},
		{"a restore overtakes waiting backups", restore, nil, false, []Claim{backup, change}, Verdict{}},
		{"the older of the same kind", restore, nil, false, []Claim{restore, older}, behind(`RestoreJob "older"`)},
		{"the head of the queue is reported", backup, nil, false, []Claim{restore, change, older}, behind(`RestoreJob "older"`)},
		{"the lower UID wins a tie", restore, nil, false, []Claim{twin}, behind(`RestoreJob "a-twin"`)},
		{"the tie-break is symmetric", twin, nil, false, []Claim{restore}, Verdict{}},
		{"a started job comes first", restore, nil, false, []Claim{started, older}, behind(`RestoreJob "started"`)},
		{"an unknown kind comes last", backup, nil, false, []Claim{claim("Other", "o", 0)}, Verdict{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.Equal(t, c.want, Evaluate(c.claimant, c.holder, c.ended, c.waiters))
		})
	}
}

func TestHolderIdentityNamesKindAndUID(t *testing.T) {
	c := claim("RestoreJob", "r", 0)
	got := parseIdentity(c.identity())
	require.Equal(t, Claim{Kind: "RestoreJob", Name: "r", UID: "uid-r"}, got)
	for _, other := range []string{"x", "a/b", "a/b/c/d"} {
		require.Empty(t, parseIdentity(other).Kind, other)
	}
}

// Objects from one file are created in the same second, and get random UIDs.
func TestNamesOrderTheClaimsOfOneSecond(t *testing.T) {
	first := Claim{Kind: "RestoreJob", Name: "step-1", UID: "f", CreatedAt: noon}
	second := Claim{Kind: "RestoreJob", Name: "step-2", UID: "0", CreatedAt: noon}
	queue := []Claim{second, first}

	require.Equal(t, Verdict{}, Evaluate(first, nil, false, queue))
	require.Contains(t, Evaluate(second, nil, false, queue).BlockedBy, "step-1")
}
