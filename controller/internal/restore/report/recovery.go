package report

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Recovery is the point of the change log that is restored.
type Recovery struct {
	// Requested is an RFC 3339 time, "latest" or "revision N".
	Requested string    `json:"requested"`
	Time      time.Time `json:"time"`
	Revision  int64     `json:"revision"`
	// BaseRevision is the revision of the Backup.
	BaseRevision int64 `json:"baseRevision"`
	// Uncertain means that the target was rounded to the earlier revision.
	Uncertain bool `json:"uncertain,omitempty"`
	// EndUnverified means that segments may be missing from the end of the log.
	EndUnverified bool `json:"endUnverified,omitempty"`
}

// LaterState is the end of the change log.
type LaterState struct {
	Time     time.Time `json:"time"`
	Revision int64     `json:"revision"`
	// Command has the arguments of the "kubectl cozy-etcd" command that restores this state with the same options. They
	// do not include the namespace. No text shows the command, because this state may be the damage that a user undoes.
	Command []string `json:"command,omitempty"`
}

// Target returns what Command must ask for. current reaches this state as long as nothing is restored. After a real
// restore only the revision does, because "latest" is then that restore's own result.
func (s *LaterState) Target(current changelog.Target, dryRun bool) changelog.Target {
	if dryRun {
		return current
	}
	return changelog.Target{Revision: s.Revision}
}

// RecoveryOf returns the resolved recovery target in a checkpoint, or nil if there is none.
func RecoveryOf(cp *checkpoint.Checkpoint) *Recovery {
	point := cp.Source.Log
	if point == nil {
		return nil
	}
	return &Recovery{
		Requested:     cp.RecoveryTarget(),
		Time:          point.Time.UTC(),
		Revision:      point.Revision,
		BaseRevision:  point.BaseRevision,
		Uncertain:     point.Uncertain,
		EndUnverified: point.EndUnverified,
	}
}

func (r Report) writeRecovery(line linePrinter) {
	recovery := r.Recovery
	if recovery == nil {
		return
	}

	// Any other request is the time or the revision that the line already shows.
	requested := ""
	if recovery.Requested == checkpoint.RecoveryLatest {
		requested = " (requested: latest)"
	}
	// The time has the same form as in the plugin's prompt and in the job's message.
	line("Target:    %s, revision %d%s; the change log is applied to the Backup's revision %d",
		text.ExactTime(recovery.Time), recovery.Revision, requested, recovery.BaseRevision)
}

func (r Report) writeLaterState(line linePrinter) {
	later := r.Later
	if later == nil {
		return
	}
	line("Later:     the change log has later changes, up to %s, revision %d",
		text.ReadableTime(later.Time), later.Revision)
}
