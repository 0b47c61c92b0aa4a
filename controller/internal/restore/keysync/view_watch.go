package keysync

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

const (
	// catchUpTimeout bounds the wait for a watch that lags.
	catchUpTimeout = 5 * time.Second
	// maxLagRevisions is the length of a member's queue for a watch. Once that overflows, the member loads all revisions
	// that the watch lacks from its database, again and again until the watch has caught up.
	maxLagRevisions  = 128
	lagCheckInterval = 250 * time.Millisecond
)

// follow records each change from now on, in the background, until the view is closed.
//
// It never asks for past revisions. A member loads all values of such a backlog at once, and offers no way to learn or
// to limit their size.
func (v *liveView) follow(ctx context.Context, dial func(context.Context) (*watch.Member, error)) (err error) {
	if v.member, err = dial(ctx); err != nil {
		return err
	}
	start, err := v.member.Current(ctx)
	if err != nil {
		return err
	}
	v.advanceTo(start.Revision)

	// The view outlives the step that has opened it. Closing the connection ends the watch.
	ctx = context.WithoutCancel(ctx)
	go func() { v.closeFor(v.recordEventsAfter(ctx, start.Revision)) }()
	go func() { v.closeFor(v.awaitLag(ctx)) }()
	return nil
}

// awaitLag returns once the watch is too far behind, or the view is closed.
func (v *liveView) awaitLag(ctx context.Context) error {
	for backoff.Sleep(ctx, lagCheckInterval) && v.isOpen() {
		current, err := v.member.Current(ctx)
		if err != nil {
			return err
		}
		if revision, _, _ := v.state(); current.Revision-revision > maxLagRevisions {
			return fmt.Errorf("the watch is %d revisions behind", current.Revision-revision)
		}
	}
	return errViewClosed
}

// recordEventsAfter returns why the watch has ended. The watch covers the keys of all prefixes. Each revision therefore
// has an event, and a missed revision shows as a gap.
func (v *liveView) recordEventsAfter(ctx context.Context, revision int64) error {
	for batch, err := range v.member.Watch(ctx, revision+1) {
		if err != nil {
			return err
		}

		for _, event := range batch.Events {
			kv := event.GetKv()
			if kv.GetModRevision() != revision && kv.GetModRevision() != revision+1 {
				return fmt.Errorf("the watch went from revision %d to %d", revision, kv.GetModRevision())
			}
			revision = kv.GetModRevision()
			if !bytes.HasPrefix(kv.GetKey(), v.prefix) {
				continue
			}

			leased := kv.GetLease() != 0
			live := etcd.KeyValue{Key: kv.GetKey(), Value: kv.GetValue(), Leased: leased, Revision: revision}
			deleted := event.GetType() == mvccpb.Event_DELETE
			if err := v.recordEvent(difference{KeyValue: live, missing: deleted}); err != nil {
				return err
			}
		}
		if !batch.Fragment {
			v.advanceTo(revision)
		}
	}
	return errViewClosed
}

// catchUp waits until the view has every write that etcd has acknowledged so far.
func (v *liveView) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()

	current, err := v.member.Current(ctx)
	if err != nil {
		return err
	}
	for {
		revision, changed, closedBy := v.state()
		if closedBy != nil || revision >= current.Revision {
			return closedBy
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("the watch has reached only revision %d of %d: %w", revision, current.Revision, ctx.Err())
		}
	}
}
