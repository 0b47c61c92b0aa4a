package plan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The literals in this file are what release f25a9c6 writes. Do not update them.

func TestNextRunMessageOfAnEarlierReleaseIsParsed(t *testing.T) {
	const stored = "next run at 2026-03-01T12:00:00Z"
	next, err := parseNextRun(stored)
	require.NoError(t, err)
	require.Equal(t, noon, next)
	require.Equal(t, stored, formatNextRun(noon.In(time.FixedZone("CET", 3600))))

	_, err = parseNextRun(`spec.applicationRef.name: there is no etcd "etcd" in this namespace: no runs until there is one`)
	require.Error(t, err)
}

func TestLastRunMessagesOfAnEarlierReleaseAreParsed(t *testing.T) {
	const created = `2026-03-01T12:00:00Z BackupJob "nightly-29539440"`
	for _, stored := range []string{
		created,
		`2026-03-01T12:00:00Z skipped, as BackupJob "nightly-29539380" is still under way`,
		`2026-03-01T12:00:00Z skipped, as EtcdCluster "etcd" is parked (spec.replicas is 0)`,
		`2026-03-01T12:00:00Z the run of 2026-03-01T11:00:00Z could not be started in time and is not made up for`,
	} {
		tick, err := parseLastRun(stored)
		require.NoError(t, err, stored)
		require.Equal(t, noon, tick, stored)
	}
	require.Equal(t, created, formatLastRun(noon.In(time.FixedZone("CET", 3600)), `BackupJob "nightly-29539440"`))

	_, err := parseLastRun("")
	require.Error(t, err)
}
