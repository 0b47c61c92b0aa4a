package checkpoint

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint/checkpointtest"
)

// Released controllers wrote these samples: format 7 on a real cluster, and format 8 (5bdaa0c1) in the local
// environment. At most the namespaces and the store's address were replaced. The code that added format 16, and release
// 4b81cf3f, wrote its samples, with a fake operator and a fake store. They also have fields of formats 14 and 15.
// The sample of format 17 is one of those, to which its fields were added.
func TestStoredCheckpointsKeepAllFields(t *testing.T) {
	files, err := filepath.Glob("testdata/format-*/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)

	for _, file := range files {
		stored, err := os.ReadFile(file)
		require.NoError(t, err)
		cp := &Checkpoint{}
		require.NoError(t, json.Unmarshal(stored, cp), file)

		written, err := json.Marshal(cp)
		require.NoError(t, err)
		require.JSONEq(t, string(checkpointtest.WithoutRetiredFields(t, stored)), string(written), file)
	}
}

// Release dab0817d also writes these fields, which the samples lack. Do not update the literal.
func TestStoredOptionalFieldsAreRead(t *testing.T) {
	const stored = `{
		"skipDownloadCheck": true,
		"partOfDeletion": true,
		"searchRefusal": {"reason": "NotDeleted", "message": "it exists"},
		"safety": {"orphan": {"key": "tenant-a/etcd/safety.db", "bump": 0}}
	}`
	cp := &Checkpoint{}
	require.NoError(t, json.Unmarshal([]byte(stored), cp))

	require.True(t, cp.SkipDownloadCheck)
	require.True(t, cp.PartOfDeletion)
	require.Equal(t, &Refusal{Reason: "NotDeleted", Message: "it exists"}, cp.SearchRefusal)
	require.Equal(t, "tenant-a/etcd/safety.db", cp.Safety.Orphan.Key)
}

// Format 11 has added these fields. Do not update the literal.
func TestFieldsOfFormat11AreRead(t *testing.T) {
	const stored = `{
		"skipAdmissionChecks": true,
		"specWarning": "it may lack the size",
		"obstacles": [{"reason": "MembersNotAdmitted", "message": "denied", "inconclusive": true}],
		"downloadCheck": {"result": {"outcome": "Incomplete", "overQuota": true}},
		"plannedRollback": {"at": "2027-01-02T12:00:00Z", "failedUID": "u", "cause": "too few keys", "wrongData": true},
		"consumers": {"pods": [{"evictFirst": true, "handover": {"at": "2027-01-02T12:00:00Z", "replicaSet": {"name": "prod-1"}}}]}
	}`
	decoder := json.NewDecoder(strings.NewReader(stored))
	decoder.DisallowUnknownFields()
	cp := &Checkpoint{}
	require.NoError(t, decoder.Decode(cp))

	require.Equal(t, "too few keys", cp.PlannedRollback.Cause)
	require.Equal(t, "prod-1", cp.APIServerRestart.Pods[0].Handover.ReplicaSet.Name)
}

// Format 17 has added this field, which its sample lacks. Do not update the literal.
func TestAPendingNewestStateOfFormat17IsRead(t *testing.T) {
	cp := &Checkpoint{}
	require.NoError(t, json.Unmarshal([]byte(`{"newestStatePending": true}`), cp))
	require.True(t, cp.NewestStatePending)
}
