package clusterspec

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestRestoreHistoryIsBounded(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	u := &unstructured.Unstructured{Object: map[string]any{}}
	cp := func(i int) *checkpoint.Checkpoint {
		return &checkpoint.Checkpoint{
			Job: checkpoint.Job{Name: fmt.Sprint("job-", i)}, BackupUID: types.UID("b"),
			Outcome: &checkpoint.Outcome{At: metav1.NewTime(now.Add(time.Duration(i) * time.Second))},
		}
	}
	for i := range MaxHistory + 10 {
		require.False(t, InHistory(u, cp(i)))
		require.NoError(t, AddToHistory(u, cp(i), false))
		require.NoError(t, AddToHistory(u, cp(i), false), "adding it again after a crash is harmless")
		require.True(t, InHistory(u, cp(i)))
	}
	require.Len(t, History(u), MaxHistory)
	require.False(t, InHistory(u, cp(9)))
	require.True(t, InHistory(u, cp(10)))
	u.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRestored: "broken"})
	require.NoError(t, AddToHistory(u, cp(1), false))
	require.Len(t, History(u), 1)
}

func TestAnApplicationCannotPushOthersOutOfTheHistory(t *testing.T) {
	u := &unstructured.Unstructured{Object: map[string]any{}}
	u.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRestored: `[
		{"job":"owner","backupUID":"b","at":"2026-12-28T12:00:00Z","fromPrefix":"/old/"},
		{"job":"neighbor","backupUID":"b","at":"2026-12-28T12:00:00Z","controlPlaneUID":"1"}]`})
	for i := range 2 * MaxHistory {
		cp := &checkpoint.Checkpoint{Job: checkpoint.Job{Name: fmt.Sprint(i)}, BackupUID: "b", Outcome: &checkpoint.Outcome{}}
		cp.ControlPlaneUID = "2"
		require.NoError(t, AddToHistory(u, cp, false))
	}
	entries := History(u)
	require.Len(t, entries, MaxHistory)
	require.Equal(t, "/old/", entries[0].FromPrefix)
	require.True(t, entries[1].Same(HistoryEntry{Job: "neighbor", BackupUID: "newer", ControlPlaneUID: "1"}), "Git recreated the job")
	require.False(t, entries[1].Same(HistoryEntry{Job: "neighbor", BackupUID: "b", ControlPlaneUID: "3"}), "a successor's job is new")
}
