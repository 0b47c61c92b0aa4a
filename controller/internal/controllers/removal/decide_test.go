package removal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine/tabletest"
)

func TestDecide(t *testing.T) {
	tabletest.Page(t, Table)
	for _, c := range []struct {
		row, deed string
		verb      engine.Verb
		seen      Seen
	}{
		{"Unmarked", "", engine.Rest, Seen{NeededBy: "x", Lost: "x", Place: "x", Shared: "x"}},
		{"Needed", "", engine.Wait, Seen{Marked: true, NeededBy: "x", Lost: "x", Place: "x", Shared: "x"}},
		{"TakeBack", "TakeBack", engine.Do, Seen{Marked: true, Lost: "x", Place: "x", Shared: "x"}},
		{"PlaceUnknown", "", engine.Wait, Seen{Marked: true, Place: "x", Shared: "x"}},
		{"Shared", "Forget", engine.Do, Seen{Marked: true, Shared: "x"}},
		{"Remove", "Remove", engine.Do, Seen{Marked: true}},
	} {
		d := Table.Decide(c.seen)
		require.Equal(t, []any{c.row, c.deed, c.verb}, []any{d.Row, d.Deed.Name, d.Verb})
	}
}
