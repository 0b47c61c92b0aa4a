package changelog

import (
	"context"
	"time"
)

// cursor moves through the segments of one log. It skips what it has seen, and verifies that the chain continues.
type cursor struct {
	archive Archive
	id      Identity
	head    *Head
	// visit receives each new revision, its record, and the chain's value after it. It returns false to stop before that revision.
	visit func(r Revision, record []byte, after Chain) (bool, error)

	// at is the last revision that is covered. Once a segment has been read, linked is set, and chain is the value there.
	at     int64
	chain  Chain
	linked bool
	// through is the time up to which the segments that were read to their end are complete.
	through time.Time
	// received is the latest time of receipt in the segments that were read, including the revisions that were skipped.
	received time.Time
	stopped  bool

	content  []byte
	body     bodyReader
	revision Revision
}

// load downloads a segment with a verified name. It does not move the cursor.
func (c *cursor) load(ctx context.Context, n signedName) (header, []byte, error) {
	content, err := download(ctx, c.archive, n, c.content)
	if err != nil {
		return header{}, nil, err
	}
	c.content = content
	return parseSegment(c.id, n, content)
}

// consume reads a loaded segment that covers the revision after the cursor.
func (c *cursor) consume(ctx context.Context, n signedName, h header, body []byte) error {
	if err := c.body.reset(body); err != nil {
		return damaged("%s cannot be decompressed: %v", n, err)
	}
	chain, previous := h.Before, h.From-1
	for ctx.Err() == nil {
		record, err := c.next(previous, h.To)
		switch {
		case err != nil:
			return damaged("%s cannot be decoded after revision %d: %v", n, previous, err)
		case record == nil:
			return c.finish(n, h, chain)
		}
		before := chain
		chain, previous = chain.next(record), c.revision.Number
		if c.received = later(c.received, c.revision.Received); previous <= c.at {
			continue
		}
		if err := c.advance(n, previous-1, before); err != nil {
			return err
		}
		more, err := c.visit(c.revision, record, chain)
		if c.stopped = !more; err != nil || c.stopped {
			return err
		}
		c.at, c.chain = previous, chain
	}
	return ctx.Err()
}

// next decodes the next record into c.revision, and checks its number. It returns nil at the end of the segment.
func (c *cursor) next(after, last int64) ([]byte, error) {
	record, err := c.body.next()
	if err != nil || record == nil {
		return nil, err
	}
	if err := decodeRecord(record, &c.revision); err != nil {
		return nil, err
	}
	if c.revision.Number <= after || c.revision.Number > last {
		return nil, errMalformed
	}
	return record, nil
}

func (c *cursor) finish(n signedName, h header, chain Chain) error {
	if chain != h.After {
		return damaged("the revisions in %s do not match its header", n)
	}
	if err := c.advance(n, h.To, chain); err != nil {
		return err
	}
	c.through = later(c.through, h.Through)
	return nil
}

// advance moves over revisions with nothing to record, at which a segment says that the chain has the given value.
func (c *cursor) advance(n signedName, to int64, chain Chain) error {
	if c.linked && chain != c.chain {
		return damaged("%s does not continue the segments before it: their histories differ up to revision %d", n, c.at)
	}
	if h := c.head; h != nil && c.at <= h.Stored && h.Stored <= to && chain != h.Chain {
		return damaged("%s does not match the recorded head: their histories differ up to revision %d", n, h.Stored)
	}
	c.at, c.chain, c.linked = to, chain, true
	return nil
}
