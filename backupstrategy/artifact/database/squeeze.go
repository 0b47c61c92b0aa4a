package database

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"math/bits"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// squeezeBuffer is the size of the read and write buffers.
const squeezeBuffer = 1 << 20

// Squeeze removes the free pages of a database in place, and keeps the order of the other pages. It also writes the
// result to sum, so that the caller can hash it without another read. Like etcd's own files, the result has no free
// list.
//
// Only page IDs change, so it costs about as much as reading the file twice. bbolt's Compact rewrites each entry
// instead, which takes several times as long as etcdutl's entire restore. Squeeze works in place because writing a
// second copy is the main cost once the page cache is full. Pages only move towards the start, so none is overwritten
// before it is read. If Squeeze is interrupted, the file is unusable.
func Squeeze(ctx context.Context, path string, sum io.Writer) error {
	f, m, err := openDatabase(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	ahead := &readAhead{file: f, size: m.size(), buffer: make([]byte, 0, squeezeBuffer)}
	s := &squeezer{database: *newDatabase(ahead, m)}
	if err := s.findUsedPages(ctx); err != nil {
		return err
	}

	write := func(pipe io.Writer) error { return s.write(ctx, io.MultiWriter(io.NewOffsetWriter(f, 0), pipe)) }
	if err := writeConcurrently(sum, write); err != nil {
		return err
	}
	if err := f.Truncate(int64(s.reachedCount) * m.pageSize); err != nil { //nolint:gosec // not above the file's size
		return scratch.Failed(err)
	}
	return scratch.Failed(f.Close())
}

// writeConcurrently calls produce with a pipe, which another goroutine copies to the target. That goroutine is at most
// one buffer behind.
func writeConcurrently(target io.Writer, produce func(io.Writer) error) error {
	reader, writer := io.Pipe()
	var group errgroup.Group
	group.Go(func() error {
		_, err := io.CopyBuffer(target, reader, make([]byte, squeezeBuffer))
		return err
	})
	err := produce(writer)
	return errors.Join(err, writer.Close(), group.Wait())
}

// squeezer renumbers pages: a page's new ID is the number of used pages before it.
type squeezer struct {
	database
	before []uint64 // pages in use before each word of reached
}

// squeezeDepth is a depth at which load accepts large leaves.
const squeezeDepth = maxRootDepth

// findUsedPages finds the pages of all trees, including nested buckets. It then fills s.before. All pages share one
// buffer, so it copies the child IDs out of each page before it reads the next.
func (s *squeezer) findUsedPages(ctx context.Context) error {
	var below []uint64 // the pages that the current page refers to
	next := []uint64{s.meta.root}
	for len(next) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		id := next[len(next)-1]
		next = next[:len(next)-1]
		p, err := s.load(id, squeezeDepth)
		if err != nil {
			return err
		}
		below = below[:0]
		err = eachReference(p, func(b []byte) {
			below = append(below, binary.LittleEndian.Uint64(b))
		})
		if err != nil {
			return err
		}
		// Push in reverse, so that pages are read in key order, which is roughly their order in the file.
		slices.Reverse(below)
		next = append(next, below...)
	}

	s.before = make([]uint64, len(s.reached))
	for i := 1; i < len(s.reached); i++ {
		s.before[i] = s.before[i-1] + uint64(bits.OnesCount64(s.reached[i-1]))
	}
	return nil
}

// eachReference calls the function each for every field of a tree page that holds the ID of another page.
func eachReference(p *page, each func(b []byte)) error {
	if p.flags != flagBranch && p.flags != flagLeaf {
		return damagedAt(p.at, "page %d of a tree has flags %#x, which is neither branch nor leaf", p.id, p.flags)
	}

	for i := range p.count {
		e, err := p.element(i)
		if err != nil {
			return err
		}
		if p.flags == flagBranch {
			start := pageHeaderSize + i*elementSize
			each(p.data[start+branchChildOffset : start+elementSize])
			continue
		}

		// In a leaf, only a bucket refers to a page. Its header starts with the ID of its root page, or 0 if it is
		// inline.
		if !e.bucket {
			continue
		}
		if len(e.value) < bucketHeaderSize {
			return damagedAt(e.at, "bucket %s has a header of %d bytes", quoteKey(e.key), len(e.value))
		}
		if binary.LittleEndian.Uint64(e.value) != 0 {
			each(e.value[:pageIDSize])
		}
	}
	return nil
}

