package changelog

import (
	"bytes"
	"context"
	"slices"
)

// maxSegmentExcerptBytes bounds the excerpt of one segment, which is built before its memory is reserved.
const maxSegmentExcerptBytes = 16 << 20

// Excerpt limits the reads of a Log to the keys below a prefix, and remembers those changes of each segment that was
// read. A later read still lists the log and checks its signatures, chain and head, but downloads only new segments.
//
// The content of an Excerpt is trusted, so it must never come from a store. Only one read may use it at a time.
type Excerpt struct {
	// Prefix selects the events. A revision without such events is still delivered, for its number and time.
	Prefix string
	// Reserve is asked for the memory of each new segment. If it is nil, or once it has refused, none is added.
	Reserve func(bytes int64) bool
	// Segments has the excerpt of each segment, by the segment's name, which includes its hash. An excerpt is laid out
	// like a segment, but each record follows the chain's value, which the remaining events no longer give.
	Segments map[string][]byte
}

// selected removes the events of other keys. The Excerpt may be nil.
func (e *Excerpt) selected(events []Event) []Event {
	if e == nil {
		return events
	}
	prefix := []byte(e.Prefix)
	return slices.DeleteFunc(events, func(event Event) bool { return !bytes.HasPrefix(event.Key, prefix) })
}

// find returns the excerpt of a segment, or nil. The Excerpt may be nil.
func (e *Excerpt) find(name signedName) []byte {
	if e == nil {
		return nil
	}
	return e.Segments[name.full]
}

// remember adds the segment that the cursor has just downloaded to the cursor's Excerpt, if there is space. It skips a
// damaged segment. Whether that damage matters depends on the target, so the read of the segment itself reports it.
func (c *cursor) remember(ctx context.Context, name signedName) {
	excerpt := c.excerpt
	if excerpt == nil || excerpt.Reserve == nil {
		return
	}
	content, err := c.excerptOf(ctx, name)
	if err != nil {
		return
	}
	if !excerpt.Reserve(int64(len(name.full) + len(content))) {
		excerpt.Reserve = nil
		return
	}
	if excerpt.Segments == nil {
		excerpt.Segments = map[string][]byte{}
	}
	excerpt.Segments[name.full] = content
}

// excerptOf verifies the whole segment that the cursor has just downloaded, and returns its excerpt.
func (c *cursor) excerptOf(ctx context.Context, name signedName) ([]byte, error) {
	header, body, err := parseSegment(c.id, name, c.content)
	if err != nil {
		return nil, err
	}

	out := &bodyWriter{frameBytes: builderFrameBytes}
	var record []byte
	add := func(revision Revision, _ []byte, chainAfter Chain) (bool, error) {
		revision.Events = c.excerpt.selected(revision.Events)
		if out.compressed+maxRecordSize(revision) > maxSegmentExcerptBytes {
			return false, ErrTooLarge
		}
		record = append(record[:0], chainAfter[:]...)
		record = appendRecord(record, revision)
		out.add(record)
		return true, nil
	}

	// The second cursor borrows the decoder, which takes megabytes.
	whole := cursor{position: header.From - 1, visit: add, body: c.body}
	if err := whole.consume(ctx, name, header, body); err != nil {
		return nil, err
	}
	headerLine := c.content[:len(c.content)-len(body)]
	return out.withHeader(headerLine), nil
}

// decodeExcerptRecord decodes a record of an excerpt, and returns the chain's value after it.
func decodeExcerptRecord(record []byte, revision *Revision) (Chain, error) {
	var chain Chain
	copied := copy(chain[:], record)
	return chain, decodeFields(record[copied:], revision)
}
