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

func TestAnApplicationGetsAnUndoThatItsTenantMayRun(t *testing.T) {
	view := delegateView{job: &backupsv1alpha1.RestoreJob{}, referenceNames: map[string]string{"safety": "prod-1", "other": ""}}
	app := application{
		Name: "prod"}
	messageOf := func(backup string, revision int64) string {
		full := report.Report{Scope: &report.Scope{}, Compatibility: report.Compatibility{Compatible: true}, Undo: &report.Undo{
			Backup: backup, Revision: revision,
			Scopes: []string{"--control-plane=child/kubernetes-prod"}, Selection: []string{"--only-namespace=shop"},
		}}
		return view.filterReport(full, app).Undo.AppendTo("done", "child", 1000)
	}

	const start = "done. To undo the restore, run: kubectl cozy-etcd restore "
	require.Equal(t, start+"prod-1 --kubernetes=prod --only-namespace=shop -n child", messageOf("safety", 0))
	require.Equal(t, start+"--to-revision=42 --kubernetes=prod --only-namespace=shop -n child", messageOf("other", 42))
	require.Regexp(t, "ask the etcd's owner$", messageOf("other", 0))

	app.Namespace, app.etcd.Namespace, app.etcd.Name = "child", "child", "kubernetes-prod-etcd"
	require.Equal(t, start+"other --control-plane=child/kubernetes-prod --only-namespace=shop -n child", messageOf("other", 0))
}

func TestAnApplicationLearnsOnlyTheNamesOfItsOwnDeletedObjects(t *testing.T) {
	job := &backupsv1alpha1.RestoreJob{}
	full := report.Report{
		Scope:   &report.Scope{Deleted: 1, DeletedNames: []string{"configmaps/shop/own"}},
		Deleted: &checkpoint.KeyCounts{Keys: 1, Names: []string{"/neighbour/configmaps/shop/private"}},
	}

	data, err := newDelegateView(job, job).filterReport(full, application{}).Data()

	require.NoError(t, err)
	require.Contains(t, data[report.KeyText], "deletes configmaps/shop/own\n")
	require.NotContains(t, data[report.KeyText]+data[report.KeyJSON], "neighbour")
}

func TestAReportWithoutAResultHasNoNotes(t *testing.T) {
	job := &backupsv1alpha1.RestoreJob{}
	full := report.Report{Scope: &report.Scope{}, Notes: []checkpoint.Note{{Text: "read from BackupMirror far"}}}

	require.Empty(t, newDelegateView(job, job).filterReport(full, application{}).Notes)
}
