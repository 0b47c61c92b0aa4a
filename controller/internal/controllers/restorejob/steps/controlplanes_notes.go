package steps

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// controlPlanesNote ends the final message with what the restore did to control planes, whether it succeeded or not.
func controlPlanesNote(s state.Observed) string {
	note := downtimeNote(s) + ConflictNote(s)

	// The rest of the note blames the Backup for half-restored control planes. That would be wrong after an unfinished
	// write, which the message of the outcome explains.
	if EndsHalfRestored(s) {
		return note
	}

	var halfInBackup []string
	for _, controlPlane := range s.Live.ControlPlanes {
		if mustStayStopped(s, controlPlane) {
			halfInBackup = append(halfInBackup, controlPlane.Name)
		}
	}
	if len(halfInBackup) > 0 {
		note += fmt.Sprintf(". Half restored in the Backup, and therefore left scaled to zero: %s. "+
			"Restore a complete Backup with spec.options.controlPlane to scale each back up",
			strings.Join(halfInBackup, ", "))
	}
	return note
}

// downtimeNote says how long the API servers were unavailable, or returns "" if no downtime is known.
func downtimeNote(s state.Observed) string {
	cp := s.Checkpoint
	if cp.DowntimeSeconds > 0 {
		return recordedDowntimeNote(cp)
	}
	if !cp.HasIntent(checkpoint.StepScaleDown) {
		return ""
	}

	stillDown := EndsHalfRestored(s) || slices.ContainsFunc(s.Live.ControlPlanes, observed.ControlPlane.Starting)
	if !stillDown {
		return ""
	}
	return fmt.Sprintf("; downtime of %s: %ds when the job ended, and no API server was ready yet",
		cp.Subject(), int64(s.Now.Sub(cp.IntentAt(checkpoint.StepScaleDown)).Seconds()))
}

// recordedDowntimeNote describes a downtime that has ended.
func recordedDowntimeNote(cp *checkpoint.Checkpoint) string {
	if cp.Written == nil {
		return fmt.Sprintf("; %s was scaled to zero and back up, with a downtime of up to %ds",
			cp.Subject(), cp.DowntimeSeconds)
	}
	return fmt.Sprintf("; the API servers were back after %ds", cp.DowntimeSeconds)
}

// ConflictNote names the field manager that has undone the scale-down of a control plane. It returns "" if none has.
func ConflictNote(s state.Observed) string {
	if s.Live.ScaledBy == "" {
		return ""
	}
	return fmt.Sprintf("; field manager %q set spec.controlPlane.deployment.replicas back during the restore",
		s.Live.ScaledBy)
}

// maxJoinedNames is how many names JoinNames lists.
const maxJoinedNames = 20

// JoinNames lists the first names for a message, or returns "none".
func JoinNames(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names[:min(len(names), maxJoinedNames)], ", ")
}
