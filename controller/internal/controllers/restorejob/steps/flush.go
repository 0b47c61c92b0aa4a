package steps

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
)

const (
	// The writer moves the head at each flush, and every idleHeadInterval if it has nothing to store. The upload may take flushMargin.
	idleHeadInterval = time.Minute
	flushMargin      = 30 * time.Second
	// searchMargin is how long an undelete waits beyond the flush interval.
	searchMargin = 2 * time.Second
	// maxFlushWait bounds the wait for a log with a long flush interval.
	maxFlushWait = 5 * time.Minute
)

// needsFlush reports whether the restore waits for the running change log to reach its target.
func needsFlush(s state.Observed) bool {
	return s.Recovery.Unresolved && s.Now.Before(s.Recovery.FlushBy)
}

func decideRequestFlush(state.Observed) Decision {
	return Do("RequestFlush", requestFlush, backupsv1alpha1.ReasonWaitingForChangeLog, "asking the change log's writer to flush")
}

func decideLookUp(state.Observed) Decision {
	return Do("LookUp", lookUp, backupsv1alpha1.ReasonReadingChangeLog, "looking up the object in the running etcd")
}

// decideAwaitFlush needs its timer only if the writer does not answer, because the head is watched.
func decideAwaitFlush(s state.Observed) Decision {
	return Decide.Wait(min(Recheck, s.Recovery.FlushBy.Sub(s.Now)), backupsv1alpha1.ReasonWaitingForChangeLog,
		"the change log does not reach the recovery target yet: waiting for its next flush, until %s",
		s.Recovery.FlushBy.UTC().Format(time.RFC3339))
}

// observeFlush finds out whether, and until when, the restore waits for a flush.
func observeFlush(rc *Context) error {
	cp := rc.Checkpoint
	head := rc.runningHead()
	if head == nil {
		return nil
	}
	target, err := targetOf(cp.Options)
	if err != nil {
		return err
	}
	interval := rc.ChangeLog.Assignment.FlushInterval.Duration
	limit := min(maxFlushWait, rc.State.Timeout()/2)
	if cp.SearchesDeletion() { // A deletion is stored by the next flush, so an idle head is not awaited.
		limit = min(limit, interval+searchMargin)
	}
	recovery := &rc.State.Recovery
	recovery.FlushBy = flushDeadline(target, *head, interval, beganBy(cp), limit)
	recovery.FlushRequested = rc.ChangeLog.FlushRequest.Equal(neededThrough(target, beganBy(cp)))
	recovery.LookUpFirst = cp.SearchesDeletion() && !cp.AwaitsFlush
	return nil
}

// runningHead returns the head of the log that records the restored cluster, or nil if no flush is to be expected.
func (rc *Context) runningHead() *changelog.Head {
	open := rc.ChangeLog.Logs.Open
	if open == nil || rc.ChangeLog.Assignment == nil || !rc.serving() {
		return nil
	}
	if open.ClusterUID != rc.State.Cluster.UID || rc.Checkpoint.Origin.OtherCluster {
		return nil
	}
	return &open.Head
}

// neededThrough returns the time that the log has to reach. A target without a time needs all that was written before the restore began.
func neededThrough(target changelog.Target, began time.Time) time.Time {
	if target.Time.IsZero() {
		return began
	}
	return target.Time
}

// flushDeadline returns until when a restore waits for a running log to reach its target, or the zero time if it need not or cannot.
// It allows for a writer that ignores the request and flushes at its interval. A stalled writer is not awaited.
func flushDeadline(target changelog.Target, head changelog.Head, interval time.Duration, began time.Time, limit time.Duration) time.Time {
	needed := neededThrough(target, began)
	hasRevision := target.Revision > 0 && target.Revision <= head.Revision
	if hasRevision || !head.Through.Before(needed) {
		return time.Time{}
	}
	period := max(interval, idleHeadInterval) + flushMargin
	latest := began.Add(min(period, limit))
	if needed.After(latest) {
		return time.Time{}
	}
	return slices.MinFunc([]time.Time{latest, head.Through.Add(period)}, time.Time.Compare)
}

// requestFlush runs once for each job, because only the holder of the etcd's lock writes the request.
func requestFlush(ctx context.Context, rc *Context) error {
	target, err := targetOf(rc.Checkpoint.Options)
	if err != nil {
		return err
	}
	return logstate.RequestFlush(ctx, rc.Client, rc.ChangeLog, neededThrough(target, beganBy(rc.Checkpoint)))
}

// lookUp refuses an undelete for what the running etcd shows, so that the user does not wait for the change log first.
func lookUp(ctx context.Context, rc *Context) error {
	request := keysync.Request{
		Members:   rc.Members(),
		Cluster:   rc.Cluster.DeepCopy(),
		Prefix:    rc.Checkpoint.Prefix,
		Selection: rc.Checkpoint.Selection,
	}
	return rc.RunUntilDeadline(ctx, stepResolve, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		_, err := rc.KeySync.LookUp(ctx, request)
		return func(cp *checkpoint.Checkpoint) { cp.AwaitsFlush = true }, err
	})
}

// warnIfUnflushed makes the search for a deletion warn if the running log lacks the last changes.
func (rc *Context) warnIfUnflushed(search backgroundWork) backgroundWork {
	head := rc.runningHead()
	if head == nil || !head.Through.Before(beganBy(rc.Checkpoint)) {
		return search
	}
	unflushed := fmt.Sprintf("the change log ends at %s, because its writer did not flush in time", checkpoint.FormatTime(head.Through))
	warning := unflushed + ". If the object returned and was deleted again since, this is its earlier state"
	return func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		apply, err := search(ctx)
		if fault.ClassOf(err) == fault.Terminal {
			return nil, fault.Terminalf(fault.ReasonOf(err, ""), "%w. Note that %s", err, unflushed)
		}
		if err != nil {
			return nil, err
		}
		return func(cp *checkpoint.Checkpoint) {
			apply(cp)
			cp.RecoveryWarnings = append(cp.RecoveryWarnings, warning)
		}, nil
	}
}
