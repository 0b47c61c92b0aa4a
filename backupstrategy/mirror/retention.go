package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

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
// Of each lineage, the newest complete copy never expires, nor do the newest good ones, as far as Summarize has told them apart. Neither
// does a copy that is locked or was written within a day.
func Expired(entries []Entry, r Retention, now time.Time) []Entry {
	if r.MaxAge <= 0 {
		return nil
	}
	newest, states := map[lineageKey]Entry{}, map[lineageKey][]goodstate.State{}
	for _, e := range entries {
		if !e.Complete {
			continue
		}
		l := lineageOf(e)
		if other, found := newest[l]; !found || newestFirst(e, other) < 0 {
			newest[l] = e
		}
		states[l] = append(states[l], e.state())
	}
	good := make(map[lineageKey]goodstate.Choice, len(states))
	for l := range states {
		good[l] = goodstate.Choose(states[l])
	}
	fallbacks := fallbacksOf(entries, good)
	var expired []Entry
	for _, e := range entries {
		old := now.Sub(e.Name.Time) > r.MaxAge && now.Sub(e.Written) > max(day, r.Lock)
		l := lineageOf(e)
		needed := newest[l].Name == e.Name || good[l].Needs(e.Name.String()) || fallbacks[e.Name]
		if old && !needed {
			expired = append(expired, e)
		}
	}
	return expired
}

// fallbacksOf returns the copies that may hold the newest good state of a control plane that is half restored, or was so
// until a recent deletion. A summary names no control plane. So these are the last copies before each change of the
// half-restored ones, back to a copy that has none.
func fallbacksOf(entries []Entry, good map[lineageKey]goodstate.Choice) map[Name]bool {
	fallbacks := map[Name]bool{}
	halfRestoredInNewer := map[lineageKey]string{}
	for _, e := range slices.SortedFunc(slices.Values(entries), newestFirst) {
		halfRestored, known := e.halfRestored()
		if !known {
			continue
		}
		lineage := lineageOf(e)
		newer := halfRestoredInNewer[lineage]
		if newer == "" && !e.Name.Time.After(good[lineage].Settled) {
			continue
		}
		fallbacks[e.Name] = newer != "" && halfRestored != newer
		halfRestoredInNewer[lineage] = halfRestored
	}
	return fallbacks
}

// halfRestored returns a value that stands for the half-restored control planes of a copy, or "" if it has none.
func (e Entry) halfRestored() (value string, known bool) {
	if !e.Complete {
		return "", false
	}
	s := e.state()
	if s.Flaw == goodstate.HalfRestored {
		return e.Summary, true
	}
	_, value, _ = strings.Cut(e.Summary, summarySeparator)
	return value, s.ControlPlanes != nil
}

type lineageKey [3]string

func lineageOf(e Entry) lineageKey {
	return lineageKey{e.Name.Namespace, e.Name.Application, e.Name.Lineage}
}

// A summary is what retention knows of a copy without a private key: its flaw, one of these values, or a hash of its control planes.
// If some of those are half restored, the separator and a hash of their names follow.
const (
	summarySeparator = "+"

	summaryEmpty   = "empty"
	summaryUnknown = "unknown"
)

func summaryOf(m backupstrategy.Manifest) string {
	switch s := goodstate.New("", time.Time{}, m.SafetyFor, m.ControlPlanes); {
	case s.Flaw != "":
		return string(s.Flaw)
	case s.ControlPlanes == nil:
		return summaryUnknown
	case len(s.ControlPlanes) == 0:
		return summaryEmpty
	default:
		sorted, _ := json.Marshal(s.ControlPlanes) //nolint:errchkjson // strings always encode
		summary := shortHash(string(sorted))
		if len(s.HalfRestored) > 0 {
			summary += summarySeparator + shortHash(strings.Join(s.HalfRestored, " "))
		}
		return summary
	}
}

// state counts all control planes of a copy as one, because user metadata has no space for a list. Any change then looks like a deletion,
// which keeps more copies, and never fewer.
func (e Entry) state() goodstate.State {
	s := goodstate.State{Name: e.Name.String(), Time: e.Name.Time}
	switch e.Summary {
	case "", summaryUnknown:
	case summaryEmpty:
		s.ControlPlanes = map[string]string{}
	case string(goodstate.Safety), string(goodstate.HalfRestored):
		s.Flaw = goodstate.Flaw(e.Summary)
	default:
		s.ControlPlanes = map[string]string{e.Summary: ""}
	}
	return s
}

// concurrentSummaries is the number of summaries that are read at once.
const concurrentSummaries = 16

// Summarize sets the Summary of the complete copies in each lineage that has a copy older than MaxAge. It reads only those that an earlier
// listing lacks. After an error, nothing may be deleted.
func (b Bucket) Summarize(ctx context.Context, entries, earlier []Entry, r Retention, now time.Time) error {
	known, expiring := map[Name]string{}, map[lineageKey]bool{}
	for _, e := range earlier {
		known[e.Name] = e.Summary
	}
	for _, e := range Expired(entries, r, now) {
		expiring[lineageOf(e)] = true
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentSummaries)
	for i := range entries {
		e := &entries[i]
		if e.Summary = known[e.Name]; e.Summary == "" && e.Complete && expiring[lineageOf(*e)] {
			group.Go(func() error { return b.summarize(ctx, e) })
		}
	}
	return group.Wait()
}

func (b Bucket) summarize(ctx context.Context, e *Entry) error {
	info, err := b.Store.Head(ctx, b.ManifestKey(e.Name))
	switch {
	case errors.Is(err, store.ErrNotFound):
		e.Complete = false
	case err != nil:
		return err
	default:
		e.Summary = cmp.Or(info.Metadata[metadataSummary], summaryUnknown)
	}
	return nil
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
