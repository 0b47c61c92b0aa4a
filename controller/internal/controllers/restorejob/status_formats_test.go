package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// The literals in this file are the messages that f25a9c6 writes.

func TestCapturedMessageOfAReleasedVersionIsParsed(t *testing.T) {
	const digest = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
	const stored = "sha256 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08 of the spec from LiveCluster, in record restore-1"
	require.Equal(t, digest, parseCaptured(stored))
	require.Equal(t, digest, parseCaptured(formatCaptured(digest, "LiveCluster", "restore-1")))
	require.Empty(t, parseCaptured("captured by another driver"))
	require.Empty(t, parseCaptured(""))
}

func TestPhaseOverwrittenMessageOfAReleasedVersionIsParsed(t *testing.T) {
	const stored = "Somebody set status.phase to Failed, but the restore goes on to its own end"
	require.Equal(t, backupsv1alpha1.RestoreJobFailed, parsePhaseOverwritten("deleting the EtcdCluster. "+stored))
	require.Equal(t, backupsv1alpha1.RestoreJobFailed, parsePhaseOverwritten(formatPhaseOverwritten(backupsv1alpha1.RestoreJobFailed)))
	require.Empty(t, parsePhaseOverwritten("deleting the EtcdCluster"))
}
