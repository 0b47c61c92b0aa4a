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
	// maxStepSegments is the number of segments that one step lists. At the shortest flush interval, a writer stores
	// about that many in an hour.
	maxStepSegments = 400
	// minStepSegments is the number of segments that a step lists at least. splitIntoRuns can leave several small
	// segments in a row unmerged. A step must list more than those, or it would get no further.
	minStepSegments = 32
)

// Merger replaces runs of small segments with larger segments, and deletes the segments that another segment contains.
// It works in bounded steps, and serves any number of logs at once. A part is a segment that no other segment contains,
// and a run is a sequence of neighbouring parts that become one segment.
//
// A segment is deleted only after a segment that contains it has been read back from the store and verified. A step
// can therefore be interrupted at any request, and can run beside readers, writers, pruning and another Merger.
type Merger struct {
	// parallelRequests is the number of requests that one step makes at once.
	parallelRequests int
	// memory limits the size of the segments that all steps hold together to about memoryBytes.
	memoryBytes int64
	memory      *semaphore.Weighted
	// decoding lets only one step at a time decompress, which takes several times the memory of the segments. A step
	// makes no request while it holds this lock.
	decoding sync.Mutex
}

// NewMerger returns a Merger whose steps together hold about memoryBytes of segments.
// Each step makes up to the given number of requests at once.
func NewMerger(memoryBytes int64, requests int) *Merger {
	return &Merger{
		parallelRequests: max(requests, 1),
		memoryBytes:      memoryBytes,
		memory:           semaphore.NewWeighted(memoryBytes),
	}
}

// Progress says how far a log has been merged. The zero value is the beginning of the log.
type Progress struct {
	// From is the revision at which the next step begins to list. It is the only field that needs to be saved. A value
	// that is too low only costs listings.
	From int64
	// More means that another step has work to do.
	More bool
	// Skipped means that the last step has left a run unmerged, because one of its segments is damaged or gone.
	Skipped bool
	// Blocked means that the last step has stopped, because the bucket would only hide the replaced segments behind
	// delete markers. Merging would then add a copy of the log and a delete marker for each segment, and free nothing.
	// The next step tries the same deletion again.
	Blocked bool
	// Removed counts the segments that were deleted.
	Removed int

	// timeouts counts the steps that have timed out. Each timeout halves the number of segments that the following
	// steps list, until the log is merged.
	timeouts int
	// lastDeleted is the name of one of the segments that the last step has deleted. If the store still lists that
	// segment, the next step fails instead of merging the same run again and again.
	lastDeleted string
}

// Step merges the next run of segments up to the head. It returns the Progress for the next step, even together with
// an error. After an error the step must be repeated, unless Skipped is set.
func (m *Merger) Step(ctx context.Context, d Directory, s *Signer, keys Keys, h Head, p Progress) (Progress, error) {
	p.More = true
	p.Skipped = false
	err := m.mergeNextRun(ctx, d, s, keys, h, &p)

	if errors.Is(err, errVersionKept) {
		p.Blocked = true
		p.More = false
		err = nil
	} else if err == nil {
		p.Blocked = false
	}

	switch {
	case !p.More:
		p.timeouts = 0
	case errors.Is(err, context.DeadlineExceeded):
		p.timeouts++
	}
	return p, err
}

