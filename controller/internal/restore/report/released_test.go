package report

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// A restore that spans an upgrade reads its report and findings, and writes them back. The samples were written by release f25a9c6.
func TestReleasedReportsAreReadAndWrittenUnchanged(t *testing.T) {
	for file, into := range map[string]any{
		"replace-report.json": &Report{}, "live-report.json": &Report{}, "findings.json": &checkpoint.Findings{},
	} {
		stored, err := os.ReadFile(filepath.Join("testdata", "f25a9c6", file))
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(stored, into))
		written, err := json.Marshal(into)
		require.NoError(t, err)
		require.JSONEq(t, string(stored), string(written), file)
	}
}

func TestAStoredReportKeepsTheLaterState(t *testing.T) {
	stored, err := os.ReadFile("testdata/format-10/report.json")
	require.NoError(t, err)
	var report Report
	require.NoError(t, json.Unmarshal(stored, &report))
	require.NotNil(t, report.Later)

	written, err := json.Marshal(report)
	require.NoError(t, err)
	require.JSONEq(t, string(stored), string(written))
}

// Format 11 has added these fields. Do not update the literal.
func TestAStoredReportKeepsItsObstacles(t *testing.T) {
	const stored = `{"obstacles": [{"reason": "QuotaTooSmall", "message": "too large"}], "canKeepVolumes": true}`
	var report Report
	require.NoError(t, json.Unmarshal([]byte(stored), &report))

	require.True(t, report.CanKeepVolumes)
	require.Len(t, report.Obstacles, 1)
	require.Equal(t, "QuotaTooSmall", report.Obstacles[0].Reason)
}

// Format 13 has added this field. Do not update the literal.
func TestAStoredReportSaysWhatIsKeptWithoutASafetySnapshot(t *testing.T) {
	const stored = `{"noSafetySnapshot": {"cause": "no quorum", "keptVolumes": 3, "keptSeconds": 259200}}`
	var report Report
	require.NoError(t, json.Unmarshal([]byte(stored), &report))

	require.Equal(t, &NoSafetySnapshot{Cause: "no quorum", KeptVolumes: 3, KeptSeconds: 259200}, report.NoSafetySnapshot)
}
