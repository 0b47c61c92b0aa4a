package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// The parts of a stream are buffered, so that each part can be retried.
const (
	// maxStreamPart is the size of a stream's parts, unless Config.PartSize is smaller. With maxParts parts, it limits
	// a stream to 78 GiB.
	maxStreamPart = 8 << 20
	// streamBuffers is the number of parts that an upload holds in memory.
	streamBuffers = 4
	// smallStreamBytes is how much of a stream is read before the buffer for a whole part is allocated.
	smallStreamBytes = 256 << 10
)

var _ store.Uploader = (*Store)(nil)

// Upload implements store.Uploader.
func (s *Store) Upload(ctx context.Context, key string, u store.Upload) (store.Info, error) {
	isUploadedObject := func(info store.Info) bool { return hasMetadata(info, u.Metadata) }

	if err := s.sendStream(ctx, key, u); err != nil {
		if !s.completedDespiteError(ctx, key, u.Metadata, isUploadedObject, err) {
			return store.Info{}, s.convertUploadError(ctx, key, u.Lock, err)
		}
	}
	return s.waitUntilReadable(ctx, key, isUploadedObject)
}

// convertUploadError is convertError for an upload. If the store has refused an upload with a lock, it adds what a lock
// requires.
func (s *Store) convertUploadError(ctx context.Context, key string, lock store.Lock, uploadErr error) error {
	err := s.convertError(ctx, http.MethodPut, key, uploadErr)
	if !lock.Until.IsZero() && isRefusal(err) {
		return fmt.Errorf("%w. Object Lock must be enabled on the bucket, and needs s3:PutObjectRetention", err)
	}
	return err
}

// sendStream writes a stream with one request if it ends within the first part, and otherwise as a multipart upload.
// Its error is not converted yet, so the caller must pass it to convertError.
func (s *Store) sendStream(ctx context.Context, key string, upload store.Upload) error {
	firstPart, ended, err := readFirstPart(upload.Body, min(s.config.PartSize, maxStreamPart))
	if err != nil {
		return err
	}
	if ended {
		content := store.Content{
			Body:     bytes.NewReader(firstPart),
			Size:     int64(len(firstPart)),
			Metadata: upload.Metadata,
		}
		return s.putInOneRequest(ctx, key, content, upload.Lock)
	}

	// A process that was killed during an earlier attempt may have left parts behind.
	s.abortInterruptedUploads(ctx, key)

	sendParts := func(uploadID *string) ([]types.CompletedPart, error) {
		return s.streamParts(ctx, key, uploadID, firstPart, upload.Body)
	}
	return s.runMultipartUpload(ctx, key, upload.Metadata, upload.Lock, sendParts)
}

// readFirstPart reads up to size bytes, and reports whether the body has ended. Many bodies are small, so it starts
// with a small buffer, and allocates the full size only for a body that does not fit.
func readFirstPart(body io.Reader, size int64) (part []byte, ended bool, err error) {
	smallSize := int64(smallStreamBytes)
	if known, ok := body.(*bytes.Buffer); ok {
		// The extra byte lets the read reach the end of the body.
		smallSize = int64(known.Len()) + 1
	}

	small := make([]byte, min(size, smallSize))
	n, ended, err := fillBuffer(body, small)
	if err != nil {
		return nil, false, err
	}
	hasFullSize := smallSize >= size
	if ended || hasFullSize {
		return small[:n], ended, nil
	}

	full := make([]byte, size)
	n, ended, err = fillBuffer(io.MultiReader(bytes.NewReader(small), body), full)
	if err != nil {
		return nil, false, err
	}
	return full[:n], ended, nil
}

// streamParts uploads a full first part, and then the rest of the body in parts of the same size. It reads the next
// part while earlier parts are in transit.
func (s *Store) streamParts(
	ctx context.Context, key string, uploadID *string, firstPart []byte, body io.Reader,
) ([]types.CompletedPart, error) {
	size := len(firstPart)
	// The goroutines write their ETags into this slice while it grows, so it must never be reallocated.
	parts := make([]types.CompletedPart, 0, maxParts)

	// The first part occupies one of the buffers. The others start as nil, and are allocated when they are needed.
	freeBuffers := make(chan []byte, streamBuffers)
	for range streamBuffers - 1 {
		freeBuffers <- nil
	}

	group, ctx := errgroup.WithContext(ctx)
	startUpload := func(content []byte) {
		number := int32(len(parts) + 1)
		parts = append(parts, types.CompletedPart{PartNumber: &number})
		completed := &parts[number-1]

		group.Go(func() (err error) {
			section := io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))
			completed.ETag, err = s.putPart(ctx, key, uploadID, number, section)
			freeBuffers <- content
			return err
		})
	}

	startUpload(firstPart)
	for ctx.Err() == nil {
		buffer := <-freeBuffers
		if buffer == nil {
			buffer = make([]byte, size)
		}
		n, ended, err := fillBuffer(body, buffer)
		if err != nil {
			return nil, cmp.Or(group.Wait(), err)
		}

		if n > 0 {
			if len(parts) == maxParts {
				tooLarge := fmt.Errorf("it has more than %d parts of %d bytes", maxParts, size)
				return nil, cmp.Or[error](group.Wait(), &localError{error: tooLarge})
			}
			startUpload(buffer[:n])
		}
		if ended {
			break
		}
	}

	// The loop also ends if the caller's context is cancelled between two parts. That must not complete a truncated
	// object. The context is checked before Wait, because Wait cancels it.
	interrupted := ctx.Err()
	if err := cmp.Or(group.Wait(), interrupted); err != nil {
		return nil, err
	}
	return parts, nil
}

// fillBuffer reads until the buffer is full or the body ends. It does not use io.ReadFull, which reports a short body
// as io.ErrUnexpectedEOF. A broken body can return that same error, and would then look complete.
func fillBuffer(body io.Reader, buffer []byte) (filled int, ended bool, _ error) {
	for filled < len(buffer) {
		n, err := body.Read(buffer[filled:])
		filled += n
		if errors.Is(err, io.EOF) {
			return filled, true, nil
		}
		if err != nil {
			return filled, false, &localError{error: err}
		}
	}
	return filled, false, nil
}
