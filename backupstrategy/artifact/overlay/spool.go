package overlay

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"os"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

const (
	// defaultSpoolLimit is the size at which a spool is first compacted.
	defaultSpoolLimit = 256 << 20
	spoolBuffer       = 256 << 10
)

// A record of the spool is a header, the key and the entry. A deletion has an empty entry. The header starts with the
// main revision in 8 bytes, and its other fields have 4 bytes each.
const (
	subOffset       = 8
	keySizeOffset   = 12
	entrySizeOffset = 16
	recordHeader    = 20
)

// spool is a temporary file with the revisions of a log, in order. Whenever its size has doubled, it keeps only the
// last revision of each key. So its size depends on how many keys changed, and not on how often they changed.
type spool struct {
	file     *os.File
	dir      string
	space    *space
	out      *bufio.Writer
	size     int64
	records  int64
	limit    int64  // size of the next compaction
	revision int64  // number of the last revision that was added
	entry    []byte // buffer that add reuses for each event
}

func newSpool(o Options, space *space) (*spool, error) {
	f, err := scratch.TempFile(o.SpillDir)
	if err != nil {
		return nil, err
	}

	s := &spool{file: f, dir: o.SpillDir, space: space, limit: cmp.Or(o.spoolLimit, defaultSpoolLimit)}
	s.rewind()
	return s, nil
}

func (s *spool) close() { _ = s.file.Close() }

// rewind makes the next record overwrite the start of the file.
func (s *spool) rewind() {
	s.out = bufio.NewWriterSize(io.NewOffsetWriter(s.file, 0), spoolBuffer)
	s.size = 0
	s.records = 0
}

// add appends a record for each event of a revision, and compacts the spool if it has reached its limit.
func (s *spool) add(ctx context.Context, r changelog.Revision) error {
	s.revision = r.Number
	for i, e := range r.Events {
		s.entry = s.entry[:0]
		if !e.Deleted {
			s.entry = database.AppendEntry(s.entry, e.Key, e.Value, e.CreateRevision, r.Number, e.Version)
		}
		if err := s.write(database.Revision{Key: e.Key, Main: r.Number, Sub: int64(i), Entry: s.entry}); err != nil {
			return err
		}
	}
	if s.size < s.limit {
		return nil
	}
	return s.compact(ctx)
}

func (s *spool) write(r database.Revision) error {
	s.size += int64(recordHeader + len(r.Key) + len(r.Entry))
	s.records++
	if err := s.space.need(s.size); err != nil {
		return err
	}

	header := binary.LittleEndian.AppendUint64(s.out.AvailableBuffer(), uint64(r.Main))
	for _, n := range []int{int(r.Sub), len(r.Key), len(r.Entry)} {
		header = binary.LittleEndian.AppendUint32(header, uint32(n))
	}

	for _, part := range [][]byte{header, r.Key, r.Entry} {
		if _, err := s.out.Write(part); err != nil {
			return scratch.Failed(err)
		}
	}
	return nil
}

// compact keeps the last revision of each key. It keeps deletions too, because a deletion must still remove the key
// from the snapshot that the log is applied to.
func (s *spool) compact(ctx context.Context) error {
	var last positions
	var keys int64
	all := func(visit func(database.Revision) error) error { return s.revisions(ctx, visit) }
	err := database.LastRevisions(s.dir, all, func(l database.Last) {
		last.add(l.Number)
		keys++
	})
	if err != nil {
		return err
	}

	hasSuperseded := keys < s.records
	if hasSuperseded {
		size := s.size
		// Records only move towards the start, so none is overwritten before it is read.
		s.rewind()
		if err := readRecords(ctx, io.NewSectionReader(s.file, 0, size), last.only(s.write)); err != nil {
			return err
		}
		if err := s.file.Truncate(s.size); err != nil {
			return scratch.Failed(err)
		}
	}

	s.limit = max(s.limit, 2*s.size)
	return nil
}

func (s *spool) revisions(ctx context.Context, visit func(database.Revision) error) error {
	if err := s.out.Flush(); err != nil {
		return scratch.Failed(err)
	}
	return readRecords(ctx, io.NewSectionReader(s.file, 0, s.size), visit)
}

func readRecords(ctx context.Context, records *io.SectionReader, visit func(database.Revision) error) error {
	le := binary.LittleEndian
	in := bufio.NewReaderSize(records, spoolBuffer)
	header := make([]byte, recordHeader)
	var body []byte
	for left := records.Size(); left > 0; left -= int64(recordHeader + len(body)) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := io.ReadFull(in, header); err != nil {
			return scratch.Failed(err)
		}

		keySize := int(le.Uint32(header[keySizeOffset:]))
		entrySize := int(le.Uint32(header[entrySizeOffset:]))
		body = slices.Grow(body[:0], keySize+entrySize)[:keySize+entrySize]
		if _, err := io.ReadFull(in, body); err != nil {
			return scratch.Failed(err)
		}
		err := visit(database.Revision{
			Key:     body[:keySize],
			Main:    int64(le.Uint64(header)),
			Sub:     int64(le.Uint32(header[subOffset:])),
			Deleted: entrySize == 0,
			Entry:   body[keySize:],
		})
		if err != nil {
			return err
		}
	}
	return nil
}
