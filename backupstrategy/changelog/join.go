package changelog

import (
	"context"
	"errors"
)

// Join returns one segment with the revisions of several segments. The segments must be in the order in which Segments
// yields them. They may overlap, but no revision may be missing between them. A single segment is returned as it is.
//
// Join writes nothing, and needs about three times the size of the segments in memory.
func Join(ctx context.Context, a Archive, s *Signer, keys Keys, id Identity, segments []SegmentInfo) (Segment, error) {
	if len(segments) == 0 {
		return Segment{}, errors.New("there are no segments to join")
	}
	if len(segments) == 1 {
		content, err := FetchSegment(ctx, a, keys, id, segments[0])
		if err != nil {
			return Segment{}, err
		}
		return Segment{Name: segments[0].Name, Content: content}, nil
	}

	var names []segmentName
	for _, segment := range segments {
		name, err := keys.verifySegmentName(segment.Name)
		if err != nil {
			return Segment{}, err
		}
		names = append(names, name)
	}

	// Join has no head to compare the chain with. No segment covers revision -1, so this head is never compared.
	noHead := Head{Identity: id, Stored: -1}
	return joinRun(ctx, a, s, noHead, groupIntoParts(names))
}

// joinRun returns a new signed segment with the revisions of a run, which is a sequence of neighbouring segments.
func joinRun(ctx context.Context, archive Archive, signer *Signer, head Head, run []part) (Segment, error) {
	body := &bodyWriter{frameBytes: maxFrameBytes}
	addRecord := func(_ Revision, record []byte, _ Chain) (bool, error) {
		body.add(record)
		return true, nil
	}

	header, err := replayRun(ctx, archive, head, run, addRecord)
	if err != nil {
		return Segment{}, err
	}
	return header.seal(signer, body)
}

// replayRun verifies and visits the revisions of a run. It returns the header of a segment that holds them all.
func replayRun(ctx context.Context, archive Archive, head Head, run []part, visit visitFunc) (segmentHeader, error) {
	runCursor := cursor{
		archive:  archive,
		id:       head.Identity,
		head:     &head,
		visit:    visit,
		position: run[0].from - 1,
	}
	joined := segmentHeader{Identity: head.Identity, From: run[0].from}

	for i, member := range run {
		if member.from > runCursor.position+1 {
			return segmentHeader{}, damaged("revisions %d to %d of log %s are missing",
				runCursor.position+1, member.from-1, head.LogID)
		}
		header, body, err := runCursor.load(ctx, member.signedName)
		if err != nil {
			return segmentHeader{}, err
		}
		if i == 0 {
			joined.Before = header.Before
		}
		if err := runCursor.consume(ctx, member.signedName, header, body); err != nil {
			return segmentHeader{}, err
		}
	}

	joined.To = runCursor.position
	joined.After = runCursor.chain
	joined.Through = runCursor.through
	return joined, nil
}