// mergeNextRun merges the first run after progress.From that has segments to replace, and updates the progress. It
// lists the segments, stores and verifies the merged segment, and then deletes the segments that are replaced.
func (m *Merger) mergeNextRun(
	ctx context.Context, dir Directory, signer *Signer, keys Keys, head Head, progress *Progress,
) error {
	if !signer.public.Equal(keys[signer.id]) {
		return terminalError(backupsv1alpha1.ReasonChangeLogUntrusted, ErrUntrusted,
			"the signing key %s is not among the trusted public keys, so no reader would accept a merged segment",
			signer.id)
	}

	parts, truncated, err := listNextParts(ctx, dir, keys, head, *progress)
	if err != nil {
		return err
	}
	deletedBefore := progress.lastDeleted
	progress.lastDeleted = ""

	runs := splitIntoRuns(parts)
	retriesDeletion := progress.Blocked && slices.ContainsFunc(parts, part.hasRedundant)
	if retriesDeletion {
		// With each part in a run of its own, the step only deletes, and stores no further segment.
		runs = slices.Collect(slices.Chunk(parts, 1))
	}
	runIndex := slices.IndexFunc(runs, hasReplacedSegments)
	if runIndex < 0 {
		progress.More = truncated
		if len(parts) > 0 {
			progress.From = firstUnsettledRevision(parts, truncated)
		}
		return nil
	}

	run := runs[runIndex]
	replaced := replacedSegments(run)
	stillListed := slices.ContainsFunc(replaced, func(name segmentName) bool { return name.full == deletedBefore })
	if stillListed {
		return fmt.Errorf("the store still lists the deleted segments of log %s from revision %d",
			head.LogID, run[0].from)
	}

	kept, err := m.storeAndVerify(ctx, dir, signer, head, run)
	if err != nil {
		damagedOrGone := errors.Is(err, ErrDamaged) || errors.Is(err, store.ErrNotFound)
		if damagedOrGone {
			progress.From = run[len(run)-1].to + 1
			progress.Skipped = true
		}
		return err
	}

	justWritten := ""
	if len(run) > 1 {
		justWritten = kept.full
	}
	deleteSegment := replacedSegmentDeleter(ctx, dir, justWritten)
	removed, err := m.runRequests(ctx, len(replaced), func(ctx context.Context, i int) error {
		return deleteSegment(ctx, replaced[i].full)
	})
	progress.Removed += removed
	if err != nil {
		return err
	}
	progress.lastDeleted = replaced[0].full

	runs[runIndex] = []part{{segmentName: kept}}
	progress.More = truncated || retriesDeletion || slices.ContainsFunc(runs, hasReplacedSegments)
	if progress.More {
		// The next step must list the runs that follow the merged run again.
		runs = runs[:runIndex+1]
	}
	progress.From = firstUnsettledRevision(slices.Concat(runs...), progress.More)
	return nil
}

// listNextParts lists the segments for one step. It reports truncated if it has stopped at the limit for a step.
func listNextParts(
	ctx context.Context, archive Archive, keys Keys, head Head, progress Progress,
) (parts []part, truncated bool, err error) {
	if progress.From > head.Stored {
		return nil, false, nil
	}
	halvedForEachTimeout := maxStepSegments >> progress.timeouts
	limit := max(halvedForEachTimeout, minStepSegments)

	// According to the head, there are segments from progress.From on. A store that lists none may have misunderstood
	// where to begin, so the log is then listed again from its beginning, which is revision 0.
	listingStarts := []int64{progress.From}
	if progress.From != 0 {
		listingStarts = append(listingStarts, 0)
	}

	var found []segmentName
	for _, start := range listingStarts {
		for segment, err := range listSegmentNames(ctx, skipSegmentsBefore(archive, head.LogID, start), head.LogID) {
			if err != nil {
				return nil, false, err
			}
			if segment.from > head.Stored {
				return groupIntoParts(found), false, nil
			}
			if len(found) == limit {
				return groupIntoParts(found), true, nil
			}

			inRange := segment.from >= progress.From && segment.to <= head.Stored
			if inRange && keys.hasSigned(segment.signedName) {
				found = append(found, segment)
			}
		}
		if len(found) > 0 {
			break
		}
	}
	return groupIntoParts(found), false, nil
}