// renumbered returns the new ID of a used page.
func (s *squeezer) renumbered(id uint64) uint64 {
	word := id / 64
	lowerBits := uint64(1)<<(id%64) - 1
	return s.before[word] + uint64(bits.OnesCount64(s.reached[word]&lowerBits))
}

// write writes the meta pages and then each used page, with new IDs in its header and its references.
func (s *squeezer) write(ctx context.Context, target io.Writer) error {
	out := bufio.NewWriterSize(target, squeezeBuffer)
	squeezed := s.meta
	squeezed.root = s.renumbered(s.meta.root)
	squeezed.freelist = noFreelist
	squeezed.pages = s.reachedCount
	if err := writeMetas(out, squeezed); err != nil {
		return err
	}

	for id := uint64(metaPages); id < s.meta.pages; {
		if !s.reached.has(id) {
			id++
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		p, err := s.read(id, squeezeDepth)
		if err != nil {
			return err
		}
		binary.LittleEndian.PutUint64(p.data, s.renumbered(id))
		err = eachReference(p, func(b []byte) {
			binary.LittleEndian.PutUint64(b, s.renumbered(binary.LittleEndian.Uint64(b)))
		})
		if err != nil {
			return err
		}
		if _, err := out.Write(p.data); err != nil {
			return scratch.Failed(err)
		}
		id += uint64(len(p.data)) / uint64(s.meta.pageSize)
	}
	return scratch.Failed(out.Flush())
}

// writeMetas writes both meta pages. The first is the newer one, as in a snapshot.
func writeMetas(out io.Writer, m meta) error {
	le := binary.LittleEndian
	for id := range uint64(metaPages) {
		b := make([]byte, m.pageSize)
		le.PutUint64(b, id)
		le.PutUint16(b[pageFlagsOffset:], flagMeta)
		body := b[pageHeaderSize : pageHeaderSize+metaSize]
		copy(body, m.raw[:])
		le.PutUint64(body[metaRootOffset:], m.root)
		le.PutUint64(body[metaFreelistOffset:], m.freelist)
		le.PutUint64(body[metaPagesOffset:], m.pages)
		// Page 0 gets the transaction ID and page 1 the one before, so that ID must be at least 1.
		newestTxid := max(m.txid, 1)
		le.PutUint64(body[metaTxidOffset:], newestTxid-id)
		sum := fnv.New64a()
		_, _ = sum.Write(body[:metaSummed])
		le.PutUint64(body[metaSummed:], sum.Sum64())
		if _, err := out.Write(b); err != nil {
			return scratch.Failed(err)
		}
	}
	return nil
}

// readAhead buffers the reads of a file. It doubles its read size while offsets ascend, and resets it after a jump.
type readAhead struct {
	file   io.ReaderAt
	size   int64
	at     int64 // of the buffer in the file
	buffer []byte
	window int64 // size of the last read
}

// ReadAt implements io.ReaderAt.
func (r *readAhead) ReadAt(b []byte, at int64) (int, error) {
	length := int64(len(b))
	if length > int64(cap(r.buffer)) {
		return r.file.ReadAt(b, at)
	}

	buffered := at >= r.at && at+length <= r.end()
	if !buffered {
		if err := r.refill(at, length); err != nil {
			return copy(b, r.buffer), err
		}
	}

	n := copy(b, r.buffer[at-r.at:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// end returns the offset in the file at which the buffer ends.
func (r *readAhead) end() int64 { return r.at + int64(len(r.buffer)) }

// refill reads at least length bytes from an offset into the buffer, unless the file ends first. After an error, the
// buffer has the bytes that were read.
func (r *readAhead) refill(at, length int64) error {
	sequential := at >= r.at && at <= r.end()+r.window
	if sequential {
		r.window = min(2*r.window, int64(cap(r.buffer)))
	} else {
		r.window = 0
	}

	r.window = max(r.window, length)

	remaining := max(r.size-at, 0)
	r.at = at
	r.buffer = r.buffer[:min(r.window, remaining)]
	n, err := r.file.ReadAt(r.buffer, at)
	if err != nil {
		r.buffer = r.buffer[:n]
	}
	return err
}
