package retention

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// inForce has rules that count, and two Backups that go by them.
func inForce(edits ...func(*Observed)) Observed {
	s := Observed{Now: now, Ours: true, Rules: "maxCount=1", From: now.Add(-time.Hour), Going: []string{"a", "b"}, Unmarked: 2}
	s.Told = s.message()
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

func TestDecide(t *testing.T) {
	tabletest.Page(t, Table)
	none := func(s *Observed) { s.Going, s.Unmarked = nil, 0 }
	for _, c := range []struct {
		row    string
		verb   statemachine.Verb
		effect Effect
		seen   Observed
		again  time.Duration
	}{
		{"Deleting", statemachine.Idle, Keep, inForce(func(s *Observed) { s.Deleting = true }), 0},
		{"Foreign", statemachine.Idle, Keep, inForce(func(s *Observed) { s.Ours = false }), 0},
		{"TakeBack", statemachine.Do, Keep, inForce(func(s *Observed) { s.Undue, s.Problem = 1, "x" }), statemachine.Immediately},
		{"Invalid", statemachine.Fail, Pending, inForce(func(s *Observed) { s.Problem, s.Rules = "x", "" }), 0},
		{"Off", statemachine.Succeed, Drop, inForce(func(s *Observed) { s.Rules = "" }), 0},
		{"NoRules", statemachine.Idle, Keep, inForce(func(s *Observed) { s.Rules, s.Told = "", "" }), 0},
		{"ApplicationGone", statemachine.Wait, Pending, inForce(func(s *Observed) { s.Gone = true }), lookAgain},
		{"DryRun", statemachine.Wait, Pending, inForce(func(s *Observed) { s.DryRun = true }), lookAgain},
		{"Announce", statemachine.Wait, Pending, inForce(func(s *Observed) { s.From = now.Add(time.Minute) }), time.Minute},
		{"Show", statemachine.Persist, InForce, inForce(func(s *Observed) { s.Told = "something else" }), statemachine.Immediately},
		{"Mark", statemachine.Do, InForce, inForce(), statemachine.Immediately},
		{"ClearSnapshots", statemachine.Do, Keep, inForce(func(s *Observed) { s.Unmarked, s.Stored = 0, 1 }), statemachine.Immediately},
		{"Removing", statemachine.Wait, InForce, inForce(func(s *Observed) { s.Unmarked = 0 }), lookAgain},
		{"Idle", statemachine.Succeed, InForce, inForce(none, func(s *Observed) { s.Next = now.Add(time.Hour) }), time.Hour},
	} {
		d := Table.Decide(c.seen)
		require.Equal(t, []any{c.row, c.verb, c.effect, c.again}, []any{d.Rule, d.Verb, d.Detail, d.RequeueAfter})
	}
}

func TestTheMessageRemembersTheRules(t *testing.T) {
	s := inForce()
	rules, from := parsePolicy(s.Told)
	require.Equal(t, s.Rules, rules)
	require.True(t, from.Equal(s.From))
	for _, unknown := range []string{"", "x", "nothing is removed: it is from x: y"} {
		_, from := parsePolicy(unknown)
		require.True(t, from.IsZero(), unknown)
	}
	for i := range 100 {
		s.Going = append(s.Going, fmt.Sprint("backup-", i))
	}
	require.Contains(t, s.message(), "102 go: a, b, backup-0, ")
	require.Contains(t, s.message(), " and 82 more")
	for i := range s.Going {
		s.Going[i] = strings.Repeat("x", 253)
	}
	require.Less(t, len(s.message()), status.MaxMessage, "a condition must hold all of it")
}
