package changelog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	// maxStepSegments is the number of segments that one step looks at. It is an hour at the shortest flush interval.
	maxStepSegments = 400
	// minStepSegments is more than the small segments that runsOf can leave in a row, so that each step gets further.
	minStepSegments = 32
)

// Merger replaces runs of small segments with larger ones, and deletes segments that another one contains. It works in bounded steps, and
// serves any number of logs at once.
//
// A segment is deleted only after one that contains it has been read back from the store and verified. A step can therefore be
// interrupted at any request, and can run beside readers, writers, pruning and another Merger.
type Merger struct {
	requests    int
	memoryBytes int64
	memory      *semaphore.Weighted
	// decoding lets one step at a time decompress, which takes several times the memory of its segments. No request is made meanwhile.
	decoding sync.Mutex
}

// NewMerger returns a Merger whose steps together hold about memoryBytes of segments.
// Each step makes up to the given number of requests at once.
func NewMerger(memoryBytes int64, requests int) *Merger {
	return &Merger{requests: max(requests, 1), memoryBytes: memoryBytes, memory: semaphore.NewWeighted(memoryBytes)}
}

// Progress is how far a log has been merged. The zero value is its beginning.
type Progress struct {
	// From is the revision at which the next step begins to list. It is all that needs to be saved. A lower value only costs listings.
	From int64
	// More means that another step has work to do.
	More bool
	// Skipped means that the last step has left a run as it is, because one of its segments is damaged or gone.
	Skipped bool
	// Removed counts the segments that were deleted.
	Removed int

	timeouts int    // each halves the segments of a step, until the log is merged
	deleted  string // one of the segments that the last step has deleted
}

// Step merges the next run of segments up to the head, and returns the Progress for the next step, also with an error. After an error
// the step must be repeated, unless Skipped is set.
func (m *Merger) Step(ctx context.Context, d Directory, s *Signer, keys Keys, h Head, p Progress) (Progress, error) {
	p.More, p.Skipped = true, false
	err := m.step(ctx, d, s, keys, h, &p)
	switch {
	case !p.More:
		p.timeouts = 0
	case errors.Is(err, context.DeadlineExceeded):
		p.timeouts++
	}
	return p, err
}

func (m *Merger) step(ctx context.Context, d Directory, s *Signer, keys Keys, h Head, p *Progress) error {
	if !s.public.Equal(keys[s.id]) {
		return failure(backupsv1alpha1.ReasonChangeLogUntrusted, ErrUntrusted,
			"the signing key %s is not among the trusted public keys, so no reader would accept a merged segment", s.id)
	}
	parts, truncated, err := nextParts(ctx, d, keys, h, *p)
	if err != nil {
		return err
	}
	deleted, runs := p.deleted, runsOf(parts)
	p.deleted = ""
	hasWork := func(run []part) bool { return len(obsolete(run)) > 0 }
	i := slices.IndexFunc(runs, hasWork)
	if i < 0 {
		if p.More = truncated; len(parts) > 0 {
			p.From = unsettledFrom(parts, truncated)
		}
		return nil
	}
	run, replaced := runs[i], obsolete(runs[i])
	if slices.ContainsFunc(replaced, func(n segmentName) bool { return n.full == deleted }) {
		return fmt.Errorf("the store still lists the deleted segments of log %s from revision %d", h.LogID, run[0].from)
	}
	kept, err := m.store(ctx, d, s, h, run)
	if errors.Is(err, ErrDamaged) || errors.Is(err, store.ErrNotFound) {
		p.From, p.Skipped = run[len(run)-1].to+1, true
	}
	if err != nil {
		return err
	}
	remove := d.Delete
	if len(run) > 1 {
		remove = deleterFor(ctx, d, kept.full)
	}
	done, err := m.each(ctx, len(replaced), func(ctx context.Context, i int) error { return remove(ctx, replaced[i].full) })
	if p.Removed += done; err != nil {
		return err
	}
	runs[i], p.deleted = []part{{segmentName: kept}}, replaced[0].full
	if p.More = truncated || slices.ContainsFunc(runs, hasWork); p.More {
		runs = runs[:i+1]
	}
	p.From = unsettledFrom(slices.Concat(runs...), p.More)
	return nil
}

