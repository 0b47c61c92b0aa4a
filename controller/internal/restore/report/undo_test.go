package report

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALongMessageNeverShortensTheCommandThatUndoesARestore(t *testing.T) {
	const limit = 400
	undo := &Undo{Backup: "safety", Scopes: []string{"--prefix=/a b/"}}

	message := undo.AppendTo(strings.Repeat("x", limit), "a", limit)
	require.LessOrEqual(t, len(message), limit)
	require.Regexp(t, `run: kubectl cozy-etcd restore safety '--prefix=/a b/' -n a$`, message)

	undo.Selection = []string{"--only-namespace=" + strings.Repeat("n", limit)}
	require.NotContains(t, undo.AppendTo("done", "a", limit), "cozy-etcd restore")
}
