package report

import (
	"fmt"
	"time"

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
	// Suggestions are the restores that bring back what an undelete does not.
	Suggestions []checkpoint.Suggestion `json:"suggestions,omitempty"`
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
		ControlPlane: cp.ControlPlane, Prefix: cp.Prefix, Selection: cp.Selection, Scope: s, Suggestions: cp.Suggestions(),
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
	for _, suggestion := range s.Suggestions {
		line("Next:      %s. Use the options %s", suggestion.Purpose, suggestion.Options())
	}
	line("Downtime:  %s", s.downtime(r.Downtime))
}

// Restart returns how long the API servers of a finished live restore took to stop and to start, or 0 if that was not measured.
func (s *Scope) Restart() time.Duration {
	if s == nil || s.DowntimeSeconds == 0 {
		return 0
	}
	return max(time.Second, time.Duration(s.DowntimeSeconds)*time.Second-time.Duration(s.StoppedMilliseconds)*time.Millisecond)
}

// downtime returns the measured downtime of a live restore, or a forecast from measured restarts.
func (s *Scope) downtime(restarts Downtime) string {
	switch {
	case s.DowntimeSeconds > 0:
		return fmt.Sprintf("%s, including %dms for the snapshot and the write", seconds(s.DowntimeSeconds), s.StoppedMilliseconds)
	case s.KeepsRunning:
		return "none, because no API server is stopped"
	case restarts.Restores > 0:
		return fmt.Sprintf("about %s, maximum %s, from the API server restarts of %s", seconds(s.WriteSeconds+restarts.MedianSeconds),
			seconds(s.WriteSeconds+restarts.MaxSeconds), text.Count(restarts.Restores, "earlier restore"))
	case s.StartupSeconds > 0:
		return fmt.Sprintf("about %s plus the shutdown, because the running API servers took %s to start",
			seconds(s.WriteSeconds+s.StartupSeconds), seconds(s.StartupSeconds))
	}
	return "unknown, because no restart of the API servers has been measured; the write takes about " + seconds(s.WriteSeconds)
}
