package backupdeletion

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

func TestDecide(t *testing.T) {
	tabletest.Page(t, Table)
	for _, c := range []struct {
		rule, action string
		verb         statemachine.Verb
		observed     Observed
	}{
		{"Unmarked", "", statemachine.Idle, Observed{NeededBy: "x", CancelCause: "x", LocationError: "x", SharedWith: "x"}},
		{"Needed", "", statemachine.Wait, Observed{Marked: true, NeededBy: "x", CancelCause: "x", LocationError: "x", SharedWith: "x"}},
		{"Unmark", "Unmark", statemachine.Do, Observed{Marked: true, CancelCause: "x", LocationError: "x", SharedWith: "x"}},
		{"LocationUnknown", "", statemachine.Wait, Observed{Marked: true, LocationError: "x", SharedWith: "x"}},
		{"Shared", "DeleteBackup", statemachine.Do, Observed{Marked: true, SharedWith: "x"}},
		{"Delete", "DeleteAll", statemachine.Do, Observed{Marked: true}},
	} {
		d := Table.Decide(c.observed)
		require.Equal(t, []any{c.rule, c.action, c.verb}, []any{d.Rule, d.Action.Name, d.Verb})
	}
}

func TestAPostponedDeletionIsNotRetriedInStepWithAPlan(t *testing.T) {
	require.NotZero(t, Table.Decide(Observed{Marked: true, NeededBy: "x"}).RequeueAfter%time.Minute)
}
