package checkpoint

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

// savedAndRead passes a document through a ConfigMap twice, as the first two reconciles after an upgrade do.
func savedAndRead(t *testing.T, document string) *Checkpoint {
	t.Helper()
	cp := &Checkpoint{FormatVersion: FormatVersion}
	require.NoError(t, json.Unmarshal([]byte(document), cp))
	require.NoError(t, cp.SetCluster(map[string]any{}))
	for range 2 {
		configMap, err := cp.encode("system")
		require.NoError(t, err)
		cp, err = decode(configMap)
		require.NoError(t, err)
	}
	return cp
}

func TestASnapshotAndALogFromAMirrorKeepTheirCodes(t *testing.T) {
	cp := savedAndRead(t, `{
		"source": {"fromMirror": "snapshot", "primaryMissing": true, "changeLog": {"fromMirror": "log", "primaryMissing": true}}}`)
	want := []Note{{Code: CodePrimaryMissing, Text: "snapshot"}, {Code: CodePrimaryMissing, Text: "log"}}
	require.Equal(t, want, cp.FinalWarnings())

	cp.ControlPlaneUID = "uid"
	require.Equal(t, []Note{{Code: CodePrimaryMissing, Text: "the data were read from a mirror"}}, cp.FinalWarnings())
}

func TestAMaskedMirrorWarningHasPrimaryMissingOnlyIfThatIsEachCause(t *testing.T) {
	cp := savedAndRead(t, `{
		"source": {"fromMirror": "snapshot", "primaryMissing": true, "changeLog": {"fromMirror": "log"}}}`)
	cp.ControlPlaneUID = "uid"
	require.Equal(t, []Note{{Code: CodeWarning, Text: "the data were read from a mirror"}}, cp.FinalWarnings())

	cp.Source.Log = nil
	require.Equal(t, CodePrimaryMissing, cp.FinalWarnings()[0].Code)
}

// Do not update the literal.
func TestStoredWarningsWithTheSameTextKeepTheirOwnCodes(t *testing.T) {
	cp := savedAndRead(t, `{
		"targetWarnings": [{"code": "LeasedKeysDropped", "text": "same"}],
		"findings": {"reviewWarnings": [{"code": "PurgePlanned", "text": "same", "backups": ["b"]}]},
		"specWarning": "same"}`)
	require.Equal(t, []Note{
		{Code: CodeLeasedKeysDropped, Text: "same"},
		{Code: CodePurgePlanned, Text: "same", Backups: []string{"b"}},
		{Code: CodeWarning, Text: "same"},
	}, cp.FinalWarnings())
}

func TestANoteListsOnlyTheBackupsThatItNames(t *testing.T) {
	note := NewNote(CodeWarning, `try "b-10", or b.2. Not b-10`, "b-1", "b-10", "b.2")
	require.Equal(t, []string{"b-10", "b.2"}, note.Backups)
}
