package checkpoint

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint/checkpointtest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The sample is a record.json of format 2. Saving it changes only its format version, and drops its retired fields.
func TestAPinnedTargetIsReadAndWrittenUnchanged(t *testing.T) {
	stored, err := os.ReadFile("testdata/recovery.json")
	require.NoError(t, err)
	cp := &Checkpoint{}
	require.NoError(t, json.Unmarshal(stored, cp))
	s := newStore()
	require.NoError(t, s.Save(t.Context(), cp))
	read, err := s.Get(t.Context(), "u1")
	require.NoError(t, err)
	require.Equal(t, FormatVersion, read.FormatVersion)
	read.FormatVersion = 2
	written, err := json.Marshal(read)
	require.NoError(t, err)
	require.JSONEq(t, string(checkpointtest.WithoutRetiredFields(t, stored)), string(written))
	require.Equal(t, "2026-12-24T14:02:00.25Z", text.ExactTime(read.DataAt()))
}

func TestTheStoredSizeOfAChangeLogIsRead(t *testing.T) {
	cp := &Checkpoint{}
	require.NoError(t, json.Unmarshal([]byte(`{"source":{"changeLog":{"baseRevision":900,"createdBytes":10,"updatedBytes":20}}}`), cp))
	require.Equal(t, []int64{10, 20}, []int64{cp.Source.Log.CreatedBytes, cp.Source.Log.UpdatedBytes})
}
