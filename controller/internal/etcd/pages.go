package etcd

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// pageKeys bounds the member's memory. etcd can limit a read only by the number of keys, and it loads the values
	// even for a keys-only read. Each key with its value may have 1.5 MiB, so 32 keys take at most 50 MiB.
	pageKeys = 32
	// pageBytes bounds the controller's memory. gRPC drops a larger response unread, and the page is then requested
	// again with fewer keys.
	pageBytes = 8 << 20
	// shrinkFactor divides the number of keys for such a repeated request.
	shrinkFactor = 8
	// smallPageBytes is the size below which the number of keys doubles again for the next page, up to pageKeys.
	smallPageBytes = pageBytes / 4
	// callTimeout bounds each read and each transaction.
	callTimeout = 5 * time.Second
)

// openEnd is the range end that includes all keys.
var openEnd = []byte{0}

// pages reads the range of a request in bounded pages. It modifies the request for each page. The caller may set
// request.Revision between two pages. An error ends the sequence.
func (c *conn) pages(ctx context.Context, request *pb.RangeRequest) iter.Seq2[*pb.RangeResponse, error] {
	return func(yield func(*pb.RangeResponse, error) bool) {
		position := cursor{from: request.Key, to: request.RangeEnd}
		request.Limit = pageKeys
		for {
			request.Key = position.from
			request.RangeEnd = position.windowEnd()
			page, err := c.readPage(ctx, request)
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(page, nil) {
				return
			}

			if more := position.advance(page); !more {
				return
			}
			if sizeOfPage(page) < smallPageBytes {
				request.Limit = min(2*request.Limit, pageKeys)
			}
		}
	}
}

func sizeOfPage(page *pb.RangeResponse) int {
	size := 0
	for _, kv := range page.Kvs {
		size += len(kv.Key) + len(kv.Value)
	}
	return size
}

// readPage reads one page, and lowers request.Limit until the response fits into pageBytes.
func (c *conn) readPage(ctx context.Context, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	for {
		page, err := clientv3.RetryKVClient(c.client).Range(ctx, request,
			grpc.MaxCallRecvMsgSize(pageBytes), grpc.WaitForReady(false))
		if err == nil {
			return page, nil
		}

		tooLarge := status.Code(err) == codes.ResourceExhausted
		retryWithFewerKeys := tooLarge && request.Limit != 1
		if !retryWithFewerKeys {
			return nil, callError(ctx, err)
		}
		request.Limit = max(request.Limit/shrinkFactor, 1)
	}
}

// callError converts the error of a gRPC call to the error that etcd's client would return. If the context has ended,
// the error says that the member did not respond.
func callError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("no response: %w", ctx.Err())
	}
	return clientv3.ContextError(ctx, err)
}

const (
	// windowKeys is the number of keys above which a cursor narrows its window.
	windowKeys = 2048
	// maxPrefixLen bounds the length of the range end in a request.
	maxPrefixLen = 512
)

// cursor is the position in a range of keys.
//
// For each page, etcd counts all keys of the requested range, and blocks writes meanwhile. So small pages of one large
// range would take quadratic time. A cursor therefore requests only a window: the keys that share a prefix with the
// next key. It lengthens the prefix while the window has too many keys, and shortens it at the end of a window.
type cursor struct {
	// from and to are the part of the range that is left to read.
	from, to []byte
	// prefixLen is the length of the window's prefix. If it is 0, the window is the rest of the range.
	prefixLen int
	// justWidened reports that the previous step shortened the prefix.
	justWidened bool
}

// windowEnd returns the end of the window, which is never beyond the end of the range.
func (c *cursor) windowEnd() []byte {
	if c.prefixLen == 0 {
		return c.to
	}

	prefix := c.from[:min(c.prefixLen, len(c.from))]
	end := []byte(clientv3.GetPrefixRangeEnd(string(prefix)))

	windowIsOpen := bytes.Equal(end, openEnd)
	rangeIsOpen := bytes.Equal(c.to, openEnd)
	exceedsRange := !rangeIsOpen && bytes.Compare(end, c.to) > 0
	if windowIsOpen || exceedsRange {
		return c.to
	}
	return end
}

// advance moves past a page, and reports whether any of the range is left.
func (c *cursor) advance(page *pb.RangeResponse) bool {
	if windowDone := !page.More || len(page.Kvs) == 0; windowDone {
		// The next window starts where this one ends. That end is as long as this window's prefix at most, so dropping
		// its last byte gives a shorter prefix.
		end := c.windowEnd()
		c.from = end
		c.prefixLen = len(end) - 1
		c.justWidened = true
		return !bytes.Equal(end, c.to)
	}

	first, last := page.Kvs[0].Key, page.Kvs[len(page.Kvs)-1].Key
	if page.Count > windowKeys {
		// The prefix grows by at least one byte. It may also jump to the prefix that all keys of the page share. Right
		// after a widening it does not jump, because that would undo the widening.
		c.prefixLen++
		if !c.justWidened {
			c.prefixLen = max(c.prefixLen, commonPrefixLen(first, last))
		}
		c.prefixLen = min(c.prefixLen, maxPrefixLen)
	}

	// Appending a zero byte gives the smallest key after the last one.
	c.from = append(slices.Clone(last), 0)
	c.justWidened = false
	return true
}

func commonPrefixLen(a, b []byte) int {
	shorter := min(len(a), len(b))
	n := 0
	for n < shorter && a[n] == b[n] {
		n++
	}
	return n
}
