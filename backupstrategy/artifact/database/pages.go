package database

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// The layout of a bbolt file, format version 2, as written on little-endian machines: go.etcd.io/bbolt/internal/common.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	pageHeaderSize    = 16
	elementSize       = 16 // of branch and leaf alike
	bucketHeaderSize  = 16
	metaSize          = 64
	metaSummed        = 56 // bytes covered by the checksum
	flagBranch        = 0x01
	flagLeaf          = 0x02
	flagMeta          = 0x04
	flagFreelist      = 0x10
	elementIsBucket   = 0x01
	noFreelist        = ^uint64(0)
	longFreelist      = 0xFFFF // as the count of a free list: the real count follows the header
	minPageSize       = 512
	maxPageSize       = 64 << 10
	maxSpan           = 64 << 20 // of a leaf with its overflow; etcd refuses values far below that
	maxSmallSpan      = 1 << 20  // of any other page
	maxRootDepth      = 8        // of the root bucket; etcd has about a dozen buckets
	maxDepth          = 48
	firstSearchedSize = 1024 // the smallest page size at which the second meta page is looked for
)

const (
	// metaPages is the number of meta pages, with which a file starts.
	metaPages  = 2
	pageIDSize = 8
)

// Offsets of the fields in a page header, which starts with the page's ID.
const (
	pageFlagsOffset    = 8
	pageCountOffset    = 10
	pageOverflowOffset = 12
)

// Offsets of the fields in the body of a meta page, which starts with boltMagic.
const (
	metaVersionOffset  = 4
	metaPageSizeOffset = 8
	metaRootOffset     = 16
	metaFreelistOffset = 32
	metaPagesOffset    = 40
	metaTxidOffset     = 48
)

// Offsets of the fields in an element. A branch element starts with the position of its key, and a leaf element with
// its flags. A position is relative to the element.
const (
	branchKeySizeOffset = 4
	branchChildOffset   = 8
	leafPositionOffset  = 4
	leafKeySizeOffset   = 8
	leafValueSizeOffset = 12
)

// meta is the content of a meta page.
type meta struct {
	pageSize int64
	root     uint64 // page of the root bucket
	freelist uint64 // or noFreelist
	pages    uint64 // in use or free: the high-water mark
	txid     uint64
	raw      [metaSize]byte
}

// size returns the offset at which the last page ends. It never exceeds the file's size.
func (m *meta) size() int64 { return int64(m.pages) * m.pageSize } //nolint:gosec // see readMeta

// isDataPage reports whether an ID is in the file, and is not that of a meta page.
func (m *meta) isDataPage(id uint64) bool { return id >= metaPages && id < m.pages }

// openDatabase opens a file for writing and reads its meta page.
func openDatabase(path string) (*os.File, meta, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0o600)
	if err != nil {
		return nil, meta{}, scratch.Failed(err)
	}

	info, err := f.Stat()
	if err != nil {
		return nil, meta{}, errors.Join(scratch.Failed(err), f.Close())
	}

	m, err := readMeta(f, info.Size())
	if err != nil {
		return nil, meta{}, errors.Join(err, f.Close())
	}
	return f, m, nil
}

// damagedAt returns the error for damage at an offset.
func damagedAt(at int64, format string, args ...any) error {
	return fault.Terminalf(backupsv1alpha1.ReasonArtifactBroken,
		"the database is damaged at byte %d: %s", at, fmt.Sprintf(format, args...))
}

// readMeta returns the newer of the valid meta pages, and checks it against the size of the file.
func readMeta(f io.ReaderAt, size int64) (meta, error) {
	m, err := newestMeta(f)
	if err != nil {
		return meta{}, err
	}
	if limit := uint64(size / m.pageSize); m.pages > limit { //nolint:gosec // positive
		return meta{}, fault.Terminalf(backupsv1alpha1.ReasonArtifactTruncated,
			"the database is truncated: it ends at byte %d of %s", size, formatSize(m.pages, m.pageSize))
	}
	if !m.isDataPage(m.root) {
		return meta{}, damagedAt(0, "the meta page puts the root at page %d of %d", m.root, m.pages)
	}
	return m, checkMetaHeaders(f, m)
}

// newestMeta returns the newer of the valid meta pages. The first is at offset 0. The offset of the second is the page
// size, which only a meta page records, so all page sizes are tried if the first is invalid.
func newestMeta(f io.ReaderAt) (meta, error) {
	first, firstErr := metaAt(f, 0)
	if fault.ClassOf(firstErr) == fault.Terminal {
		return meta{}, firstErr
	}

	firstValid := firstErr == nil

	for at := int64(firstSearchedSize); at <= maxPageSize; at *= 2 {
		if firstValid && at != first.pageSize {
			continue
		}
		second, err := metaAt(f, at)
		if err != nil {
			if fault.ClassOf(err) == fault.Terminal {
				return meta{}, err
			}
			continue
		}
		if second.pageSize != at {
			return meta{}, damagedAt(at, "the second meta page has a page size of %d bytes", second.pageSize)
		}
		if !firstValid || second.txid > first.txid {
			return second, nil
		}
		return first, nil
	}

	if !firstValid {
		return meta{}, damagedAt(0, "neither of its two meta pages is valid (the first: %v)", firstErr)
	}
	return first, nil
}

