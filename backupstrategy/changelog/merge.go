package changelog

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// smallBytes is the size below which a segment is merged with its neighbours.
const smallBytes = 1 << 20

// part is a segment, and the segments whose ranges it contains.
type part struct {
	segmentName
	redundant []segmentName
}

// Merge replaces runs of small segments up to the head with larger ones, and deletes segments that another one contains. It returns the
// number of segments that it deleted.
//
// It takes all steps of a Merger from the beginning of the log, with one request at a time. Damage is reported after the other runs have
// been merged.
func Merge(ctx context.Context, d Directory, s *Signer, keys Keys, h Head) (removed int, err error) {
	var damage error
	m, p := NewMerger(2*FullBytes, 1), Progress{More: true}
	for p.More {
		switch p, err = m.Step(ctx, d, s, keys, h, p); {
		case err != nil && !p.Skipped:
			return p.Removed, err
		case !errors.Is(err, store.ErrNotFound): // another Merge or RemoveBase was first
			damage = cmp.Or(damage, err)
		}
	}
	return p.Removed, damage
}

// partsOf returns the segments that no other one contains, in order. Of two with the same range it keeps the one with the lower name, so
// that two concurrent calls of Merge never delete both.
func partsOf(all []segmentName) []part {
	slices.SortFunc(all, func(a, b segmentName) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(b.to, a.to), cmp.Compare(a.full, b.full))
	})
	var parts []part
	for _, s := range all {
		if last := len(parts) - 1; last >= 0 && s.to <= parts[last].to {
			parts[last].redundant = append(parts[last].redundant, s)
		} else {
			parts = append(parts, part{segmentName: s})
		}
	}
	return parts
}

// runsOf divides parts into runs, each of which becomes one segment. A run does not start with a part that is larger than the rest of it,
// so that a quiet log is not rewritten, and copied to its mirrors, whenever a little is added.
func runsOf(parts []part) [][]part {
	var runs [][]part
	for len(parts) > 0 {
		n, rest := 1, int64(0)
		for n < len(parts) && parts[n].size < smallBytes && parts[n].from <= parts[n-1].to+1 &&
			parts[0].size+rest+parts[n].size <= FullBytes {
			rest += parts[n].size
			n++
		}
		if parts[0].size >= smallBytes || parts[0].size > rest {
			n = 1
		}
		runs, parts = append(runs, parts[:n]), parts[n:]
	}
	return runs
}

// obsolete returns the segments that are deleted when a run is merged.
func obsolete(run []part) (all []segmentName) {
	for _, p := range run {
		all = append(all, p.redundant...)
		if len(run) > 1 {
			all = append(all, p.segmentName)
		}
	}
	return all
}

// unsettledFrom returns the first revision of the small parts at the end, which may still be merged with later ones. If more segments
// follow, the last part always counts, because it may contain them.
func unsettledFrom(parts []part, more bool) int64 {
	i := len(parts) - 1
	switch last := parts[i]; {
	case last.size >= smallBytes && more:
		return last.from
	case last.size >= smallBytes:
		return last.to + 1
	}
	for i > 0 && parts[i-1].size < smallBytes && parts[i].from <= parts[i-1].to+1 {
		i--
	}
	return parts[i].from
}

// Join returns one segment with the revisions of several, which are in the order of Segments and may overlap, but leave no hole. It writes
// nothing, and needs about three times their size in memory. A single segment is returned as it is.
func Join(ctx context.Context, a Archive, s *Signer, keys Keys, id Identity, segments []SegmentInfo) (Segment, error) {
	if len(segments) == 1 {
		content, err := FetchSegment(ctx, a, keys, id, segments[0])
		if err != nil {
			return Segment{}, err
		}
		return Segment{Name: segments[0].Name, Content: content}, nil
	}
	var all []segmentName
	for _, info := range segments {
		n, err := keys.segmentName(info.Name)
		if err != nil {
			return Segment{}, err
		}
		all = append(all, n)
	}
	if len(all) == 0 {
		return Segment{}, errors.New("there are no segments to join")
	}
	return join(ctx, a, s, Head{Identity: id, Stored: -1}, partsOf(all)) // no revision is compared with this head
}

func join(ctx context.Context, a Archive, s *Signer, h Head, run []part) (Segment, error) {
	body := &bodyWriter{frameBytes: maxFrameBytes}
	joined, err := replay(ctx, a, h, run, func(_ Revision, record []byte, _ Chain) (bool, error) {
		body.add(record)
		return true, nil
	})
	if err != nil {
		return Segment{}, err
	}
	return joined.seal(s, body)
}

// replay verifies and visits the revisions of a run, and returns the header of a segment that holds them all.
func replay(ctx context.Context, a Archive, h Head, run []part, visit func(Revision, []byte, Chain) (bool, error)) (header, error) {
	c := cursor{archive: a, id: h.Identity, head: &h, at: run[0].from - 1, visit: visit}
	whole := header{Identity: h.Identity, From: run[0].from}
	for i, p := range run {
		if p.from > c.at+1 {
			return header{}, damaged("revisions %d to %d of log %s are missing", c.at+1, p.from-1, h.LogID)
		}
		loaded, body, err := c.load(ctx, p.signedName)
		if err != nil {
			return header{}, err
		}
		if i == 0 {
			whole.Before = loaded.Before
		}
		if err := c.consume(ctx, p.signedName, loaded, body); err != nil {
			return header{}, err
		}
	}
	whole.To, whole.After, whole.Through = c.at, c.chain, c.through
	return whole, nil
}
