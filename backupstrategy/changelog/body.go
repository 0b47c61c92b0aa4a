package changelog

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// The body of a segment is a sequence of records, each after its length. It is compressed in zstd frames.

const (
	// maxFrameBytes is the most input that is compressed as one frame.
	maxFrameBytes = 1 << 20
	// frameGrowthRatio says when a bodyWriter doubles the size of its frames. It does so once the compressed body is
	// this many times as large as the input of one frame.
	frameGrowthRatio = 8
	// lengthBufferBytes is the size of the buffer through which a bodyReader reads the length of each record. It is
	// the smallest that bufio allows, because the decoder has a buffer of its own.
	lengthBufferBytes = 16
)

// All logs of a process share these encoders, because each encoder takes megabytes. Small frames get the fastest level,
// because they are compressed again when their segments are merged.
var (
	smallFrameEncoder = sharedEncoder(zstd.SpeedFastest)
	largeFrameEncoder = sharedEncoder(zstd.SpeedDefault)
)

// sharedEncoder returns a function that creates an encoder at its first call, and then always returns that encoder.
func sharedEncoder(level zstd.EncoderLevel) func() *zstd.Encoder {
	return sync.OnceValue(func() *zstd.Encoder {
		encoder, err := zstd.NewWriter(nil,
			zstd.WithEncoderLevel(level),
			zstd.WithEncoderConcurrency(2),
			zstd.WithWindowSize(maxFrameBytes),
			zstd.WithLowerEncoderMem(true),
			zstd.WithEncoderCRC(false),
		)
		if err != nil {
			panic(err) // The options are constants, so this cannot happen.
		}
		return encoder
	})
}

// compressScratch holds the buffers for the encoder's output. Each frame is copied out of such a buffer, so that the
// frames that a bodyWriter keeps have no spare capacity.
var compressScratch = sync.Pool{New: func() any { return new([]byte) }}

// bodyWriter compresses records into a sequence of zstd frames. Between calls it holds less than one frame of
// uncompressed input.
type bodyWriter struct {
	// frameBytes is the amount of input for the next frame.
	frameBytes int
	// frames are the finished frames, and compressed is their total size.
	frames     [][]byte
	compressed int
	// pending is the input that is not compressed yet.
	pending []byte
}

// add appends a record to the body.
func (w *bodyWriter) add(record []byte) {
	w.write(appendNumber(nil, int64(len(record))))
	w.write(record)
}

func (w *bodyWriter) write(input []byte) {
	for len(input) > 0 {
		if w.pending == nil {
			w.pending = make([]byte, 0, w.frameBytes)
		}
		fitting := min(len(input), w.frameBytes-len(w.pending))
		w.pending = append(w.pending, input[:fitting]...)
		input = input[fitting:]

		if len(w.pending) < w.frameBytes {
			break
		}
		w.finishFrame()
	}
}

// finishFrame compresses the pending input into a frame.
func (w *bodyWriter) finishFrame() {
	frame := compress(w.pending)
	w.frames = append(w.frames, frame)
	w.compressed += len(frame)
	w.pending = w.pending[:0]

	// Larger frames compress better, but need a larger buffer for pending input. That buffer matters little once the
	// body is large.
	bodyIsLarge := w.compressed >= frameGrowthRatio*w.frameBytes
	canGrow := 2*w.frameBytes <= maxFrameBytes
	if bodyIsLarge && canGrow {
		w.frameBytes *= 2
		w.pending = nil
	}
}

// withHeader returns a header followed by the body so far. It does not change the bodyWriter.
func (w *bodyWriter) withHeader(header []byte) []byte {
	pieces := make([][]byte, 0, len(w.frames)+2)
	pieces = append(pieces, header)
	pieces = append(pieces, w.frames...)
	pieces = append(pieces, compress(w.pending))
	return slices.Concat(pieces...)
}

// compress returns one frame with the input, or nil if the input is empty.
func compress(input []byte) []byte {
	if len(input) == 0 {
		return nil
	}
	encoder := largeFrameEncoder
	if len(input) <= builderFrameBytes {
		encoder = smallFrameEncoder
	}

	scratch, _ := compressScratch.Get().(*[]byte)
	defer compressScratch.Put(scratch)
	*scratch = encoder().EncodeAll(input, (*scratch)[:0])
	return bytes.Clone(*scratch)
}

// bodyReader decompresses one body after another, and reuses its memory.
type bodyReader struct {
	decoder      *zstd.Decoder
	decompressed *bufio.Reader
	record       []byte
}

// reset starts to read a compressed body.
func (r *bodyReader) reset(body []byte) error {
	if r.decoder == nil {
		// With a concurrency of 1, the decoder starts no goroutine, and need not be closed.
		decoder, err := zstd.NewReader(nil,
			zstd.WithDecoderConcurrency(1),
			zstd.WithDecoderLowmem(false),
			zstd.WithDecoderMaxWindow(2*maxFrameBytes),
		)
		if err != nil {
			return err
		}
		r.decoder = decoder
		r.decompressed = bufio.NewReaderSize(nil, lengthBufferBytes)
	}

	r.decompressed.Reset(r.decoder)
	return r.decoder.Reset(bytes.NewReader(body))
}

// next returns the next record, or nil at the end of the body. The record is valid until the next call.
func (r *bodyReader) next() ([]byte, error) {
	size, err := binary.ReadUvarint(r.decompressed)
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if size == 0 || size > MaxRevisionBytes {
		return nil, fmt.Errorf("a revision has %d bytes", size)
	}

	r.record = slices.Grow(r.record[:0], int(size))[:size]
	_, err = io.ReadFull(r.decompressed, r.record)
	return r.record, err
}
