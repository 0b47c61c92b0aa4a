package state

import (
	"fmt"
	"strings"
)

// Terminal tells that the restore has ended and its status says so. A final phase alone does not: anybody may write one, and Cozystack's own driver does. What
// counts is the outcome in the record, and that the conditions show it. Where there is no record, there is nothing left to do but for one that is at work.
func Terminal(s Observed) bool {
	switch {
	case !s.Job.Phase.Terminal() || s.Job.Busy:
		return false
	case s.Checkpoint == nil:
		return true
	}
	return Decided(s) && s.Job.Verdict == s.Checkpoint.Outcome.Reason
}

// Decided tells that it is recorded how the restore ends.
func Decided(s Observed) bool { return s.Checkpoint != nil && s.Checkpoint.Outcome != nil }

// Reversible tells that the restore has begun, and that nothing is deleted or written yet.
func Reversible(s Observed) bool {
	return s.Checkpoint != nil && !Decided(s) && !s.Checkpoint.DeleteIntended && !s.Checkpoint.WriteIntended
}

// Overruled tells that somebody wrote a final phase while the restore is at work. It stays as it is until the restore ends, as nobody expects a final phase to
// change back.
func (s Observed) Overruled() bool { return s.Job.Phase.Terminal() && !Terminal(s) }

// GoesOn explains a final phase beside conditions that show work.
func (s Observed) GoesOn() string {
	if !s.Overruled() {
		return ""
	}
	return fmt.Sprintf(". Somebody set status.phase to %s, but the restore goes on to its own end", s.Job.Phase)
}

// "PutPhaseBack" is about a job that has run.

// Cleared tells that the status of a job that has ended does not say so: mostly somebody removed its phase. Run again, it would take the live cluster for one that it
// restored, and old data for the state before.
func (s Observed) Cleared() bool {
	return s.Checkpoint == nil && s.Job.Ran && !Terminal(s) && !s.Job.Deleting
}

// EndedBefore tells that this is not the first time that the end is written.
func (s Observed) EndedBefore() bool { return s.Cleared() || (s.Job.Ran && !s.Job.Busy) }

// Lost tells that this restore still holds the release, although its record was removed: nothing else knows of that hold.
func (s Observed) Lost() bool {
	return s.Checkpoint == nil && s.Release != nil && s.Release.Marked && s.Release.Finalizer
}

// LostNote goes with what ends such a restore, which speaks of a cluster that nobody has touched.
func (s Observed) LostNote() string {
	if !s.Lost() || s.Latched() {
		return ""
	}
	return ". The restore had deleted the cluster before its record was removed" + SuspendedNote(s) + ": create a new RestoreJob"
}

// HoldsJob tells that a finalizer that this controller has to remove keeps the RestoreJob.
func (s Observed) HoldsJob() bool { return s.Job.Finalizer || (s.Job.Deleting && s.Job.StockFinalizer) }

// AsItWas ends the message of a restore that has deleted nothing. That does not mean that a cluster is there: there may have been none, or somebody else deleted it.
func (s Observed) AsItWas() string {
	if s.Cluster == nil {
		return "no EtcdCluster is there, and this restore deleted none"
	}
	return "the cluster was left as it is"
}

// Sentence begins a message with a capital letter.
func Sentence(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// WarningsNote returns the report's warnings as sentences to append to a message.
func (f *RecordFacts) WarningsNote() string {
	if len(f.Warnings) == 0 {
		return ""
	}
	return ". Warning: " + strings.Join(f.Warnings, ". Warning: ")
}
