package changelog

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
)

const (
	// MaxRevisionBytes bounds the keys and values of one revision, and so the memory of a reader.
	MaxRevisionBytes = 128 << 20
	// eventOverhead is the most that an event adds to its key and value: a flag and four numbers.
	eventOverhead = 1 + 4*binary.MaxVarintLen64
	// timesBytes is the length of a record's two times, which the chain leaves out.
	timesBytes = 16
	// recordOverhead is the most that a record adds to its events.
	recordOverhead = timesBytes + binary.MaxVarintLen64
	// maxFrameBytes is the most input that is compressed as one frame.
	maxFrameBytes = 1 << 20

	flagPut, flagDelete = 0, 1
)

var errMalformed = errors.New("a revision is malformed")

// The encoders serve all logs of a process, because one takes megabytes. Small frames are compressed again when they are merged.
var smallEncoder, largeEncoder = sharedEncoder(zstd.SpeedFastest), sharedEncoder(zstd.SpeedDefault)

func sharedEncoder(level zstd.EncoderLevel) func() *zstd.Encoder {
	return sync.OnceValue(func() *zstd.Encoder {
		encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(level), zstd.WithEncoderConcurrency(2), zstd.WithWindowSize(maxFrameBytes),
			zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
		if err != nil {
			panic(err) // the options are constants
		}
		return encoder
	})
}

// compressScratch takes the encoder's output, so that a frame that is kept has no spare capacity.
var compressScratch = sync.Pool{New: func() any { return new([]byte) }}

func appendNumber(to []byte, n int64) []byte {
	return binary.AppendUvarint(to, uint64(n)) //nolint:gosec // the Builder rejects negative numbers
}

func appendBytes(to, b []byte) []byte { return append(appendNumber(to, int64(len(b))), b...) }

func appendTime(to []byte, t time.Time) []byte {
	if t.IsZero() {
		return binary.BigEndian.AppendUint64(to, 0)
	}
	return binary.BigEndian.AppendUint64(to, uint64(t.UnixNano())) //nolint:gosec // parseTime converts it back
}

func parseTime(b []byte) time.Time {
	if n := binary.BigEndian.Uint64(b); n != 0 {
		return time.Unix(0, int64(n)).UTC() //nolint:gosec // the inverse of appendTime
	}
	return time.Time{}
}

// encodedBound returns an upper bound for the length of a revision's record.
func encodedBound(r Revision) int {
	size := recordOverhead
	for _, e := range r.Events {
		size += eventOverhead + len(e.Key) + len(e.Value)
	}
	return size
}

func appendRecord(record []byte, r Revision) []byte {
	record = appendNumber(appendTime(appendTime(record, r.Received), r.NotBefore), r.Number)
	for _, e := range r.Events {
		if e.Deleted {
			record = appendBytes(append(record, flagDelete), e.Key)
			continue
		}
		record = appendBytes(append(record, flagPut), e.Key)
		record = appendBytes(appendNumber(appendNumber(record, e.CreateRevision), e.Version), e.Value)
	}
	return record
}

// decodeRecord reuses the memory of r.Events. Keys and values point into the record.
func decodeRecord(record []byte, r *Revision) error {
	if len(record) < timesBytes {
		return errMalformed
	}
	f := fields{rest: record[timesBytes:]}
	*r = Revision{Received: parseTime(record), NotBefore: parseTime(record[8:]), Number: f.number(), Events: r.Events[:0]}
	for len(f.rest) > 0 {
		flag := f.number()
		e := Event{Key: f.bytes(), Deleted: flag == flagDelete}
		if !e.Deleted {
			e.CreateRevision, e.Version, e.Value = f.number(), f.number(), f.bytes()
		}
		if flag > flagDelete || len(e.Key) == 0 {
			return errMalformed
		}
		r.Events = append(r.Events, e)
	}
	if f.failed || len(r.Events) == 0 {
		return errMalformed
	}
	return nil
}

