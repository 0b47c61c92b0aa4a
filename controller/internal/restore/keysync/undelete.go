package keysync

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

// cacheDelay lets the caches of running controllers catch up between two rounds. The garbage collector remembers that an owner was
// deleted, and trusts that memory if it sees a dependent before the owner. Other controllers would create what they do not see yet.
const cacheDelay = 500 * time.Millisecond

// liveKeys presents the running etcd as a snapshot.
type liveKeys func(from, to []byte) iter.Seq2[keyspace.Entry, error]

// Range implements selection.Snapshot.
func (l liveKeys) Range(from, to []byte) iter.Seq2[keyspace.Entry, error] { return l(from, to) }

func (s *Syncer) liveKeys(ctx context.Context) liveKeys {
	return func(from, to []byte) iter.Seq2[keyspace.Entry, error] { return s.live(ctx, from, to, nil) }
}

// LookUp looks up the object of an undelete in the running etcd. The request needs no source.
func (r *Runner) LookUp(ctx context.Context, req Request) (object *selection.Deleted, err error) {
	c := &connection{runner: r, request: req, report: func(error) {}}
	defer c.close()
	err = c.retry(ctx, always, func(space etcd.KeySpace) error {
		found, refusal, err := selection.LookUp(req.Selection.Undelete, (&Syncer{space: space}).liveKeys(ctx), req.Prefix)
		if object = found; refusal != nil {
			return fault.Terminalf(refusal.Reason, "%s", refusal.Message)
		}
		return err
	})
	return object, err
}

// undelete writes the Namespace last: until then, admission keeps controllers from creating anything in it.
func (s *Syncer) undelete(ctx context.Context, b *batch) error {
	contents := spans(s.prefix)
	i := slices.IndexFunc(contents, func(r span) bool { return string(r.from) == string(s.prefix)+namespacesPath })
	namespaces := contents[i]
	if err := s.writeOwnersFirst(ctx, b, slices.Delete(contents, i, i+1)); err != nil {
		return err
	}
	return s.writeOwnersFirst(ctx, b, []span{namespaces})
}

// awaitCaches ends a round of an undelete. Only then do its objects count as present for their dependents.
func (s *Syncer) awaitCaches(ctx context.Context) error {
	if len(s.unseen) > 0 && !backoff.Sleep(ctx, cacheDelay) {
		return ctx.Err()
	}
	for _, uid := range s.unseen {
		delete(s.missing, uid)
	}
	s.unseen = nil
	return nil
}

func (s *Syncer) isBelow(key []byte, path string) bool {
	return bytes.HasPrefix(key[len(s.prefix):], []byte(path))
}

// maxAllocations bounds the attempts to allocate the addresses of one Service. The whole write is retried after that.
const maxAllocations = 5

// writeService creates a Service and allocates its addresses in one transaction, so that no API server can hand them out in between.
func (s *Syncer) writeService(ctx context.Context, b *batch, key, value []byte) error {
	for attempt := 1; ; attempt++ {
		r, err := s.filter.Reserve(key, value, s.liveKeys(ctx))
		if err == nil && len(r.Writes) > 0 {
			if err = s.write(ctx, r.Writes); err == nil {
				b.done.Add(keyspace.Appears)
			}
		}
		if err == nil {
			s.warnings = append(s.warnings, r.Warnings[:min(len(r.Warnings), maxWarnings-len(s.warnings))]...)
		}
		if !errors.Is(err, etcd.ErrModified) || attempt == maxAllocations {
			return err
		}
	}
}
