package keysync

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/undelete"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

// cacheDelay lets the caches of running controllers catch up between two rounds of an undelete.
//
// The garbage collector remembers that an owner was deleted, and trusts that memory if it sees a dependent before the
// owner. Other controllers would create a replacement for an object that their cache still lacks.
const cacheDelay = 500 * time.Millisecond

// maxAllocations limits the attempts to allocate the addresses of one Service. After that, the whole write is retried.
const maxAllocations = 5

// LookUp looks up the object of an undelete in the running etcd. The request needs no source.
func (r *Runner) LookUp(ctx context.Context, req Request) (*selection.Deleted, error) {
	c := r.newConnection(req)
	defer c.close()

	var object *selection.Deleted
	err := c.retry(ctx, always, func(space etcd.KeySpace) error {
		reader := &Syncer{space: space}
		found, refusal, err := selection.LookUp(req.Selection.Undelete, reader.liveKeys(ctx), req.Prefix)
		if err != nil {
			return err
		}
		if refusal != nil {
			return terminalError(refusal)
		}
		object = found
		return nil
	})
	return object, err
}

// undelete writes the objects of an undelete. It writes the Namespace last, because admission keeps controllers from
// creating anything in a namespace that does not exist.
func (s *Syncer) undelete(ctx context.Context, b *batch) error {
	namespaces := prefixSpan(s.fullKey(namespacesPath))

	var contents []span
	for _, keys := range spansInWriteOrder(s.prefix) {
		if !bytes.Equal(keys.from, namespaces.from) {
			contents = append(contents, keys)
		}
	}

	if err := s.writeOwnersFirst(ctx, b, contents); err != nil {
		return err
	}
	return s.writeOwnersFirst(ctx, b, []span{namespaces})
}

// awaitCaches ends a round of an undelete. It waits until running controllers have had time to see the round's objects.
// The next round may then write the dependents of those objects.
func (s *Syncer) awaitCaches(ctx context.Context) error {
	if len(s.uncachedUIDs) == 0 {
		return nil
	}
	if !backoff.Sleep(ctx, cacheDelay) {
		return ctx.Err()
	}

	for _, uid := range s.uncachedUIDs {
		delete(s.missingUIDs, uid)
	}
	s.uncachedUIDs = nil
	return nil
}

// writeService creates a Service and allocates its addresses in one transaction, so that no API server can hand out
// those addresses in between. It tries again if an API server has changed the allocations since they were read.
func (s *Syncer) writeService(ctx context.Context, b *batch, key, value []byte) error {
	var err error
	for range maxAllocations {
		err = s.reserveAndWriteService(ctx, b, key, value)
		if !errors.Is(err, etcd.ErrModified) {
			return err
		}
	}
	return err
}

func (s *Syncer) reserveAndWriteService(ctx context.Context, b *batch, key, value []byte) error {
	reservation, err := undelete.Reserve(string(s.prefix), key, value, s.liveKeys(ctx))
	if err != nil {
		return err
	}

	// A reservation has no writes if no address is free. Its warning says so.
	if len(reservation.Writes) > 0 {
		if err := s.sendTransaction(ctx, reservation.Writes); err != nil {
			return err
		}
		b.written.Add(keyspace.Appears)
	}

	for _, warning := range reservation.Warnings {
		if len(s.addressWarnings) < maxWarnings {
			s.addressWarnings = append(s.addressWarnings, warning)
		}
	}
	return nil
}
