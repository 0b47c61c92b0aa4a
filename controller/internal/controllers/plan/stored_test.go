package plan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Stored Plans have these messages. Do not update them.
func TestRunTimesAreReadFromStoredMessages(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, message := range []string{
		`2026-03-01T12:00:00Z BackupJob "nightly-29539440"`,
		`2026-03-01T12:00:00Z skipped, as BackupJob "nightly-29539380" is still under way`,
		`2026-03-01T12:00:00Z skipped: EtcdCluster "etcd" is scaled to zero (spec.replicas is 0)`,
		`2026-03-01T12:00:00Z the run of 2026-03-01T11:00:00Z could not be started in time and is not made up for`,
	} {
		stored := []metav1.Condition{{Type: "LastRun", Message: message}, {Type: "Ready", Message: "next run at 2026-03-01T13:00:00Z"}}
		got := withRunTimes(stored)
		require.Len(t, got, 3)
		require.Equal(t, noon, got[0].LastTransitionTime.Time, message)
		require.Equal(t, "NextRun", got[2].Type)
		require.Equal(t, noon.Add(time.Hour), got[2].LastTransitionTime.Time)
		require.Zero(t, stored[0].LastTransitionTime, "the argument may belong to a cache")
	}
	stalled := metav1.Condition{Type: "Ready", Message: `spec.applicationRef.name: there is no etcd "etcd" in this namespace`}
	require.Equal(t, []metav1.Condition{stalled}, withRunTimes([]metav1.Condition{stalled, {Type: "NextRun", Message: "outdated"}}))
}
