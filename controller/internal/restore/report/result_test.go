package report

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestAStoredReportKeepsTheCodesOfItsResult(t *testing.T) {
	stored, err := os.ReadFile("testdata/format-13/result.json")
	require.NoError(t, err)
	var report Report
	require.NoError(t, json.Unmarshal(stored, &report))

	var codes []string
	for _, note := range report.Result {
		codes = append(codes, note.Code)
	}
	require.Equal(t, []string{checkpoint.CodeOutcome, checkpoint.CodeKeepSecret, checkpoint.CodeRecoveryTarget}, codes)
	require.Equal(t, []string{"nightly-29985270"}, report.Notes[1].Backups)
}
