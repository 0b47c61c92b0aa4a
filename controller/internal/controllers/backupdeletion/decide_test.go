package backupdeletion

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

func TestDecide(t *testing.T) {
	tabletest.Page(t, Table)
	for _, c := range []struct {
		row, deed string
		verb      statemachine.Verb
		seen      Observed
	}{
		{"Unmarked", "", statemachine.Idle, Observed{NeededBy: "x", Lost: "x", Place: "x", Shared: "x"}},
		{"Needed", "", statemachine.Wait, Observed{Marked: true, NeededBy: "x", Lost: "x", Place: "x", Shared: "x"}},
		{"TakeBack", "TakeBack", statemachine.Do, Observed{Marked: true, Lost: "x", Place: "x", Shared: "x"}},
		{"PlaceUnknown", "", statemachine.Wait, Observed{Marked: true, Place: "x", Shared: "x"}},
		{"Shared", "Forget", statemachine.Do, Observed{Marked: true, Shared: "x"}},
		{"Remove", "Remove", statemachine.Do, Observed{Marked: true}},
	} {
		d := Table.Decide(c.seen)
		require.Equal(t, []any{c.row, c.deed, c.verb}, []any{d.Rule, d.Action.Name, d.Verb})
	}
}