// nextParts lists the segments for one step, and reports whether more follow.
func nextParts(ctx context.Context, a Archive, keys Keys, h Head, p Progress) (parts []part, truncated bool, err error) {
	if p.From > h.Stored {
		return nil, false, nil
	}
	var found []segmentName
	// The head says that there are segments, so a store that lists none may have misunderstood where to begin.
	for _, from := range slices.Compact([]int64{p.From, 0}) {
		for n, err := range segmentNames(ctx, skipping(a, h.LogID, from), h.LogID) {
			switch {
			case err != nil:
				return nil, false, err
			case n.from > h.Stored:
				return partsOf(found), false, nil
			case len(found) == max(maxStepSegments>>p.timeouts, minStepSegments):
				return partsOf(found), true, nil
			case n.from >= p.From && n.to <= h.Stored && keys.signed(n.signedName):
				found = append(found, n)
			}
		}
		if len(found) > 0 {
			break
		}
	}
	return partsOf(found), false, nil
}

// store returns the one segment that holds all revisions of a run, after it has read it from the store and verified it.
func (m *Merger) store(ctx context.Context, d Directory, s *Signer, h Head, run []part) (kept segmentName, err error) {
	var size int64
	for _, p := range run {
		size = min(size+p.size, m.memoryBytes/2) // a single large segment must not have to wait for all other steps
	}
	if err := m.memory.Acquire(ctx, size); err != nil {
		return kept, fmt.Errorf("wait for the memory to merge: %w", err)
	}
	defer m.memory.Release(size)
	if kept = run[0].segmentName; len(run) > 1 {
		var merged Segment
		err := m.decode(ctx, d, run, func(a Archive) (err error) {
			merged, err = join(ctx, a, s, h, run)
			return err
		})
		if err != nil {
			return kept, err
		}
		if kept, err = s.Keys().segmentName(merged.Name); err != nil {
			return kept, err
		}
		if err := d.Put(ctx, merged.Name, merged.Content); err != nil {
			return kept, err
		}
	}
	stored := []part{{segmentName: kept}}
	return kept, m.decode(ctx, d, stored, func(a Archive) error {
		_, err := replay(ctx, a, h, stored, func(Revision, []byte, Chain) (bool, error) { return true, nil })
		return err
	})
}

// decode downloads parts, and then calls use with an Archive that has them in memory.
func (m *Merger) decode(ctx context.Context, a Archive, parts []part, use func(Archive) error) error {
	all := downloaded{Archive: a, parts: parts, contents: make([][]byte, len(parts))}
	_, err := m.each(ctx, len(parts), func(ctx context.Context, i int) (err error) {
		all.contents[i], err = download(ctx, a, parts[i].signedName, nil)
		return err
	})
	if err != nil {
		return err
	}
	m.decoding.Lock()
	defer m.decoding.Unlock()
	return use(all)
}

// each makes n requests, several at once, until one fails. It returns how many have succeeded.
func (m *Merger) each(ctx context.Context, n int, request func(ctx context.Context, i int) error) (int, error) {
	var next, done atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for range min(n, m.requests) {
		group.Go(func() error {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := ctx.Err(); err != nil {
					return err
				}
				if err := request(ctx, i); err != nil {
					return err
				}
				done.Add(1)
			}
			return nil
		})
	}
	err := group.Wait()
	return int(done.Load()), err
}

// downloaded is an Archive that opens only its parts.
type downloaded struct {
	Archive
	parts    []part
	contents [][]byte
}

// Open implements Archive.
func (d downloaded) Open(_ context.Context, name string) (io.ReadCloser, error) {
	i := slices.IndexFunc(d.parts, func(p part) bool { return p.full == name })
	return io.NopCloser(bytes.NewReader(d.contents[i])), nil
}
