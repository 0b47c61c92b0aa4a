package worker

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// A worker parses a tenant's data, so it must not get the key or the identity of a private store. It asks the
// controller instead, which reads and decrypts only the objects of the running task. This file has the controller's
// side, and relay_client.go has the worker's.

const (
	relayChunkBytes = 256 << 10
	relayPageSize   = 1000
	// maxRelayStreams bounds the downloads and listings that a worker can keep open in the controller.
	maxRelayStreams = 16
)

type relayOperation int

const (
	relayHead relayOperation = iota
	relayGet
	relayList
	relayNext
	relayClose
)

// relayCall is a worker's request to the controller.
type relayCall struct {
	Operation relayOperation
	// Key is the key of an object, or the prefix of a listing.
	Key   string
	Range store.Range
	// After, if set, is the key after which a listing may begin.
	After string
	// Stream is the download or listing to continue or close.
	Stream int
}

// relayReply answers a relayCall. It is a Task, because those are all that a worker receives.
type relayReply struct {
	Info   store.Info
	Data   []byte
	Listed []relayedEntry
	// Stream identifies the rest of a download or listing. It is 0 if there is no more.
	Stream int
	// Err follows the Data.
	Err *remoteError
}

type relayedEntry struct {
	Entry store.Listed
	Err   *remoteError
}

func (relayReply) run(context.Context, *session, *Result) error {
	return errors.New("the worker got a reply without a call")
}

// relay serves the calls of one task.
type relay struct {
	objects    []Object
	streams    map[int]relayStream
	lastStream int
	chunk      []byte
}

type relayStream struct {
	next  func() (reply relayReply, more bool)
	close func()
}

func newRelay(task Task) *relay {
	r := &relay{streams: map[int]relayStream{}}
	switch t := task.(type) {
	case Download:
		r.objects = []Object{t.Object}
	case ApplyLog:
		r.objects = []Object{t.Log.Beside}
	case Audit:
		r.objects = []Object{t.Previous, t.Next, t.Log.Beside}
	}
	return r
}

// storeFor returns the store of a key that the task may read: one of its snapshots, or the change log beside one.
func (r *relay) storeFor(call relayCall) (bucketReader, error) {
	// Some stores resolve such elements of a key.
	leavesFolder := slices.Contains(strings.Split(call.Key, "/"), "..") || strings.Contains(call.Key, `\`)
	for _, object := range r.objects {
		isSnapshot := call.Key == object.Key && call.Operation != relayList
		inLog := strings.HasPrefix(call.Key, changelog.PrefixBeside(object.Key)) && !leavesFolder
		if object.private != nil && (isSnapshot || inLog) {
			return object.private, nil
		}
	}
	return nil, store.Failed("relay an object to a worker", store.ErrForbidden, "it is not one of the task's objects")
}

func (r *relay) serve(ctx context.Context, call relayCall) relayReply {
	switch call.Operation {
	case relayNext:
		return r.next(call.Stream)
	case relayClose:
		r.closeStream(call.Stream)
		return relayReply{}
	}

	bucket, err := r.storeFor(call)
	if err != nil {
		return failedReply(err)
	}
	if call.Operation == relayHead {
		info, err := bucket.Head(ctx, call.Key)
		if err != nil {
			return failedReply(err)
		}
		return relayReply{Info: info}
	}

	if len(r.streams) == maxRelayStreams {
		return failedReply(errors.New("the worker has too many open downloads"))
	}
	r.lastStream++
	if call.Operation == relayList {
		r.streams[r.lastStream] = listingStream(bucket.ListAfter(ctx, call.Key, call.After))
		return r.next(r.lastStream)
	}
	body, err := bucket.Get(ctx, call.Key, call.Range)
	if err != nil {
		return failedReply(err)
	}
	r.streams[r.lastStream] = r.downloadStream(body)
	return r.next(r.lastStream)
}

func failedReply(err error) relayReply { return relayReply{Err: newRemoteError(err)} }

func (r *relay) next(id int) relayReply {
	stream, open := r.streams[id]
	if !open {
		return failedReply(errors.New("the worker reads a closed download"))
	}
	reply, more := stream.next()
	if more {
		reply.Stream = id
	} else {
		r.closeStream(id)
	}
	return reply
}

// downloadStream reads an object in chunks. All streams share one buffer, because each reply is sent before the next.
func (r *relay) downloadStream(body io.ReadCloser) relayStream {
	if r.chunk == nil {
		r.chunk = make([]byte, relayChunkBytes)
	}
	next := func() (relayReply, bool) {
		var filled int
		var err error
		for filled < len(r.chunk) && err == nil {
			var n int
			n, err = body.Read(r.chunk[filled:])
			filled += n
		}
		reply := relayReply{Data: r.chunk[:filled]}
		if err != nil && err != io.EOF { //nolint:errorlint // a wrapped io.EOF is a truncation
			reply.Err = newRemoteError(err)
		}
		return reply, err == nil
	}
	return relayStream{next: next, close: func() { _ = body.Close() }}
}

func listingStream(listing iter.Seq2[store.Listed, error]) relayStream {
	pull, stop := iter.Pull2(listing)
	next := func() (relayReply, bool) {
		var reply relayReply
		for len(reply.Listed) < relayPageSize {
			entry, err, ok := pull()
			if !ok {
				return reply, false
			}
			relayed := relayedEntry{Entry: entry}
			if err != nil {
				relayed.Err = newRemoteError(err)
			}
			reply.Listed = append(reply.Listed, relayed)
		}
		return reply, true
	}
	return relayStream{next: next, close: stop}
}

func (r *relay) closeStream(id int) {
	if stream, open := r.streams[id]; open {
		stream.close()
		delete(r.streams, id)
	}
}

func (r *relay) close() {
	for id := range r.streams {
		r.closeStream(id)
	}
}
