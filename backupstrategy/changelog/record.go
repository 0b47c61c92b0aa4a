package changelog

import (
	"encoding/binary"
	"errors"
	"math"
	"time"
)

// A record is the binary encoding of one Revision. Numbers are unsigned varints, and each key and value follows its
// length:
//
//	record   = received notBefore number event...
//	event    = flagPut key createRevision version value
//	         | flagDelete key

const (
	// MaxRevisionBytes limits the keys and values of one revision, and with them the memory of a reader.
	MaxRevisionBytes = 128 << 20
	// eventOverhead is the most that an event adds to its key and value: a flag and four numbers.
	eventOverhead = 1 + 4*binary.MaxVarintLen64
	// timeBytes is the length of an encoded time.
	timeBytes = 8
	// bothTimesBytes is the length of the two times at the start of a record. The chain does not hash these bytes.
	bothTimesBytes = 2 * timeBytes
	// recordOverhead is the most that a record adds to its events.
	recordOverhead = bothTimesBytes + binary.MaxVarintLen64
)

// Each encoded event starts with one of these flags.
const (
	flagPut    = 0
	flagDelete = 1
)

var errMalformed = errors.New("a revision is malformed")

func appendNumber(to []byte, n int64) []byte {
	return binary.AppendUvarint(to, uint64(n)) //nolint:gosec // the Builder rejects negative numbers
}

func appendBytes(to, b []byte) []byte {
	to = appendNumber(to, int64(len(b)))
	return append(to, b...)
}

func appendTime(to []byte, t time.Time) []byte {
	if t.IsZero() {
		return binary.BigEndian.AppendUint64(to, 0)
	}
	return binary.BigEndian.AppendUint64(to, uint64(t.UnixNano())) //nolint:gosec // parseTime converts it back
}

func parseTime(encoded []byte) time.Time {
	nanoseconds := binary.BigEndian.Uint64(encoded)
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(nanoseconds)).UTC() //nolint:gosec // the inverse of appendTime
}

// maxRecordSize returns an upper bound for the length of a revision's record.
func maxRecordSize(revision Revision) int {
	size := recordOverhead
	for _, event := range revision.Events {
		size += eventOverhead + len(event.Key) + len(event.Value)
	}
	return size
}

func appendRecord(record []byte, revision Revision) []byte {
	record = appendTime(record, revision.Received)
	record = appendTime(record, revision.NotBefore)
	record = appendNumber(record, revision.Number)

	for _, event := range revision.Events {
		if event.Deleted {
			record = append(record, flagDelete)
			record = appendBytes(record, event.Key)
			continue
		}
		record = append(record, flagPut)
		record = appendBytes(record, event.Key)
		record = appendNumber(record, event.CreateRevision)
		record = appendNumber(record, event.Version)
		record = appendBytes(record, event.Value)
	}
	return record
}

// decodeRecord decodes a record into a revision, and reuses the memory of the revision's Events. The keys and values
// point into the record.
func decodeRecord(record []byte, revision *Revision) error {
	if err := decodeFields(record, revision); err != nil {
		return err
	}
	if len(revision.Events) == 0 {
		return errMalformed
	}
	return nil
}

// decodeFields is decodeRecord for a record that may have no events.
func decodeFields(record []byte, revision *Revision) error {
	if len(record) < bothTimesBytes {
		return errMalformed
	}
	fields := fieldReader{rest: record[bothTimesBytes:]}
	*revision = Revision{
		Received:  parseTime(record),
		NotBefore: parseTime(record[timeBytes:]),
		Number:    fields.readNumber(),
		Events:    revision.Events[:0],
	}

	for len(fields.rest) > 0 {
		flag := fields.readNumber()
		event := Event{Key: fields.readBytes(), Deleted: flag == flagDelete}
		if !event.Deleted {
			event.CreateRevision = fields.readNumber()
			event.Version = fields.readNumber()
			event.Value = fields.readBytes()
		}

		unknownFlag := flag > flagDelete
		if unknownFlag || len(event.Key) == 0 {
			return errMalformed
		}
		revision.Events = append(revision.Events, event)
	}

	if fields.failed {
		return errMalformed
	}
	return nil
}

// fieldReader reads the fields of a record. After a failure nothing is left to read, so the caller needs to check
// failed only once, at the end.
type fieldReader struct {
	rest   []byte
	failed bool
}

func (f *fieldReader) fail() {
	f.rest = nil
	f.failed = true
}

func (f *fieldReader) readNumber() int64 {
	number, size := binary.Uvarint(f.rest)
	if size <= 0 || number > math.MaxInt64 {
		f.fail()
		return 0
	}
	f.rest = f.rest[size:]
	return int64(number)
}

func (f *fieldReader) readBytes() []byte {
	size := f.readNumber()
	if size > int64(len(f.rest)) {
		f.fail()
		return nil
	}
	field := f.rest[:size:size]
	f.rest = f.rest[size:]
	return field
}
