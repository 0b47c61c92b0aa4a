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

// A summary is what retention can know about a copy without a private key. It is stored in the user metadata of the
// manifest, and is one of these:
//   - the copy's goodstate.Flaw, if it is a safety snapshot or all its control planes are half restored;
//   - summaryUnknown, if the Backup does not record its control planes;
//   - summaryEmpty, if the Backup has no control planes;
//   - a hash of the control planes. If some of them are half restored or not whole, summarySeparator and a hash of
//     their names follow.
const (
	summaryUnknown   = "unknown"
	summaryEmpty     = "empty"
	summarySeparator = "+"
)

// concurrentSummaries is the number of summaries that are read at once.
const concurrentSummaries = 16

func summaryOf(backup backupstrategy.Manifest) string {
	// The state needs no name and no time, because a summary includes neither.
	state := goodstate.New("", time.Time{}, backup.SafetyFor, backup.ControlPlanes)
	switch {
	case state.Flaw != "":
		return string(state.Flaw)
	case state.ControlPlanes == nil:
		return summaryUnknown
	case len(state.ControlPlanes) == 0:
		return summaryEmpty
	}

	// JSON sorts the keys of a map, so the same control planes always have the same hash.
	controlPlanes, _ := json.Marshal(state.ControlPlanes) //nolint:errchkjson // strings always encode
	summary := shortHash(string(controlPlanes))
	incomplete := slices.Clone(state.HalfRestored)
	for _, name := range state.NotWhole {
		incomplete = append(incomplete, "!"+name)
	}
	if len(incomplete) > 0 {
		summary += summarySeparator + shortHash(strings.Join(incomplete, " "))
	}
	return summary
}

// state turns a copy's summary into input for package goodstate. That package decides which copies a recovery needs.
//
// User metadata has no space for a list. So all control planes of the copy count as one control plane, named after the
// summary. Any change to them then looks like a deletion. That makes retention keep more copies, never fewer.
func (e Entry) state() goodstate.State {
	state := goodstate.State{Name: e.Name.String(), Time: e.Name.Time}
	if e.Summary == "" || e.Summary == summaryUnknown {
		return state
	}

	switch e.Summary {
	case summaryEmpty:
		state.ControlPlanes = map[string]string{}
	case string(goodstate.Safety), string(goodstate.HalfRestored):
		state.Flaw = goodstate.Flaw(e.Summary)
	default:
		state.ControlPlanes = map[string]string{e.Summary: ""}
	}
	return state
}

// halfRestoredSet returns a value that stands for the set of half-restored control planes in a copy, or "" if the copy
// has none. The set is not known for an incomplete copy, or if the summary says nothing about control planes.
func (e Entry) halfRestoredSet() (set string, known bool) {
	if !e.Complete {
		return "", false
	}
	state := e.state()
	if state.Flaw == goodstate.HalfRestored {
		return e.Summary, true
	}
	_, set, _ = strings.Cut(e.Summary, summarySeparator)
	return set, state.ControlPlanes != nil
}

// Summarize sets the Summary of the complete copies in each lineage that has an expired copy. It takes the summaries
// from an earlier listing where it can, and reads only the others from the store. After an error, the caller must not
// delete anything.
func (b Bucket) Summarize(ctx context.Context, entries, earlier []Entry, r Retention, now time.Time) error {
	knownSummaries := map[Name]string{}
	for _, entry := range earlier {
		knownSummaries[entry.Name] = entry.Summary
	}
	hasExpiredCopy := map[lineageKey]bool{}
	for _, entry := range Expired(entries, r, now) {
		hasExpiredCopy[lineageOf(entry)] = true
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentSummaries)
	for i := range entries {
		entry := &entries[i]
		entry.Summary = knownSummaries[entry.Name]

		needsSummary := entry.Complete && hasExpiredCopy[lineageOf(*entry)]
		if needsSummary && entry.Summary == "" {
			group.Go(func() error { return b.readSummary(ctx, entry) })
		}
	}
	return group.Wait()
}

// readSummary sets the Summary of an entry. If the manifest has been deleted since the listing, it marks the entry as
// incomplete instead.
func (b Bucket) readSummary(ctx context.Context, entry *Entry) error {
	info, err := b.Store.Head(ctx, b.ManifestKey(entry.Name))
	if errors.Is(err, store.ErrNotFound) {
		entry.Complete = false
		return nil
	}
	if err != nil {
		return err
	}
	entry.Summary = cmp.Or(info.Metadata[metadataSummary], summaryUnknown)
	return nil
}
