package report

import (
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Scope is what a live restore changes.
type Scope struct {
	ControlPlane string `json:"controlPlane"` // empty unless a single control plane is restored
	Prefix       string `json:"prefix"`       // of the keys
	// Selection is absent unless only a part of the control plane is restored.
	Selection checkpoint.Selection `json:"selection,omitzero"`
	checkpoint.Scope
	// WriteSeconds estimates the duration of the writes. The downtime also includes the shutdown and startup of the API servers.
	WriteSeconds int64 `json:"writeSeconds"`
	// KeepsRunning means that no API server is stopped.
	KeepsRunning bool `json:"keepsRunning,omitempty"`
	// StartupSeconds is how long the slowest of the running API servers took to start, or 0 if that is unknown.
	StartupSeconds int64 `json:"startupSeconds,omitempty"`
	// DowntimeSeconds is the measured downtime, and StoppedMilliseconds the part of it between shutdown and startup. Both are 0 until
	// the API servers are ready again.
	DowntimeSeconds     int64 `json:"sleptSeconds,omitempty"`
	StoppedMilliseconds int64 `json:"keptMilliseconds,omitempty"`
}

// The throughput of a live restore on a slow machine.
const (
	objectsPerSecond = 2000
	bytesPerSecond   = 10 << 20
)

// ScopeOf returns the scope in a checkpoint, or nil if nothing was compared.
func ScopeOf(cp *checkpoint.Checkpoint) *Scope {
	if cp.Findings == nil || cp.Findings.Scope == nil {
		return nil
	}
	s := *cp.Findings.Scope
	return &Scope{
		ControlPlane: cp.ControlPlane, Prefix: cp.Prefix, Selection: cp.Selection, Scope: s,
		WriteSeconds: 1 + (s.Deleted+s.Created+s.Updated)/objectsPerSecond + s.Bytes/bytesPerSecond,
	}
}

func (r Report) writeScope(line printer) {
	s := r.Scope
	if s == nil {
		return
	}
	o := checkpoint.Options{ControlPlane: s.ControlPlane, Prefix: s.Prefix}
	s.writeSelection(line)
	line("Scope:     %s, below %s: %s to delete, %d to create, %d to update",
		o.Subject(), s.Prefix, text.Count(s.Deleted, "object"), s.Created, s.Updated)
	rest := s.Unlisted
	for i, g := range s.Groups {
		if i >= textPrefixes {
			rest += g.Deleted + g.Created + g.Updated
			continue
		}
		in := ""
		if g.Namespace != "" {
			in = " in " + g.Namespace
		}
		line("  %6d delete %6d create %6d update  %s%s%s", g.Deleted, g.Created, g.Updated, g.Prefix, g.Resource, in)
	}
	if rest > 0 {
		line("  %s", text.Count(rest, "other"))
	}
	s.writeNeeds(line)
	line("Downtime:  %s", s.downtime(r.Downtime))
}
