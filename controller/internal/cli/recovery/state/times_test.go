package state

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

func TestARepeatedRunReportsTheTimeOfTheFirst(t *testing.T) {
	lastWrite := time.Date(2026, 12, 30, 10, 0, 0, 0, time.UTC)
	endOfLog := lastWrite.Add(12 * time.Second)
	reportedAfter := func(note Note) time.Time {
		job := &backupsv1alpha1.RestoreJob{}
		require.NoError(t, note.setOn(job))
		s := State{request: Request{EarlierJob: job}, Snapshot: &importer.Item{}, Position: &Position{}}
		s.Position.Time = lastWrite
		return s.ReportedTime()
	}

	require.Equal(t, endOfLog, reportedAfter(Note{SourceEnd: endOfLog, Newest: true}))
	require.Equal(t, lastWrite, reportedAfter(Note{SourceEnd: endOfLog}), "the user has chosen an older state")
}

func TestAnUnreadEndOfTheSourceIsNotReportedLater(t *testing.T) {
	snapshot := &importer.Item{}
	snapshot.TakenAt = time.Date(2026, 12, 30, 10, 0, 0, 0, time.UTC)
	job := &backupsv1alpha1.RestoreJob{}
	withoutEnd := Note{Newest: true}
	require.NoError(t, withoutEnd.setOn(job))
	s := State{request: Request{EarlierJob: job}, Snapshot: snapshot, End: End{Time: snapshot.TakenAt.Add(time.Hour)}}

	const rehearsal = false
	require.NoError(t, s.Annotate(job, rehearsal))

	require.Equal(t, snapshot.TakenAt, s.ReportedTime())
}
