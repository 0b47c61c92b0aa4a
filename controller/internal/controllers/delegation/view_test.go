package delegation

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

func TestAnApplicationsReportReachesTheLaterStateAfterTheRestoreToo(t *testing.T) {
	view := delegateView{job: &backupsv1alpha1.RestoreJob{}}
	commandOf := func(dryRun bool) []string {
		full := report.Report{
			DryRun:        dryRun,
			Scope:         &report.Scope{},
			Compatibility: report.Compatibility{Compatible: true},
			Later:         &report.LaterState{Revision: 42},
		}
		return view.filterReport(full, application{}).Later.Command
	}

	require.Contains(t, commandOf(true), "--to=latest")
	require.Contains(t, commandOf(false), "--to-revision=42")
}

func TestAReportWithoutAResultHasNoNotes(t *testing.T) {
	job := &backupsv1alpha1.RestoreJob{}
	full := report.Report{Scope: &report.Scope{}, Notes: []checkpoint.Note{{Text: "read from BackupMirror far"}}}

	require.Empty(t, newDelegateView(job, job).filterReport(full, application{}).Notes)
}
