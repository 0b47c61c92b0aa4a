package changelog

import (
	"context"
	"time"
)

// visitFunc receives a revision, its encoded record, and the chain's value after it. It returns false to stop the
// cursor before that revision.
type visitFunc func(revision Revision, record []byte, chainAfter Chain) (bool, error)

// cursor moves through the segments of one log. Segments may overlap, so it skips the revisions that it has already
// passed. It verifies that each segment continues the chain, which is the running hash over the log's revisions.
type cursor struct {
	archive Archive
	id      Identity
	// head is the end of the log as its writer has recorded it. It is nil if that record is lost.
	head *Head
	// visit is called for each recorded revision after the position.
	visit visitFunc
	// excerpt, if not nil, stands in for the segments that it has.
	excerpt *Excerpt

	// position is the last revision that the cursor has passed.
	position int64
	// chain is the chain's value at the position. It is unknown until a segment has been read, which sets chainKnown.
	chain      Chain
	chainKnown bool
	// through is the time up to which the log is complete, according to the segments that were read to their end.
	through time.Time
	// lastReceived is the latest time of receipt in the segments that were read, including the skipped revisions.
	lastReceived time.Time
	// stopped means that visit has returned false.
	stopped bool

	// The memory of these fields is reused for each segment and each revision.
	content  []byte
	body     bodyReader
	revision Revision
}

// load returns the header and the compressed body of a segment whose name has been verified, or those of its excerpt.
// It does not move the cursor.
func (c *cursor) load(ctx context.Context, name signedName) (segmentHeader, []byte, error) {
	if c.excerpt.find(name) == nil {
		content, err := download(ctx, c.archive, name, c.content)
		if err != nil {
			return segmentHeader{}, nil, err
		}
		c.content = content
		c.remember(ctx, name)
	}

	if excerpt := c.excerpt.find(name); excerpt != nil {
		return parseSegment(c.id, name, excerpt)
	}
	return parseSegment(c.id, name, c.content)
}

// consume visits the revisions of a loaded segment, which must cover the revision after the cursor's position.
func (c *cursor) consume(ctx context.Context, name signedName, header segmentHeader, body []byte) error {
	if err := c.body.reset(body); err != nil {
		return damaged("%s cannot be decompressed: %v", name, err)
	}

	isExcerpt := c.excerpt.find(name) != nil
	chain := header.Before
	lastDecoded := header.From - 1
	for ctx.Err() == nil {
		record, chainAfter, err := c.decodeNext(chain, isExcerpt)
		if err != nil {
			return damaged("%s cannot be decoded after revision %d: %v", name, lastDecoded, err)
		}
		if record == nil {
			return c.finishSegment(name, header, chain)
		}

		if c.revision.Number <= lastDecoded || c.revision.Number > header.To {
			return damaged("%s cannot be decoded after revision %d: %v", name, lastDecoded, errMalformed)
		}

		chainBefore := chain
		chain = chainAfter
		lastDecoded = c.revision.Number
		c.lastReceived = laterOf(c.lastReceived, c.revision.Received)
		if lastDecoded <= c.position {
			continue
		}

		// The revisions between the position and this record had nothing to record.
		if err := c.advance(name, lastDecoded-1, chainBefore); err != nil {
			return err
		}
		accepted, err := c.visit(c.revision, record, chain)
		c.stopped = !accepted
		if err != nil {
			return err
		}
		if c.stopped {
			return nil
		}
		c.position = lastDecoded
		c.chain = chain
	}
	return ctx.Err()
}

// decodeNext decodes the next record into c.revision. It returns the record and the chain's value after it. The record
// is nil at the end of the segment.
func (c *cursor) decodeNext(chainBefore Chain, isExcerpt bool) ([]byte, Chain, error) {
	record, err := c.body.next()
	if err != nil || record == nil {
		return nil, Chain{}, err
	}
	if isExcerpt {
		chainAfter, err := decodeExcerptRecord(record, &c.revision)
		return record, chainAfter, err
	}
	if err := decodeRecord(record, &c.revision); err != nil {
		return nil, Chain{}, err
	}
	return record, chainBefore.next(record), nil
}

// finishSegment moves the cursor to the end of a segment. The chain is the value after the segment's last record.
func (c *cursor) finishSegment(name signedName, header segmentHeader, chain Chain) error {
	if chain != header.After {
		return damaged("the revisions in %s do not match its header", name)
	}
	if err := c.advance(name, header.To, chain); err != nil {
		return err
	}
	c.through = laterOf(c.through, header.Through)
	return nil
}

// advance moves the cursor to a revision, over revisions that had nothing to record. Such revisions do not change the
// chain. The argument chain, which comes from the named segment, must therefore equal the cursor's chain. It must also
// equal the head's chain if the move passes the head's last stored revision.
func (c *cursor) advance(name signedName, to int64, chain Chain) error {
	if c.chainKnown && chain != c.chain {
		return damaged("%s does not continue the segments before it: their histories differ up to revision %d",
			name, c.position)
	}
	if c.head != nil {
		passesHead := c.position <= c.head.Stored && c.head.Stored <= to
		if passesHead && chain != c.head.Chain {
			return damaged("%s does not match the recorded head: their histories differ up to revision %d",
				name, c.head.Stored)
		}
	}

	c.position = to
	c.chain = chain
	c.chainKnown = true
	return nil
}
