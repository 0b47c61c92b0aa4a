package report

import (
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Scope is what a live restore changes.
type Scope struct {
	// ControlPlane is empty unless a single control plane is restored.
	ControlPlane string `json:"controlPlane"`
	// Prefix is the prefix of the restored keys.
	Prefix string `json:"prefix"`
	// Selection is absent unless only a part of the control plane is restored.
	Selection checkpoint.Selection `json:"selection,omitzero"`
	checkpoint.Scope
	// Incomplete means that the restore does not bring back all that was deleted.
	Incomplete bool `json:"incomplete,omitempty"`
	// Suggestions are the restores that bring back what an undelete does not.
	Suggestions []checkpoint.Suggestion `json:"suggestions,omitempty"`
	// WriteSeconds estimates the duration of the writes. The downtime is longer, because it also includes the shutdown
	// and the startup of the API servers.
	WriteSeconds int64 `json:"writeSeconds"`
	// KeepsRunning means that no API server is stopped.
	KeepsRunning bool `json:"keepsRunning,omitempty"`
	// StartupSeconds is how long the slowest of the running API servers took to start, or 0 if that is unknown.
	StartupSeconds int64 `json:"startupSeconds,omitempty"`
	// DowntimeSeconds is the measured downtime. StoppedMilliseconds is the part of that downtime between the shutdown
	// and the startup. Both are 0 until the API servers are ready again.
	DowntimeSeconds     int64 `json:"sleptSeconds,omitempty"`
	StoppedMilliseconds int64 `json:"keptMilliseconds,omitempty"`
}

// These constants are the throughput of a live restore on a slow machine.
const (
	objectsPerSecond = 2000
	bytesPerSecond   = 10 << 20
)

// ShutdownSeconds estimates how long API servers take to stop: their grace period, and the removal of their Pods.
const ShutdownSeconds = pods.ShortGraceSeconds + 3

// ScopeOf returns the scope in a checkpoint, or nil if nothing was compared.
func ScopeOf(cp *checkpoint.Checkpoint) *Scope {
	if cp.Findings == nil || cp.Findings.Scope == nil {
		return nil
	}

	compared := *cp.Findings.Scope
	objects := compared.Deleted + compared.Created + compared.Updated
	return &Scope{
		ControlPlane: cp.ControlPlane,
		Prefix:       cp.Prefix,
		Selection:    cp.Selection,
		Scope:        compared,
		Incomplete:   cp.LeavesRemainder(),
		Suggestions:  cp.Suggestions(),
		// The added second keeps the estimate from being rounded down to zero.
		WriteSeconds: 1 + objects/objectsPerSecond + compared.Bytes/bytesPerSecond,
	}
}

// Restart returns how long the API servers of a finished live restore took to stop and to start, which is at least a
// second. It returns 0 if that was not measured. The Scope may be nil.
func (s *Scope) Restart() time.Duration {
	if s == nil || s.DowntimeSeconds == 0 {
		return 0
	}

	downtime := time.Duration(s.DowntimeSeconds) * time.Second
	stopped := time.Duration(s.StoppedMilliseconds) * time.Millisecond
	return max(time.Second, downtime-stopped)
}

// writeScope writes the part of the text that only a live restore has.
func (r Report) writeScope(line linePrinter) {
	scope := r.Scope
	if scope == nil {
		return
	}

	scope.writeSelection(line)

	options := checkpoint.Options{ControlPlane: scope.ControlPlane, Prefix: scope.Prefix}
	subject := options.Subject()
	if subject != scope.Prefix {
		subject += ", below " + scope.Prefix
	}
	line("Scope:     %s: %s to delete, %d to create, %d to update",
		subject, text.Count(scope.Deleted, "object"), scope.Created, scope.Updated)
	scope.writeGroups(line)
	writeDeletedNames(line, scope.DeletedNames, scope.Deleted)
	scope.writeNeeds(line)

	for _, suggestion := range scope.Suggestions {
		line("Next:      %s:", suggestion.Purpose)
		line("  %s%s", describeSuggestedRestore(suggestion.Selection), r.describeSuggestedMoment(suggestion))
	}
	line("Downtime:  %s", scope.describeDowntime(r.Downtime))
}

func writeDeletedNames(line linePrinter, names []string, total int64) {
	if len(names) > 0 {
		line("  deletes %s", text.SomeOf(names, int(total)))
	}
}

// describeSuggestedRestore says in words what a suggestion restores.
func describeSuggestedRestore(selection checkpoint.Selection) string {
	switch {
	case selection.Undeletes():
		return "undelete " + selection.Objects()
	case selection.AddOnly:
		return "restore " + selection.Objects() + ", only where they are missing"
	}
	return "restore " + selection.Objects()
}

// describeSuggestedMoment continues describeSuggestedRestore with the state to restore. It is empty if the suggested
// undelete finds that state itself.
func (r Report) describeSuggestedMoment(suggestion checkpoint.Suggestion) string {
	isTimeOfThisRestore := r.Recovery != nil && r.Recovery.Requested == suggestion.RecoveryTime
	switch {
	case suggestion.RecoveryRevision > 0:
		return fmt.Sprint(", as of revision ", suggestion.RecoveryRevision)
	case suggestion.RecoveryTime != "" && isTimeOfThisRestore:
		return ", as of " + suggestion.RecoveryTime
	case suggestion.RecoveryTime != "":
		return ", as of " + suggestion.RecoveryTime + " (the last moment before that deletion began)"
	case suggestion.Selection.Undeletes():
		return ""
	}
	return ", from the same Backup"
}

// writeGroups writes the changed objects by resource and namespace.
func (s *Scope) writeGroups(line linePrinter) {
	unlisted := s.Unlisted
	for i, group := range s.Groups {
		if i >= maxTextPrefixes {
			unlisted += group.Deleted + group.Created + group.Updated
			continue
		}

		inNamespace := ""
		if group.Namespace != "" {
			inNamespace = " in " + group.Namespace
		}
		line("  %6d delete %6d create %6d update  %s%s%s",
			group.Deleted, group.Created, group.Updated, group.Prefix, group.Resource, inNamespace)
	}

	if unlisted > 0 {
		line("  %s", text.Count(unlisted, "other"))
	}
}

// describeDowntime returns the measured downtime of a live restore. Before that is known, it returns a forecast from
// the restarts that were measured earlier.
func (s *Scope) describeDowntime(restarts Downtime) string {
	switch {
	case s.DowntimeSeconds > 0:
		return fmt.Sprintf("%s, including %dms for the restore itself",
			formatSeconds(s.DowntimeSeconds), s.StoppedMilliseconds)
	case s.KeepsRunning:
		return "none, because no API server is stopped"
	case restarts.Restores > 0:
		return fmt.Sprintf("about %s, maximum %s, from the API server restarts of %s",
			formatSeconds(s.WriteSeconds+restarts.MedianSeconds),
			formatSeconds(s.WriteSeconds+restarts.MaxSeconds),
			text.Count(restarts.Restores, "earlier restore"))
	case s.StartupSeconds > 0:
		return fmt.Sprintf("about %s, because the running API servers took %s to start",
			formatSeconds(ShutdownSeconds+s.WriteSeconds+s.StartupSeconds), formatSeconds(s.StartupSeconds))
	}
	return "unknown, because no restart of the API servers has been measured; the write takes about " +
		formatSeconds(s.WriteSeconds)
}
