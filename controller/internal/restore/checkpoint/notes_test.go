package checkpoint

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachWarningOfAStoredCheckpointHasACode(t *testing.T) {
	stored, err := os.ReadFile("testdata/format-13/notes.json")
	require.NoError(t, err)
	cp := &Checkpoint{}
	require.NoError(t, json.Unmarshal(stored, cp))

	var codes, backups []string
	for _, note := range cp.WarningNotes() {
		codes = append(codes, note.Code)
		backups = append(backups, note.Backups...)
	}
	want := []string{CodeLeasedKeysDropped, CodeWarning, CodePredecessorRestored, CodeWarning, CodePrimaryMissing}
	require.Equal(t, want, codes)
	require.Equal(t, []string{"nightly-29985270"}, backups)
}

func TestANoteListsOnlyTheBackupsThatItNames(t *testing.T) {
	note := NewNote(CodeWarning, `try "b-10", or b.2. Not b-10`, "b-1", "b-10", "b.2")
	require.Equal(t, []string{"b-10", "b.2"}, note.Backups)
}
