package report

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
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

// RecoveryOf returns the resolved target in a checkpoint, or nil if there is none.
func RecoveryOf(cp *checkpoint.Checkpoint) *Recovery {
	p := cp.Source.Log
	if p == nil {
		return nil
	}
	return &Recovery{
		Requested: cp.RecoveryTarget(), Time: p.Time.UTC(), Revision: p.Revision, BaseRevision: p.BaseRevision, Uncertain: p.Uncertain,
		EndUnverified: p.EndUnverified,
	}
}

func (r Report) writeRecovery(line printer) {
	if p := r.Recovery; p != nil {
		line("Target:    %s, revision %d (requested: %s); the change log is applied to the Backup's revision %d",
			p.Time.UTC().Format(timeLayout), p.Revision, p.Requested, p.BaseRevision)
	}
}

// atTarget corrects what the Backup says about a control plane for what happened between the Backup and the recovery target.
func (s Survey) atTarget(p controlPlane) checkpoint.OriginControlPlane {
	then, created := p.atBackup, p.current.CreationTimestamp
	if s.cp.Source.Log == nil {
		return then
	}
	// One that was created or moved here in between had written its own keys by the target.
	arrived := then.Name == "" || !created.Before(&s.cp.TakenAt)
	if arrived && s.cp.FromPrefix == "" && then.UID != string(p.current.UID) && created.Time.Before(s.cp.DataAt()) {
		then = checkpoint.OriginControlPlane{Name: p.name(), UID: string(p.current.UID), Schema: p.root}
	}
	then.HalfRestored = then.HalfRestored || slices.Contains(s.cp.HalfRestored, p.name())
	return then
}
