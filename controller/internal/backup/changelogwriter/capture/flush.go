package capture

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-logr/logr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	// writeTimeout limits a write of the state, and the wait for an upload slot. The upload of a segment gets this
	// time, plus the time that its bytes take at slowestUploadRate.
	writeTimeout = 20 * time.Second
	// slowestUploadRate is in bytes per second.
	slowestUploadRate = 256 << 10
	// reportInterval limits how often a reported problem is replaced, because its text may differ with each attempt.
	reportInterval = 5 * time.Minute
)

var errStoreBusy = errors.New("the store is slow or does not respond: too many uploads are waiting for it")

// flush stores the buffer as a segment, and then moves the head. The head is the state's record of how far the log has
// been stored. A flush also works after the context has ended. After an error the capture may have been reset, so that
// c.log is nil.
func (c *Capture) flush(ctx context.Context) error {
	if err := c.storeSegment(ctx); err != nil {
		c.recoverFromStoreFailure(ctx)
		return fmt.Errorf("store a segment: %w", err)
	}

	if samePosition(c.log.flushed.Head, c.state.Logs.Open.Head) {
		return nil
	}
	return c.moveHead(ctx)
}

// recoverFromStoreFailure prepares the next flush after the store has failed. It keeps the buffer, unless other
// captures need the memory. Without the buffer, the revisions must be read from etcd again, and after a long outage
// etcd may have compacted them.
func (c *Capture) recoverFromStoreFailure(ctx context.Context) {
	if c.log.share.neededByOthers() {
		c.reset()
		return
	}

	c.reopenStore(ctx)
}

// reopenStore reads the store's Secret again. If that fails, the next flush uses the previous keys.
func (c *Capture) reopenStore(ctx context.Context) {
	store, err := c.Access.Store(ctx, *c.assignment)
	if err != nil {
		return
	}
	c.store = store
}

// samePosition reports whether two heads of a log are equally far.
func samePosition(a, b changelog.Head) bool {
	sameRevisions := a.Stored == b.Stored && a.Revision == b.Revision
	return sameRevisions && a.Through.Equal(b.Through)
}

// storeSegment uploads the buffered revisions, if there are any, and starts the next segment.
func (c *Capture) storeSegment(ctx context.Context) error {
	if c.store.Directory == nil {
		// Nothing is received before the store has been opened, so there is nothing to store.
		return nil
	}

	expired := !c.store.Expires.IsZero() && time.Now().After(c.store.Expires)
	if expired && !c.log.builder.Empty() {
		c.reopenStore(ctx)
	}

	uploadSlots := c.store.Uploads
	if uploadSlots != nil && !c.log.builder.Empty() {
		select {
		case uploadSlots <- struct{}{}:
			defer func() { <-uploadSlots }()
		case <-time.After(writeTimeout):
			return errStoreBusy
		}
	}

	segment, head, err := c.log.builder.Seal(c.store.Signer)
	if err != nil {
		return err
	}
	if hasRevisions := segment.Name != ""; hasRevisions {
		if err := c.uploadSegment(ctx, segment, head.LogID); err != nil {
			return err
		}
	}

	c.log.flushed.Head = head
	c.log.flushed.Last = c.log.fingerprint
	c.log.builder = changelog.NewBuilder(head)
	c.log.updateShare()
	return nil
}

// uploadSegment writes a segment to the store, even if the context has ended.
func (c *Capture) uploadSegment(ctx context.Context, segment changelog.Segment, logID string) error {
	transferTime := time.Duration(len(segment.Content)/slowestUploadRate) * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout+transferTime)
	defer cancel()

	if err := c.store.Directory.Put(ctx, segment.Name, segment.Content); err != nil {
		// The segment's name is removed from the message, because it is long, and differs with each attempt.
		return errors.New(strings.ReplaceAll(err.Error(), segment.Name, logID+"/…"))
	}
	return nil
}

// moveHead writes the head of the stored segments into the state, and clears any reported problem. It saves the
// Merger's position with the head, and tells the Merger of new segments. If the state then shows another assignment,
// it resets the capture and returns errReassigned.
func (c *Capture) moveHead(ctx context.Context) error {
	if c.Merger != nil {
		mergePosition := c.Merger.Position(c.log.flushed.Head.Identity)
		c.log.flushed.MergeFrom = max(c.log.flushed.MergeFrom, mergePosition)
		if blocked, known := c.Merger.Blocked(c.log.flushed.Head.Identity); known {
			c.log.flushed.MergeBlocked = blocked
		}
	}
	needsMerge := c.hasSegmentsToMerge()

	open := c.log.flushed
	logs := c.state.Logs
	logs.Open = &open
	logs.Problem = ""
	if err := c.setLogs(ctx, logs); err != nil {
		return err
	}
	c.log.headMovedAt = time.Now()

	if needsMerge && c.Merger != nil {
		c.Merger.Schedule(c.store, open)
	}

	stillAssigned := c.state.Assignment != nil && *c.state.Assignment == *c.assignment
	if !stillAssigned {
		c.reset()
		return errReassigned
	}
	return nil
}

// hasSegmentsToMerge reports whether the log has segments that the Merger has not been told about. It must be called
// before the head in the state moves.
func (c *Capture) hasSegmentsToMerge() bool {
	head := c.log.flushed.Head
	if hasSegments := head.Stored > head.Start; !hasSegments {
		return false
	}
	if justTookOver := c.log.headMovedAt.IsZero(); justTookOver {
		// The previous writer may have left segments that it has not merged.
		return true
	}
	return head.Stored != c.state.Logs.Open.Head.Stored
}

// setLogs writes the logs into the state, even if the context has ended. If another writer has changed them first, it
// resets the capture, which then starts over from that writer's head.
func (c *Capture) setLogs(ctx context.Context, logs changelogstate.Logs) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()

	state, err := c.Heads.SetLogs(ctx, c.state, logs)
	if err != nil {
		if errors.Is(err, changelogstate.ErrMoved) {
			c.reset()
		}
		return fmt.Errorf("move the head: %w", err)
	}
	c.state = state
	return nil
}

// reportProblem writes a problem into the state, where it stays until the head moves again.
func (c *Capture) reportProblem(ctx context.Context, problem error) {
	text := status.Brief(problem.Error())
	if !c.shouldReport(problem, text) {
		return
	}

	logs := c.state.Logs
	logs.Problem = text
	if err := c.setLogs(ctx, logs); err != nil {
		logr.FromContextOrDiscard(ctx).Error(err, "cannot report a problem", "problem", text)
		return
	}
	c.problemReportedAt = time.Now()
}

// shouldReport reports whether a problem with the given text is worth a write of the state.
func (c *Capture) shouldReport(problem error, text string) bool {
	if switchedOff := c.state.Assignment == nil; switchedOff {
		return false
	}
	// These errors only make the capture start over from the state.
	if errors.Is(problem, changelogstate.ErrMoved) || errors.Is(problem, errReassigned) {
		return false
	}

	reported := c.state.Logs.Problem
	if reported == text {
		return false
	}
	return reported == "" || time.Since(c.problemReportedAt) >= reportInterval
}
