package worker

import (
	"context"
	"errors"
	"io"
	"iter"
	"sync"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// relayClient is how a worker reads a private store: through the controller.
type relayClient struct {
	mu      sync.Mutex
	send    func(response)
	replies <-chan Task
	// ended is closed when the connection ends. A call waits for nothing else, or the next one would get its reply.
	ended <-chan struct{}
}

// connect returns an object that the worker can read, whether or not it is in a private store.
func (c *relayClient) connect(o Object) Object {
	if o.Relayed {
		o.private = c
	}
	return o
}

// call returns the controller's reply, and the error in it.
func (c *relayClient) call(request relayCall) (relayReply, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.send(response{Call: &request})
	select {
	case task := <-c.replies:
		reply, ok := task.(relayReply)
		if !ok {
			return relayReply{}, errors.New("the worker got a task instead of a reply")
		}
		return reply, reply.Err.asFault()
	case <-c.ended:
		return relayReply{}, context.Canceled
	}
}

func (c *relayClient) closeStream(id int) {
	if id != 0 {
		_, _ = c.call(relayCall{Operation: relayClose, Stream: id})
	}
}

// Head implements store.Reader.
func (c *relayClient) Head(_ context.Context, key string) (store.Info, error) {
	reply, err := c.call(relayCall{Operation: relayHead, Key: key})
	return reply.Info, err
}

// Get implements store.Reader.
func (c *relayClient) Get(_ context.Context, key string, r store.Range) (io.ReadCloser, error) {
	reply, err := c.call(relayCall{Operation: relayGet, Key: key, Range: r})
	if err != nil && len(reply.Data) == 0 {
		return nil, err
	}
	return &relayedBody{client: c, reply: reply, err: err}, nil
}

// List implements store.Lister.
func (c *relayClient) List(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return c.ListAfter(ctx, prefix, "")
}

// ListAfter implements store.AfterLister.
func (c *relayClient) ListAfter(_ context.Context, prefix, afterKey string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		request := relayCall{Operation: relayList, Key: prefix, After: afterKey}
		for {
			page, err := c.call(request)
			if err != nil {
				yield(store.Listed{}, err)
				return
			}
			for _, listed := range page.Listed {
				if !yield(listed.Entry, listed.Err.asFault()) {
					c.closeStream(page.Stream)
					return
				}
			}
			if page.Stream == 0 {
				return
			}
			request = relayCall{Operation: relayNext, Stream: page.Stream}
		}
	}
}

// relayedBody is a download through the controller.
type relayedBody struct {
	client *relayClient
	// reply has the unread part of the last chunk, and err follows that chunk.
	reply relayReply
	err   error
}

// Read implements io.Reader.
func (b *relayedBody) Read(p []byte) (int, error) {
	for len(b.reply.Data) == 0 {
		if b.err != nil {
			return 0, b.err
		}
		if b.reply.Stream == 0 {
			return 0, io.EOF
		}
		b.reply, b.err = b.client.call(relayCall{Operation: relayNext, Stream: b.reply.Stream})
	}
	n := copy(p, b.reply.Data)
	b.reply.Data = b.reply.Data[n:]
	return n, nil
}

// Close implements io.Closer.
func (b *relayedBody) Close() error {
	b.client.closeStream(b.reply.Stream)
	b.reply = relayReply{}
	b.err = io.ErrClosedPipe
	return nil
}
