package capture

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-logr/logr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	// writeTimeout limits a write of the state, or of a segment in addition to the time for its bytes.
	writeTimeout = 20 * time.Second
	// slowestUpload is in bytes per second.
	slowestUpload = 256 << 10
	// reportInterval limits how often a problem is replaced, because its text may differ with each attempt.
	reportInterval = 5 * time.Minute
)

var errStoreBusy = errors.New("the store is slow or does not respond: too many uploads are waiting for it")

// flush stores the buffer as a segment, and then moves the head. It also works after the context has ended. If the store fails, the buffer
// is kept, so that an outage longer than etcd's history causes no gap, unless other captures need its memory.
func (c *Capture) flush(ctx context.Context) error {
	if err := c.storeSegment(ctx); err != nil {
		if c.log.share.needed() {
			c.reset()
		} else if store, err := c.Access.Store(ctx, *c.assignment); err == nil {
			c.store = store
		}
		return fmt.Errorf("store a segment: %w", err)
	}
	head, saved := c.log.stored.Head, c.state.Logs.Open.Head
	if head.Stored == saved.Stored && head.Revision == saved.Revision && head.Through.Equal(saved.Through) {
		return nil
	}
	return c.moveHead(ctx)
}

func (c *Capture) storeSegment(ctx context.Context) error {
	if c.store.Directory == nil {
		return nil // nothing is received before the store is open
	}
	if slots := c.store.Uploads; slots != nil && !c.log.builder.Empty() {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-time.After(writeTimeout):
			return errStoreBusy
		}
	}
	segment, head, err := c.log.builder.Seal(c.store.Signer)
	if err != nil {
		return err
	}
	if segment.Name != "" {
		timeout := writeTimeout + time.Duration(len(segment.Content)/slowestUpload)*time.Second
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		if err := c.store.Directory.Put(ctx, segment.Name, segment.Content); err != nil {
			// The name is long, and differs with each attempt.
			return errors.New(strings.ReplaceAll(err.Error(), segment.Name, head.LogID+"/…"))
		}
	}
	c.log.stored.Head, c.log.stored.Last, c.log.builder = head, c.log.last, changelog.NewBuilder(head)
	c.log.account()
	return nil
}

// moveHead writes the head of the stored segments into the state.
func (c *Capture) moveHead(ctx context.Context) error {
	if stored := &c.log.stored; c.Merger != nil {
		stored.MergeFrom = max(stored.MergeFrom, c.Merger.Position(stored.Head.Identity))
	}
	open, logs := c.log.stored, c.state.Logs
	// After a restart, there may be segments that the previous writer has not merged.
	hasNew := open.Head.Stored > open.Head.Start && (c.log.moved.IsZero() || open.Head.Stored != logs.Open.Head.Stored)
	logs.Open, logs.Problem = &open, ""
	if err := c.setLogs(ctx, logs); err != nil {
		return err
	}
	c.log.moved = time.Now()
	if hasNew && c.Merger != nil {
		c.Merger.Schedule(c.store, open)
	}
	if a := c.state.Assignment; a == nil || *a != *c.assignment {
		c.reset()
		return errReassigned
	}
	return nil
}

// setLogs writes the state. If another writer was first, the capture starts over from that writer's head.
func (c *Capture) setLogs(ctx context.Context, logs logstate.Logs) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	state, err := c.Heads.SetLogs(ctx, c.state, logs)
	if errors.Is(err, logstate.ErrMoved) {
		c.reset()
	}
	if err != nil {
		return fmt.Errorf("move the head: %w", err)
	}
	c.state = state
	return nil
}

// report shows a problem in the state until the head moves again.
func (c *Capture) report(ctx context.Context, problem error) {
	logs, text := c.state.Logs, status.Brief(problem.Error())
	if c.state.Assignment == nil || errors.Is(problem, logstate.ErrMoved) || errors.Is(problem, errReassigned) ||
		logs.Problem == text || logs.Problem != "" && time.Since(c.reported) < reportInterval {
		return
	}
	logs.Problem = text
	if err := c.setLogs(ctx, logs); err != nil {
		logr.FromContextOrDiscard(ctx).Error(err, "cannot report a problem", "problem", text)
		return
	}
	c.reported = time.Now()
}