// fields reads a record. After a failure, nothing is left to read.
type fields struct {
	rest   []byte
	failed bool
}

func (f *fields) number() int64 {
	n, size := binary.Uvarint(f.rest)
	if size <= 0 || n > math.MaxInt64 {
		f.rest, f.failed = nil, true
		return 0
	}
	f.rest = f.rest[size:]
	return int64(n)
}

func (f *fields) bytes() []byte {
	size := f.number()
	if size > int64(len(f.rest)) {
		f.rest, f.failed = nil, true
		return nil
	}
	b := f.rest[:size:size]
	f.rest = f.rest[size:]
	return b
}

// next returns the chain's value after a record.
func (c Chain) next(record []byte) (next Chain) {
	h := sha256.New()
	_, _ = h.Write(c[:])
	_, _ = h.Write(record[timesBytes:])
	h.Sum(next[:0])
	return next
}

// bodyWriter compresses records into a sequence of zstd frames. Between calls it holds less than one frame of uncompressed input.
type bodyWriter struct {
	frameBytes int
	frames     [][]byte
	compressed int
	pending    []byte
}

func (w *bodyWriter) add(record []byte) {
	w.write(appendNumber(nil, int64(len(record))))
	w.write(record)
}

func (w *bodyWriter) write(b []byte) {
	for len(b) > 0 {
		if w.pending == nil {
			w.pending = make([]byte, 0, w.frameBytes)
		}
		n := min(len(b), w.frameBytes-len(w.pending))
		if w.pending, b = append(w.pending, b[:n]...), b[n:]; len(w.pending) < w.frameBytes {
			break
		}
		frame := compress(w.pending)
		w.frames, w.compressed, w.pending = append(w.frames, frame), w.compressed+len(frame), w.pending[:0]
		// Larger frames compress better, and a large body can afford them.
		if w.compressed >= 8*w.frameBytes && 2*w.frameBytes <= maxFrameBytes {
			w.frameBytes, w.pending = 2*w.frameBytes, nil
		}
	}
}

// after returns a header followed by the body so far.
func (w *bodyWriter) after(header []byte) []byte {
	return slices.Concat(slices.Concat([][]byte{header}, w.frames, [][]byte{compress(w.pending)})...)
}

func compress(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	encoder := largeEncoder
	if len(b) <= builderFrameBytes {
		encoder = smallEncoder
	}
	scratch, _ := compressScratch.Get().(*[]byte)
	defer compressScratch.Put(scratch)
	*scratch = encoder().EncodeAll(b, (*scratch)[:0])
	return bytes.Clone(*scratch)
}

// bodyReader decompresses one body after another, and reuses its memory.
type bodyReader struct {
	decoder *zstd.Decoder
	plain   *bufio.Reader
	record  []byte
}

func (r *bodyReader) reset(body []byte) (err error) {
	if r.decoder == nil {
		// With a concurrency of 1, the decoder starts no goroutine, and need not be closed.
		r.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false),
			zstd.WithDecoderMaxWindow(2*maxFrameBytes))
		if err != nil {
			return err
		}
		r.plain = bufio.NewReaderSize(nil, 16)
	}
	r.plain.Reset(r.decoder)
	return r.decoder.Reset(bytes.NewReader(body))
}

// next returns the next record, which is valid until the next call, or nil at the end.
func (r *bodyReader) next() ([]byte, error) {
	size, err := binary.ReadUvarint(r.plain)
	switch {
	case errors.Is(err, io.EOF):
		return nil, nil
	case err != nil:
		return nil, err
	case size == 0 || size > MaxRevisionBytes:
		return nil, fmt.Errorf("a revision has %d bytes", size)
	}
	r.record = slices.Grow(r.record[:0], int(size))[:size]
	_, err = io.ReadFull(r.plain, r.record)
	return r.record, err
}
