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
	longFreelist      = 0xFFFF
	minPageSize       = 512
	maxPageSize       = 64 << 10
	maxSpan           = 64 << 20 // of a leaf with its overflow; etcd refuses values far below that
	maxSmallSpan      = 1 << 20  // of any other page
	maxRootDepth      = 8        // of the root bucket; etcd has about a dozen buckets
	maxDepth          = 48
	defaultSearchSize = 1024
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
	return fault.Terminalf(backupsv1alpha1.ReasonArtifactBroken, "the database is damaged at byte %d: %s", at, fmt.Sprintf(format, args...))
}

// readMeta returns the newer of the valid meta pages. The first is at offset 0. The second is at the page size, which only a meta page
// records, so it is searched for if the first is invalid.
func readMeta(f io.ReaderAt, size int64) (meta, error) {
	m, firstErr := metaAt(f, 0)
	if fault.ClassOf(firstErr) == fault.Terminal {
		return meta{}, firstErr
	}
	for at := int64(defaultSearchSize); at <= maxPageSize; at *= 2 {
		if firstErr == nil && at != m.pageSize {
			continue
		}
		second, err := metaAt(f, at)
		if err == nil && second.pageSize != at {
			err = damagedAt(at, "the second meta page has a page size of %d bytes", second.pageSize)
		}
		if err == nil {
			if firstErr != nil || second.txid > m.txid {
				m, firstErr = second, nil
			}
			break
		}
		if fault.ClassOf(err) == fault.Terminal {
			return meta{}, err
		}
	}
	if firstErr != nil {
		return meta{}, damagedAt(0, "neither of its two meta pages is valid (the first: %v)", firstErr)
	}
	if limit := uint64(size / m.pageSize); m.pages > limit { //nolint:gosec // positive
		return meta{}, fault.Terminalf(backupsv1alpha1.ReasonArtifactTruncated,
			"the database is truncated: it ends at byte %d of %s", size, formatSize(m.pages, m.pageSize))
	}
	if m.root < 2 || m.root >= m.pages {
		return meta{}, damagedAt(0, "the meta page puts the root at page %d of %d", m.root, m.pages)
	}
	return m, checkMetaHeaders(f, m)
}

// checkMetaHeaders checks both meta pages, even the unused one, because bbolt panics on an invalid header.
func checkMetaHeaders(f io.ReaderAt, m meta) error {
	for id := range int64(2) {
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

func formatSize(pages uint64, pageSize int64) string {
	if pages > 1<<47 {
		return fmt.Sprintf("%d pages", pages)
	}
	return fmt.Sprint(pages * uint64(pageSize)) //nolint:gosec // positive
}

// metaAt reads a meta page. If its checksum is correct but its content is not, the error is terminal: bbolt would still use that page, and
// so read a different tree than the one checked here.
func metaAt(f io.ReaderAt, at int64) (meta, error) {
	b := make([]byte, pageHeaderSize+metaSize)
	if _, err := f.ReadAt(b, at); err != nil && !errors.Is(err, io.EOF) {
		return meta{}, err
	} else if err != nil {
		return meta{}, errors.New("the file ends within it")
	}
	le := binary.LittleEndian
	flags, body := le.Uint16(b[8:]), b[pageHeaderSize:]
	m := meta{
		pageSize: int64(le.Uint32(body[8:])), root: le.Uint64(body[16:]), freelist: le.Uint64(body[32:]),
		pages: le.Uint64(body[40:]), txid: le.Uint64(body[48:]),
		raw: [metaSize]byte(body),
	}
	sum := fnv.New64a()
	_, _ = sum.Write(body[:metaSummed])
	switch {
	case le.Uint32(body) != boltMagic:
		return meta{}, fmt.Errorf("magic number %#x", le.Uint32(body))
	case le.Uint32(body[4:]) != boltVersion:
		return meta{}, fmt.Errorf("format version %d", le.Uint32(body[4:]))
	case le.Uint64(body[metaSummed:]) != sum.Sum64():
		return meta{}, errors.New("its checksum is wrong")
	case flags != flagMeta:
		return meta{}, damagedAt(at, "a meta page has flags %#x", flags)
	case m.pageSize < minPageSize || m.pageSize > maxPageSize || m.pageSize&(m.pageSize-1) != 0:
		return meta{}, damagedAt(at, "a meta page has a page size of %d bytes", m.pageSize)
	}
	return m, nil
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
		pos, keySize, e.child = int64(le.Uint32(buf)), int64(le.Uint32(buf[4:])), le.Uint64(buf[8:])
	} else {
		e.bucket = le.Uint32(buf)&elementIsBucket != 0
		pos, keySize, valueSize = int64(le.Uint32(buf[4:])), int64(le.Uint32(buf[8:])), int64(le.Uint32(buf[12:]))
	}
	from := int64(start) + pos
	if from+keySize+valueSize > int64(len(p.data)) {
		return element{}, damagedAt(p.at+int64(start),
			"entry %d of page %d extends to byte %d of a page of %d bytes", i, p.id, from+keySize+valueSize, len(p.data))
	}
	e.at = p.at + from
	e.key = p.data[from : from+keySize : from+keySize]
	e.value = p.data[from+keySize : from+keySize+valueSize : from+keySize+valueSize]
	return e, nil
}

// bitmap is a set of page IDs.
type bitmap []uint64

func newBitmap(n uint64) bitmap    { return make(bitmap, n/64+1) }
func (b bitmap) has(i uint64) bool { return b[i/64]&(1<<(i%64)) != 0 }
func (b bitmap) set(i uint64)      { b[i/64] |= 1 << (i % 64) }

// UsedSize returns the offset at which the last page ends, which is the size of a snapshot. The file in a data directory is longer,
// because etcd extends it in advance.
func UsedSize(file io.ReaderAt, size int64) (int64, error) {
	m, err := readMeta(file, size)
	return m.size(), err
}
