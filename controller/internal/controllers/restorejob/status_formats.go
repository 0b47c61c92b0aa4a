package restorejob

import (
	"fmt"
	"regexp"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// These status messages are read back as state, also from jobs that an earlier version started. Their wording must stay compatible.

// formatCaptured returns the message of the Captured condition.
func formatCaptured(digest, specFrom, checkpointName string) string {
	return fmt.Sprintf("sha256 %s of the spec from %s, in checkpoint %s", digest, specFrom, checkpointName)
}

// parseCaptured returns the digest in a message of formatCaptured, or "".
func parseCaptured(message string) (digest string) {
	_, _ = fmt.Sscanf(message, "sha256 %s", &digest)
	return digest
}

// phaseOverwritten matches the sentence of formatPhaseOverwritten, in today's wording and in that of earlier releases.
var phaseOverwritten = regexp.MustCompile(`set status\.phase to (\S*), but the restore (?:continues|goes on to its own end)`)

// formatPhaseOverwritten returns the last sentence of the status message of a running job whose phase another client has set.
func formatPhaseOverwritten(phase backupsv1alpha1.RestoreJobPhase) string {
	return fmt.Sprintf("Another client set status.phase to %s, but the restore continues", phase)
}

// parsePhaseOverwritten returns the phase in a message that contains the sentence of formatPhaseOverwritten, or "".
func parsePhaseOverwritten(message string) backupsv1alpha1.RestoreJobPhase {
	match := phaseOverwritten.FindStringSubmatch(message)
	if match == nil {
		return ""
	}
	return backupsv1alpha1.RestoreJobPhase(match[1])
}