// storeAndVerify makes sure that the store has one intact segment with all revisions of a run, and returns its name.
// A run of several parts is joined and stored first. In either case, the segment is read from the store and verified.
func (m *Merger) storeAndVerify(
	ctx context.Context, dir Directory, signer *Signer, head Head, run []part,
) (segmentName, error) {
	// A step reserves at most half of the memory, so that a single large segment need not wait for all other steps.
	var reserved int64
	for _, member := range run {
		reserved += member.size
	}
	reserved = min(reserved, m.memoryBytes/2)
	if err := m.memory.Acquire(ctx, reserved); err != nil {
		return segmentName{}, fmt.Errorf("wait for the memory to merge: %w", err)
	}
	defer m.memory.Release(reserved)

	kept := run[0].segmentName
	if len(run) > 1 {
		joined, err := m.storeJoined(ctx, dir, signer, head, run)
		if err != nil {
			return segmentName{}, err
		}
		kept = joined
	}

	if err := m.verifyStored(ctx, dir, head, kept); err != nil {
		return segmentName{}, err
	}
	return kept, nil
}

// storeJoined joins the parts of a run into a new segment, stores it, and returns its name.
func (m *Merger) storeJoined(
	ctx context.Context, dir Directory, signer *Signer, head Head, run []part,
) (segmentName, error) {
	var joined Segment
	err := m.downloadAndDecode(ctx, dir, run, func(inMemory Archive) error {
		var err error
		joined, err = joinRun(ctx, inMemory, signer, head, run)
		return err
	})
	if err != nil {
		return segmentName{}, err
	}

	name, err := signer.Keys().verifySegmentName(joined.Name)
	if err != nil {
		return segmentName{}, err
	}
	if err := dir.Put(ctx, joined.Name, joined.Content); err != nil {
		return segmentName{}, err
	}
	return name, nil
}

// verifyStored reads a segment from the store, and verifies all its revisions.
func (m *Merger) verifyStored(ctx context.Context, archive Archive, head Head, name segmentName) error {
	run := []part{{segmentName: name}}
	acceptAll := func(Revision, []byte, Chain) (bool, error) { return true, nil }

	return m.downloadAndDecode(ctx, archive, run, func(inMemory Archive) error {
		_, err := replayRun(ctx, inMemory, head, run, acceptAll)
		return err
	})
}

// downloadAndDecode downloads parts, and then calls decode with an Archive that holds them in memory. Only one call of
// decode runs at a time.
func (m *Merger) downloadAndDecode(
	ctx context.Context, archive Archive, parts []part, decode func(inMemory Archive) error,
) error {
	inMemory := downloadedParts{Archive: archive, parts: parts, contents: make([][]byte, len(parts))}
	_, err := m.runRequests(ctx, len(parts), func(ctx context.Context, i int) error {
		content, err := download(ctx, archive, parts[i].signedName, nil)
		if err != nil {
			return err
		}
		inMemory.contents[i] = content
		return nil
	})
	if err != nil {
		return err
	}

	m.decoding.Lock()
	defer m.decoding.Unlock()
	return decode(inMemory)
}

// runRequests calls request for each index below count, several at once, until a call fails. It returns how many calls
// have succeeded.
func (m *Merger) runRequests(
	ctx context.Context, count int, request func(ctx context.Context, i int) error,
) (int, error) {
	var started, succeeded atomic.Int64
	group, ctx := errgroup.WithContext(ctx)

	work := func() error {
		for {
			index := int(started.Add(1)) - 1
			if index >= count {
				return nil
			}
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := request(ctx, index); err != nil {
				return err
			}
			succeeded.Add(1)
		}
	}
	for range min(count, m.parallelRequests) {
		group.Go(work)
	}

	err := group.Wait()
	return int(succeeded.Load()), err
}

// downloadedParts is an Archive that serves parts from memory. It cannot open any other object.
type downloadedParts struct {
	Archive
	parts []part
	// contents holds the content of each part, at the index of the part.
	contents [][]byte
}

// Open implements Archive.
func (d downloadedParts) Open(_ context.Context, name string) (io.ReadCloser, error) {
	i := slices.IndexFunc(d.parts, func(p part) bool { return p.full == name })
	return io.NopCloser(bytes.NewReader(d.contents[i])), nil
}
