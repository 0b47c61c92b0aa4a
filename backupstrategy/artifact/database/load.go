package database

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// load reads a page into the buffer for its depth, and records it as reached. It fails if the page was reached before,
// or is on the free list.
func (d *database) load(id uint64, depth int) (*page, error) {
	p, err := d.read(id, depth)
	if err != nil {
		return nil, err
	}

	span := uint64(len(p.data)) / uint64(d.meta.pageSize) //nolint:gosec // positive
	for i := id; i < id+span; i++ {
		if d.reached.has(i) {
			return nil, damagedAt(d.offset(i), "page %d is reached twice", i)
		}
		if d.free.has(i) {
			return nil, damagedAt(d.offset(i), "page %d is in use and on the free list", i)
		}
		d.reached.set(i)
		d.reachedCount++
	}
	return p, nil
}

// read reads a page and its overflow pages into the buffer for a depth. The page is valid until the next read at that
// depth.
func (d *database) read(id uint64, depth int) (*page, error) {
	if !d.meta.isDataPage(id) {
		return nil, damagedAt(0, "a page refers to page %d of %d", id, d.meta.pages)
	}

	for len(d.buffers) <= depth {
		d.buffers = append(d.buffers, make([]byte, d.meta.pageSize))
	}

	buffer := d.buffers[depth][:d.meta.pageSize]
	at := d.offset(id)
	if err := readFull(d.file, buffer, at); err != nil {
		return nil, err
	}

	overflow := uint64(binary.LittleEndian.Uint32(buffer[pageOverflowOffset:]))
	if got := binary.LittleEndian.Uint64(buffer); got != id {
		return nil, damagedAt(at, "page %d has the ID %d in its header", id, got)
	}
	if overflow > 0 {
		buffer = d.overflowBuffer(depth, headerOf(buffer, at), overflow)
		if buffer == nil {
			return nil, damagedAt(at,
				"page %d claims %d overflow pages in a file of %d pages", id, overflow, d.meta.pages)
		}
		if err := readFull(d.file, buffer, at); err != nil {
			return nil, err
		}
	}
	return headerOf(buffer, at), nil
}

// overflowBuffer returns a buffer for a page with overflow, or nil if the size is implausible. Only the free list and
// the leaves of a bucket may be larger than maxSmallSpan. Those leaves share one buffer, so a damaged file cannot
// allocate a large buffer at each depth.
func (d *database) overflowBuffer(depth int, p *page, overflow uint64) []byte {
	length := (overflow + 1) * uint64(d.meta.pageSize) //nolint:gosec // positive
	endsAfterFile := overflow >= d.meta.pages-p.id
	if endsAfterFile || length > maxSpan {
		return nil
	}

	buffer := &d.buffers[depth]
	isFreelist := p.flags == flagFreelist && depth == 0
	if length > maxSmallSpan && !isFreelist {
		isBucketLeaf := p.flags == flagLeaf && depth >= maxRootDepth
		if !isBucketLeaf {
			return nil
		}
		buffer = &d.large
	}
	if uint64(cap(*buffer)) < length {
		*buffer = make([]byte, length)
	}
	return (*buffer)[:length]
}

// headerOf decodes the header of the page in b, which is at this offset of the file.
func headerOf(b []byte, at int64) *page {
	le := binary.LittleEndian
	return &page{
		id:    le.Uint64(b),
		at:    at,
		flags: le.Uint16(b[pageFlagsOffset:]),
		count: int(le.Uint16(b[pageCountOffset:])),
		data:  b,
	}
}

// readFreelist records the pages of the stored free list as free.
func (d *database) readFreelist() error {
	p, err := d.load(d.meta.freelist, 0)
	if err != nil {
		return err
	}
	if p.flags != flagFreelist {
		return damagedAt(p.at, "the free list, page %d, has flags %#x", p.id, p.flags)
	}

	ids := p.data[pageHeaderSize:]
	count := uint64(p.count) //nolint:gosec // 16 bits
	if p.count == longFreelist {
		// The count does not fit into the header, so it takes the place of the first ID.
		count = binary.LittleEndian.Uint64(ids)
		ids = ids[pageIDSize:]
	}
	if count > uint64(len(ids)/pageIDSize) {
		return damagedAt(p.at, "the free list claims %d pages, more than it can hold", count)
	}

	for i := range count {
		id := binary.LittleEndian.Uint64(ids[i*pageIDSize:])
		canBeFree := d.meta.isDataPage(id) && !d.reached.has(id)
		if !canBeFree || d.free.has(id) {
			return damagedAt(p.at,
				"the free list contains page %d of %d, which cannot be free or is listed twice", id, d.meta.pages)
		}
		d.free.set(id)
	}
	return nil
}

// checkLost finds pages that are neither in use nor free, if the file has a free list.
func (d *database) checkLost() error {
	if d.meta.freelist == noFreelist {
		return nil
	}

	for id := range d.meta.pages {
		if !d.reached.has(id) && !d.free.has(id) {
			return damagedAt(d.offset(id), "page %d is neither in use nor free", id)
		}
	}
	return nil
}

// offset returns the position of a page in the file, or 0 if the ID is out of bounds.
func (d *database) offset(id uint64) int64 {
	if id >= d.meta.pages {
		return 0
	}
	return int64(id) * d.meta.pageSize //nolint:gosec // below the file's size
}

func readFull(f io.ReaderAt, b []byte, at int64) error {
	_, err := f.ReadAt(b, at)
	if errors.Is(err, io.EOF) {
		return damagedAt(at, "the file ends within a page")
	}
	if err != nil {
		return fmt.Errorf("read the database at byte %d: %w", at, err)
	}
	return nil
}
