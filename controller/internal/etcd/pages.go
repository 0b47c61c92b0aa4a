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
	// pageKeys bounds the member's memory. etcd limits a read by its number of keys only, and loads the values even for a keys-only read.
	// Any key with its value may have 1.5 MiB, whatever the size of the previous ones, so a member loads at most 50 MiB for a page.
	pageKeys = 32
	// pageBytes bounds the controller's memory: gRPC drops a larger response unread, and the page is requested again with fewer keys.
	pageBytes = 8 << 20
	// callTimeout bounds each read and each transaction.
	callTimeout = 5 * time.Second
)

// openEnd is the range end that includes all keys.
var openEnd = []byte{0}

// pages reads the range of a request in bounded pages. The caller may set request.Revision between two pages.
func (r *conn) pages(ctx context.Context, request *pb.RangeRequest) iter.Seq2[*pb.RangeResponse, error] {
	return func(yield func(*pb.RangeResponse, error) bool) {
		position := cursor{from: request.Key, to: request.RangeEnd}
		request.Limit = pageKeys
		for {
			request.Key, request.RangeEnd = position.from, position.end()
			page, err := r.page(ctx, request)
			if !yield(page, err) || err != nil || !position.advance(page) {
				return
			}
			size := 0
			for _, kv := range page.Kvs {
				size += len(kv.Key) + len(kv.Value)
			}
			if size < pageBytes/4 {
				request.Limit = min(2*request.Limit, pageKeys)
			}
		}
	}
}

// page reads one page, and lowers request.Limit until the response fits.
func (r *conn) page(ctx context.Context, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for {
		page, err := clientv3.RetryKVClient(r.c).Range(ctx, request, grpc.MaxCallRecvMsgSize(pageBytes), grpc.WaitForReady(false))
		switch {
		case err == nil:
			return page, nil
		case status.Code(err) != codes.ResourceExhausted || request.Limit == 1:
			return nil, callError(ctx, err)
		}
		request.Limit = max(request.Limit/8, 1)
	}
}

func callError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("no response: %w", ctx.Err())
	}
	return clientv3.ContextError(ctx, err)
}

const (
	// windowKeys is the number of keys above which a cursor narrows its window.
	windowKeys = 2048
	// maxDepth bounds the length of the range end in a request.
	maxDepth = 512
)

// cursor is the position in a range. etcd counts all keys of the requested range for each page, and blocks writes meanwhile, so small
// pages of one large range would take quadratic time. A cursor therefore requests a window: the keys that share a prefix with the next one.
type cursor struct {
	from, to []byte
	depth    int  // length of the window's prefix; 0 is the rest of the range
	widened  bool // the previous step shortened the prefix
}

// end returns the end of the window.
func (c *cursor) end() []byte {
	if c.depth == 0 {
		return c.to
	}
	end := []byte(clientv3.GetPrefixRangeEnd(string(c.from[:min(c.depth, len(c.from))])))
	if bytes.Equal(end, openEnd) || (!bytes.Equal(c.to, openEnd) && bytes.Compare(end, c.to) > 0) {
		return c.to
	}
	return end
}

// advance moves past a page, and reports whether any of the range is left.
func (c *cursor) advance(page *pb.RangeResponse) bool {
	if !page.More || len(page.Kvs) == 0 {
		end := c.end()
		c.from, c.depth, c.widened = end, len(end)-1, true
		return !bytes.Equal(end, c.to)
	}
	first, last := page.Kvs[0].Key, page.Kvs[len(page.Kvs)-1].Key
	if page.Count > windowKeys {
		c.depth++
		if !c.widened {
			c.depth = max(c.depth, commonPrefix(first, last))
		}
		c.depth = min(c.depth, maxDepth)
	}
	c.from, c.widened = append(slices.Clone(last), 0), false
	return true
}

func commonPrefix(a, b []byte) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
