package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// A stream is buffered, so that a part can be retried. Its memory is streamBuffers parts, and its size is at most 78 GiB.
const (
	maxStreamPart = 8 << 20
	streamBuffers = 4
	// smallStream is read before a whole part is allocated.
	smallStream = 256 << 10
)

var _ store.Uploader = (*Store)(nil)

// Upload implements store.Uploader.
func (s *Store) Upload(ctx context.Context, key string, u store.Upload) (store.Info, error) {
	isUpload := func(info store.Info) bool { return hasMetadata(info, u.Metadata) }
	err := s.upload(ctx, key, u)
	if err == nil || isUploadGone(err) && s.alreadyStored(ctx, key, u.Metadata, isUpload) {
		return s.waitUntilReadable(ctx, key, isUpload)
	}
	err = s.convertError(ctx, http.MethodPut, key, err)
	if !u.Lock.Until.IsZero() && isRefusal(err) {
		err = fmt.Errorf("%w. Object Lock must be enabled on the bucket, and needs s3:PutObjectRetention", err)
	}
	return store.Info{}, err
}

func (s *Store) upload(ctx context.Context, key string, u store.Upload) error {
	size := min(s.config.PartSize, maxStreamPart)
	expected := int64(smallStream)
	if buffer, ok := u.Body.(*bytes.Buffer); ok {
		expected = int64(buffer.Len()) + 1 // one more byte lets the read reach the end
	}
	first := make([]byte, min(size, expected))
	n, ended, err := readPart(u.Body, first)
	if err == nil && !ended && expected < size {
		read := bytes.NewReader(first)
		first = make([]byte, size)
		n, ended, err = readPart(io.MultiReader(read, u.Body), first)
	}
	if err != nil {
		return err
	}
	if ended {
		return s.putOne(ctx, key, store.Content{Body: bytes.NewReader(first[:n]), Size: int64(n), Metadata: u.Metadata}, u.Lock)
	}
	s.abortUploads(ctx, key) // those of a process that was killed
	return s.multipart(ctx, key, u.Metadata, u.Lock, func(upload *string) ([]types.CompletedPart, error) {
		return s.streamParts(ctx, key, upload, first, u.Body)
	})
}

// streamParts uploads a full first part and then the rest of the body. It reads the next part while earlier ones are in transit.
func (s *Store) streamParts(ctx context.Context, key string, upload *string, part []byte, body io.Reader) ([]types.CompletedPart, error) {
	size, parts := len(part), make([]types.CompletedPart, 0, maxParts)
	free := make(chan []byte, streamBuffers)
	for range streamBuffers - 1 {
		free <- nil // allocated when it is needed
	}
	group, ctx := errgroup.WithContext(ctx)
	send := func(part []byte) {
		number := int32(len(parts) + 1)
		parts = append(parts, types.CompletedPart{PartNumber: &number})
		completed := &parts[number-1]
		group.Go(func() (err error) {
			completed.ETag, err = s.putPart(ctx, key, upload, number, io.NewSectionReader(bytes.NewReader(part), 0, int64(len(part))))
			free <- part
			return err
		})
	}
	send(part)
	for ended := false; !ended && ctx.Err() == nil; {
		if part = <-free; part == nil {
			part = make([]byte, size)
		}
		n, last, err := readPart(body, part)
		if err == nil && n > 0 && len(parts) == maxParts {
			err = &localError{fmt.Errorf("it has more than %d parts of %d bytes", maxParts, size)}
		}
		if err != nil {
			return nil, cmp.Or(group.Wait(), err)
		}
		if ended = last; n > 0 {
			send(part[:n])
		}
	}
	// The loop also ends if the caller's context is cancelled between two parts. That must not complete a truncated object.
	interrupted := ctx.Err()
	return parts, cmp.Or(group.Wait(), interrupted)
}

// readPart fills a buffer, unless the body ends first. Unlike io.ReadFull, it does not take a body's own io.ErrUnexpectedEOF for its end.
func readPart(body io.Reader, part []byte) (n int, ended bool, err error) {
	for n < len(part) {
		read, err := body.Read(part[n:])
		n += read
		if errors.Is(err, io.EOF) {
			return n, true, nil
		}
		if err != nil {
			return n, false, &localError{err}
		}
	}
	return n, false, nil
}

// lockHeaders returns the values of the Object Lock headers, which are empty for no lock.
func lockHeaders(l store.Lock) (types.ObjectLockMode, *time.Time) {
	if l.Until.IsZero() {
		return "", nil
	}
	until := l.Until.UTC().Truncate(time.Second)
	return types.ObjectLockMode(cmp.Or(l.Mode, store.LockCompliance)), &until
}
