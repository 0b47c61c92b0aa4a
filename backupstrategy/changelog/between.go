package changelog

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
)

const (
	// revisionDigits is the width of a revision in a segment's name.
	revisionDigits = 19
	// maxBlocks bounds the listings for one range, apart from those that look for the start of its first segment.
	maxBlocks = 4
)

// Between returns a view of an archive in which a log has only the trusted segments with a revision after a first one, up to a last one.
// Listing them takes no longer in an old log than in a new one, unless the first of them is missing.
func Between(a Archive, keys Keys, after, to int64) Archive {
	return between{Archive: a, keys: keys, first: after + 1, last: to}
}

type between struct {
	Archive
	keys        Keys
	first, last int64
}

// block is the revisions that share all but their last digits. The segments that start in it share a prefix, which any store can list.
type block struct {
	start, size uint64
	digits      int
}

func blockOf(revision int64, digits int) block {
	b := block{size: 1, digits: digits}
	for range digits {
		b.size *= 10
	}
	b.start = uint64(revision) - uint64(revision)%b.size
	return b
}

func (b block) prefix() string {
	return fmt.Sprintf("%0*d", revisionDigits, b.start)[:revisionDigits-b.digits]
}

// List implements Archive.
func (v between) List(ctx context.Context, prefix string) iter.Seq2[Entry, error] {
	if logID, isDir := strings.CutSuffix(prefix, "/"); !isDir || checkLogID(logID) != nil {
		return v.Archive.List(ctx, prefix)
	}
	return func(yield func(Entry, error) bool) {
		if err := v.list(ctx, prefix, func(e Entry) bool { return yield(e, nil) }); err != nil {
			yield(Entry{}, err)
		}
	}
}

func (v between) list(ctx context.Context, dir string, yield func(Entry) bool) error {
	if v.first > v.last {
		return nil
	}
	b := blockOf(v.first, 0)
	for (uint64(v.last)-b.start)/b.size >= maxBlocks {
		b = blockOf(v.first, b.digits+1)
	}
	found, err := v.in(ctx, dir, b, v.last)
	// A merged segment may start long before the first revision, so ever larger blocks are listed until one has it.
	for wider := b; err == nil && wider.start > 0 && !slices.ContainsFunc(found, v.hasFirst); {
		narrower := wider
		if wider = blockOf(v.first, wider.digits+1); wider.start < narrower.start {
			var earlier []Entry
			earlier, err = v.in(ctx, dir, wider, int64(narrower.start)-1)
			found = append(earlier, found...)
		}
	}
	for ; err == nil; found, err = v.in(ctx, dir, b, v.last) {
		for _, e := range found {
			if !yield(e) {
				return nil
			}
		}
		if b.start += b.size; b.start > uint64(v.last) {
			break
		}
	}
	return err
}

// in returns the segments that start in a block, at or before a revision, and do not end before the view's first revision. It skips forged
// names, which could otherwise fill the memory or hide a genuine segment.
func (v between) in(ctx context.Context, dir string, b block, last int64) (found []Entry, _ error) {
	for n, err := range names(ctx, v.Archive, dir+b.prefix(), segmentExtension) {
		s, ok := parseSegmentName(n)
		if err != nil || ok && s.from > last {
			return found, err
		}
		if ok && s.to >= v.first && v.keys.signed(n) {
			found = append(found, Entry{Name: n.full, Size: n.size})
		}
	}
	return found, nil
}

// hasFirst reports whether a segment that in has returned includes the first revision.
func (v between) hasFirst(e Entry) bool {
	from, _, _ := SegmentRange(e.Name)
	return from <= v.first
}