// checkMetaHeaders checks both meta pages, even the unused one, because bbolt panics on an invalid header.
func checkMetaHeaders(f io.ReaderAt, m meta) error {
	for id := range int64(metaPages) {
		at := id * m.pageSize
		b := make([]byte, pageHeaderSize)
		if err := readFull(f, b, at); err != nil {
			return err
		}
		if p := headerOf(b, at); p.id != uint64(id) || p.flags != flagMeta {
			return damagedAt(at, "meta page %d has the ID %d and flags %#x in its header", id, p.id, p.flags)
		}
	}
	return nil
}

// formatSize returns the size of the pages in bytes, or their number if the product could overflow.
func formatSize(pages uint64, pageSize int64) string {
	const maxPages = 1 << 47 // times maxPageSize, this still fits into 64 bits
	if pages > maxPages {
		return fmt.Sprintf("%d pages", pages)
	}
	return fmt.Sprint(pages * uint64(pageSize)) //nolint:gosec // positive
}

// metaAt reads a meta page. If its checksum is correct but its content is not, the error is terminal: bbolt would still
// use that page, and so read a different tree than the one checked here.
func metaAt(f io.ReaderAt, at int64) (meta, error) {
	b := make([]byte, pageHeaderSize+metaSize)
	_, err := f.ReadAt(b, at)
	if errors.Is(err, io.EOF) {
		return meta{}, errors.New("the file ends within it")
	}
	if err != nil {
		return meta{}, err
	}

	le := binary.LittleEndian
	flags := le.Uint16(b[pageFlagsOffset:])
	body := b[pageHeaderSize:]
	m := meta{
		pageSize: int64(le.Uint32(body[metaPageSizeOffset:])),
		root:     le.Uint64(body[metaRootOffset:]),
		freelist: le.Uint64(body[metaFreelistOffset:]),
		pages:    le.Uint64(body[metaPagesOffset:]),
		txid:     le.Uint64(body[metaTxidOffset:]),
		raw:      [metaSize]byte(body),
	}

	sum := fnv.New64a()
	_, _ = sum.Write(body[:metaSummed])
	switch {
	case le.Uint32(body) != boltMagic:
		return meta{}, fmt.Errorf("magic number %#x", le.Uint32(body))
	case le.Uint32(body[metaVersionOffset:]) != boltVersion:
		return meta{}, fmt.Errorf("format version %d", le.Uint32(body[metaVersionOffset:]))
	case le.Uint64(body[metaSummed:]) != sum.Sum64():
		return meta{}, errors.New("its checksum is wrong")
	case flags != flagMeta:
		return meta{}, damagedAt(at, "a meta page has flags %#x", flags)
	case !isValidPageSize(m.pageSize):
		return meta{}, damagedAt(at, "a meta page has a page size of %d bytes", m.pageSize)
	}
	return m, nil
}

func isValidPageSize(size int64) bool {
	isPowerOfTwo := size&(size-1) == 0
	return isPowerOfTwo && size >= minPageSize && size <= maxPageSize
}

// page is a page with its overflow, and its offset in the file. An inline bucket's page is inside the bucket's value.
type page struct {
	id    uint64
	at    int64
	flags uint16
	count int
	data  []byte // with the header
}

// element is an entry of a branch or leaf page.
type element struct {
	bucket bool
	child  uint64 // of a branch
	key    []byte
	value  []byte // of a leaf
	at     int64  // of the key, in the file
}

// element returns the i-th entry, or an error if it exceeds the page.
func (p *page) element(i int) (element, error) {
	le := binary.LittleEndian
	start := pageHeaderSize + i*elementSize
	if start+elementSize > len(p.data) {
		return element{}, damagedAt(p.at, "page %d claims %d entries, more than it can hold", p.id, p.count)
	}

	buf := p.data[start:]
	var e element
	var pos, keySize, valueSize int64
	if p.flags == flagBranch {
		pos = int64(le.Uint32(buf))
		keySize = int64(le.Uint32(buf[branchKeySizeOffset:]))
		e.child = le.Uint64(buf[branchChildOffset:])
	} else {
		e.bucket = le.Uint32(buf)&elementIsBucket != 0
		pos = int64(le.Uint32(buf[leafPositionOffset:]))
		keySize = int64(le.Uint32(buf[leafKeySizeOffset:]))
		valueSize = int64(le.Uint32(buf[leafValueSizeOffset:]))
	}

	keyStart := int64(start) + pos
	keyEnd := keyStart + keySize
	valueEnd := keyEnd + valueSize
	if valueEnd > int64(len(p.data)) {
		return element{}, damagedAt(p.at+int64(start),
			"entry %d of page %d extends to byte %d of a page of %d bytes", i, p.id, valueEnd, len(p.data))
	}

	e.at = p.at + keyStart
	e.key = p.data[keyStart:keyEnd:keyEnd]
	e.value = p.data[keyEnd:valueEnd:valueEnd]
	return e, nil
}

// bitmap is a set of page IDs.
type bitmap []uint64

func newBitmap(n uint64) bitmap    { return make(bitmap, n/64+1) }
func (b bitmap) has(i uint64) bool { return b[i/64]&(1<<(i%64)) != 0 }
func (b bitmap) set(i uint64)      { b[i/64] |= 1 << (i % 64) }

// UsedSize returns the offset at which the last page ends, which is the size of a snapshot. The file in a data
// directory is longer, because etcd extends it in advance.
func UsedSize(file io.ReaderAt, size int64) (int64, error) {
	m, err := readMeta(file, size)
	return m.size(), err
}
