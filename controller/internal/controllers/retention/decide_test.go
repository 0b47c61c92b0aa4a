package retention

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine/tabletest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// inForce has rules that count, and two Backups that go by them.
func inForce(edits ...func(*Seen)) Seen {
	s := Seen{Now: now, Ours: true, Rules: "maxCount=1", From: now.Add(-time.Hour), Going: []string{"a", "b"}, Unmarked: 2}
	s.Told = s.text("go")
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

func TestDecide(t *testing.T) {
	tabletest.Page(t, Table)
	none := func(s *Seen) { s.Going, s.Unmarked = nil, 0 }
	for _, c := range []struct {
		row    string
		verb   engine.Verb
		effect Effect
		seen   Seen
		again  time.Duration
	}{
		{"Deleting", engine.Rest, Keep, inForce(func(s *Seen) { s.Deleting = true }), 0},
		{"Foreign", engine.Rest, Keep, inForce(func(s *Seen) { s.Ours = false }), 0},
		{"TakeBack", engine.Do, Keep, inForce(func(s *Seen) { s.Undue, s.Problem = 1, "x" }), engine.Soon},
		{"Invalid", engine.Fail, Pending, inForce(func(s *Seen) { s.Problem, s.Rules = "x", "" }), 0},
		{"Off", engine.Succeed, Drop, inForce(func(s *Seen) { s.Rules = "" }), 0},
		{"NoRules", engine.Rest, Keep, inForce(func(s *Seen) { s.Rules, s.Told = "", "" }), 0},
		{"ApplicationGone", engine.Wait, Pending, inForce(func(s *Seen) { s.Gone = true }), lookAgain},
		{"DryRun", engine.Wait, Pending, inForce(func(s *Seen) { s.DryRun = true }), lookAgain},
		{"Announce", engine.Wait, Pending, inForce(func(s *Seen) { s.From = now.Add(time.Minute) }), time.Minute},
		{"Show", engine.Intend, InForce, inForce(func(s *Seen) { s.Told = "something else" }), engine.Soon},
		{"Mark", engine.Do, InForce, inForce(), engine.Soon},
		{"ClearSnapshots", engine.Do, Keep, inForce(func(s *Seen) { s.Unmarked, s.Stored = 0, 1 }), engine.Soon},
		{"Removing", engine.Wait, InForce, inForce(func(s *Seen) { s.Unmarked = 0 }), lookAgain},
		{"Idle", engine.Succeed, InForce, inForce(none, func(s *Seen) { s.Next = now.Add(time.Hour) }), time.Hour},
	} {
		d := Table.Decide(c.seen)
		require.Equal(t, []any{c.row, c.verb, c.effect, c.again}, []any{d.Row, d.Verb, d.Detail, d.Recheck})
	}
}

func TestTheMessageRemembersTheRules(t *testing.T) {
	s := inForce()
	rules, from := memory(s.Told)
	require.Equal(t, s.Rules, rules)
	require.True(t, from.Equal(s.From))
	for _, unknown := range []string{"", "x", "nothing is removed: it is from x: y"} {
		_, from := memory(unknown)
		require.True(t, from.IsZero(), unknown)
	}
	for i := range 100 {
		s.Going = append(s.Going, fmt.Sprint("backup-", i))
	}
	require.Contains(t, s.text("go"), "102 go: a, b, backup-0, ")
	require.Contains(t, s.text("go"), " and 82 more")
	for i := range s.Going {
		s.Going[i] = strings.Repeat("x", 253)
	}
	require.Less(t, len(s.text("go")), status.MaxMessage, "a condition must hold all of it")
}
