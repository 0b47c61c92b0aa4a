package mirror

import "time"

// day is the period of the daily limit. No copy expires within it, or backdated copies would vanish from the count.
const day = 24 * time.Hour

// Retention says how long a mirror keeps its copies.
type Retention struct {
	// MaxAge counts from the time in a copy's name. Zero keeps all copies.
	MaxAge time.Duration
	// Lock is the Object Lock period, which counts from when a copy was written.
	Lock time.Duration
}

// Expired returns the entries to delete, in their order. Each copy expires by its own age, so no number of newer ones shortens its life.
// The newest complete copy of each lineage never expires, and neither does one that is locked or was written within a day.
func Expired(entries []Entry, r Retention, now time.Time) []Entry {
	if r.MaxAge <= 0 {
		return nil
	}
	newest := map[[3]string]Entry{}
	lineage := func(e Entry) [3]string { return [3]string{e.Name.Namespace, e.Name.Application, e.Name.Lineage} }
	for _, e := range entries {
		if other, found := newest[lineage(e)]; e.Complete && (!found || newestFirst(e, other) < 0) {
			newest[lineage(e)] = e
		}
	}
	var expired []Entry
	for _, e := range entries {
		if newest[lineage(e)].Name != e.Name && now.Sub(e.Name.Time) > r.MaxAge && now.Sub(e.Written) > max(day, r.Lock) {
			expired = append(expired, e)
		}
	}
	return expired
}

// WrittenSince counts the copies of a namespace, complete or not, that the store received after a time.
func WrittenSince(entries []Entry, namespace string, since time.Time) int {
	count := 0
	for _, e := range entries {
		if e.Name.Namespace == namespace && e.Written.After(since) {
			count++
		}
	}
	return count
}
