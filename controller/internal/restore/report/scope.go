package report

import (
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Scope is a restore into the running etcd.
type Scope struct {
	ControlPlane string `json:"controlPlane"` // empty where it is not of one alone
	Prefix       string `json:"prefix"`       // of the keys
	checkpoint.Scope
	// WriteSeconds is about how long the writes take. Meanwhile, and while its API servers stop and start, the control plane is away.
	WriteSeconds int64 `json:"writeSeconds"`
	// SleptSeconds is how long it was away, and KeptMilliseconds the part of that in which its API servers neither stopped nor started; 0 until they are back.
	SleptSeconds     int64 `json:"sleptSeconds,omitempty"`
	KeptMilliseconds int64 `json:"keptMilliseconds,omitempty"`
}

// What a write-back manages in a second, on a machine that is not fast.
const (
	objectsPerSecond = 2000
	bytesPerSecond   = 10 << 20
)

// ScopeOf reads it off the record; nil where nothing was compared.
func ScopeOf(rec *checkpoint.Checkpoint) *Scope {
	if rec.Findings == nil || rec.Findings.Scope == nil {
		return nil
	}
	s := *rec.Findings.Scope
	return &Scope{
		ControlPlane: rec.ControlPlane, Prefix: rec.Prefix, Scope: s,
		WriteSeconds: 1 + (s.Vanish+s.Appear+s.Change)/objectsPerSecond + s.Bytes/bytesPerSecond,
	}
}

func (r Report) scope(line printer) {
	s := r.Scope
	if s == nil {
		return
	}
	o := checkpoint.Options{ControlPlane: s.ControlPlane, Prefix: s.Prefix}
	line("Scope:     %s, below %s: %s %s, %d %s, %d %s", o.Subject(), s.Prefix,
		text.Count(s.Vanish, "object"), text.Form(s.Vanish, "vanishes", "vanish"),
		s.Appear, text.Form(s.Appear, "appears", "appear"), s.Change, text.Form(s.Change, "changes", "change"))
	rest := s.Rest
	for i, g := range s.Groups {
		if i >= textPrefixes {
			rest += g.Vanish + g.Appear + g.Change
			continue
		}
		in := ""
		if g.Namespace != "" {
			in = " in " + g.Namespace
		}
		line("  %6d vanish %6d appear %6d change  %s%s%s", g.Vanish, g.Appear, g.Change, g.Prefix, g.Resource, in)
	}
	if rest > 0 {
		line("  %s", text.Count(rest, "other"))
	}
	switch {
	case s.SleptSeconds > 0:
		line("Away:      %ds, of which all but %dms was the stop and the start of its API servers", s.SleptSeconds, s.KeptMilliseconds)
	case o.Pauses():
		line("Away:      about %d s, and for as long as its API servers take to stop and start", s.WriteSeconds)
	}
}
