package mirror

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
)

// day is the period of a mirror's daily limit: a namespace may add only so many copies in a day. The copies are counted
// in the bucket's listing, so no copy expires within a day after it was written. Otherwise a backdated copy would be
// deleted at once, and would no longer count.
const day = 24 * time.Hour

// Retention says how long a mirror keeps its copies.
type Retention struct {
	// MaxAge counts from the time in a copy's name. Zero keeps all copies.
	MaxAge time.Duration
	// Lock is the Object Lock period, which counts from when a copy was written.
	Lock time.Duration
}

// minStoredTime returns how long an object stays after it was written, whatever its age: while it is locked, and while
// it counts for the daily limit.
func (r Retention) minStoredTime() time.Duration { return max(day, r.Lock) }

// lineageKey identifies a lineage within a mirror.
type lineageKey struct{ namespace, application, lineage string }

func lineageOf(entry Entry) lineageKey {
	return lineageKey{
		namespace:   entry.Name.Namespace,
		application: entry.Name.Application,
		lineage:     entry.Name.Lineage,
	}
}

// Expired returns the entries to delete, in their given order. No number of newer copies makes a copy expire within
// MaxAge. These older copies stay too:
//   - the newest good copies of each lineage, as far as the summaries that Summarize has read identify them;
//   - each lineage's newest complete copy and newest good copy from before MaxAge, which a user needs to go back
//     that far;
//   - a copy that is locked, or that was written within the last day.
func Expired(entries []Entry, r Retention, now time.Time) []Entry {
	if r.MaxAge <= 0 {
		return nil
	}
	goodStates := chooseGoodStates(entries)
	fallbacks := halfRestoredFallbacks(entries, goodStates)

	old := slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return now.Sub(e.Name.Time) <= r.MaxAge })
	oldAndGood := slices.DeleteFunc(slices.Clone(old), func(e Entry) bool { return e.state().Flaw != "" })
	// The newest old copy stays even if it is flawed. A caller without summaries would otherwise write it again.
	newestOld := newestCompleteCopies(old)
	newestOldAndGood := newestCompleteCopies(oldAndGood)

	var expired []Entry
	for _, entry := range old {
		if now.Sub(entry.Written) <= r.minStoredTime() {
			continue
		}

		lineage := lineageOf(entry)
		startsWindow := newestOld[lineage].Name == entry.Name || newestOldAndGood[lineage].Name == entry.Name
		mayBeNewestGood := goodStates[lineage].Needs(entry.Name.String()) || fallbacks[entry.Name]
		if startsWindow || mayBeNewestGood {
			continue
		}
		expired = append(expired, entry)
	}
	return expired
}

// newestCompleteCopies returns the newest complete copy of each lineage.
func newestCompleteCopies(entries []Entry) map[lineageKey]Entry {
	newest := map[lineageKey]Entry{}
	for _, entry := range entries {
		if !entry.Complete {
			continue
		}
		lineage := lineageOf(entry)
		newestSoFar, found := newest[lineage]
		if !found || newestFirst(entry, newestSoFar) < 0 {
			newest[lineage] = entry
		}
	}
	return newest
}

// chooseGoodStates finds, among the complete copies of each lineage, the copies that a recovery may need: the newest
// good copy, and the last copy of each control plane whose deletion may be an accident.
func chooseGoodStates(entries []Entry) map[lineageKey]goodstate.Choice {
	statesByLineage := map[lineageKey][]goodstate.State{}
	for _, entry := range entries {
		if !entry.Complete {
			continue
		}
		lineage := lineageOf(entry)
		statesByLineage[lineage] = append(statesByLineage[lineage], entry.state())
	}

	choices := make(map[lineageKey]goodstate.Choice, len(statesByLineage))
	for lineage, states := range statesByLineage {
		choices[lineage] = goodstate.Choose(states)
	}
	return choices
}

// halfRestoredFallbacks returns the copies that a half-restored control plane may need to go back to. A control plane
// is half restored if a restore has written only some of its keys. One that was recently deleted in that state counts
// too.
//
// A summary does not name control planes, so the exact copy is unknown. The function therefore goes back in time, and
// compares each copy with the next newer one. It keeps the older copy if the newer one has half-restored control planes
// and the two sets differ. It skips a settled copy, unless the newer copy has half-restored control planes.
func halfRestoredFallbacks(entries []Entry, goodStates map[lineageKey]goodstate.Choice) map[Name]bool {
	fallbacks := map[Name]bool{}
	// For each lineage, this is the set of half-restored control planes in the next newer copy.
	setInNewerCopy := map[lineageKey]string{}

	for _, entry := range slices.SortedFunc(slices.Values(entries), newestFirst) {
		set, known := entry.halfRestoredSet()
		if !known {
			continue
		}
		lineage := lineageOf(entry)
		newerSet := setInNewerCopy[lineage]
		newerIsHalfRestored := newerSet != ""

		// A copy is settled if it is so old that a later deletion of its control planes counts as intended.
		settled := !entry.Name.Time.After(goodStates[lineage].Settled)
		if settled && !newerIsHalfRestored {
			continue
		}
		fallbacks[entry.Name] = newerIsHalfRestored && set != newerSet
		setInNewerCopy[lineage] = set
	}
	return fallbacks
}

// WrittenSince counts the copies of a namespace, complete or not, that the store received after a time.
func WrittenSince(entries []Entry, namespace string, since time.Time) int {
	count := 0
	for _, entry := range entries {
		if entry.Name.Namespace == namespace && entry.Written.After(since) {
			count++
		}
	}
	return count
}
