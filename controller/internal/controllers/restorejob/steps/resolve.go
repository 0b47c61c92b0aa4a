package steps

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

const (
	resolvingMessage = "verifying the change log up to the recovery target"
	// recheckHead is the interval at which a waiting restore reads the head, which it does not watch.
	recheckHead = 2 * time.Second
	// The writer moves the head at each flush, and every idleHeadInterval if it has nothing to store. The upload may take flushMargin.
	idleHeadInterval = time.Minute
	flushMargin      = 30 * time.Second
	// maxFlushWait bounds the wait for a log with a long flush interval.
	maxFlushWait = 5 * time.Minute
)

// ResolveRules turn the recovery target into a point of the change log, and pin it in the checkpoint. All later steps read exactly that
// point, so nothing that is logged afterwards moves it, not even this restore's own writes.
var ResolveRules = []Rule{
	{Name: "AwaitResolution",
		When: func(s state.Observed) bool { return s.Recovery.Unresolved && s.Working },
		Then: func(state.Observed) Decision {
			return Decide.Wait(RecheckBackground, backupsv1alpha1.ReasonReadingChangeLog, resolvingMessage)
		}},
	{Name: "AwaitFlush",
		When: func(s state.Observed) bool {
			return s.Recovery.Unresolved && !s.Recovery.SearchFirst && s.Now.Before(s.Recovery.FlushBy)
		},
		Then: func(s state.Observed) Decision {
			return Decide.Wait(recheckHead, backupsv1alpha1.ReasonWaitingForChangeLog,
				"the change log does not reach the recovery target yet: waiting for its next flush, until %s",
				s.Recovery.FlushBy.UTC().Format(time.RFC3339))
		}},
	{Name: "ResolveTarget",
		When: func(s state.Observed) bool { return s.Recovery.Unresolved },
		Then: func(state.Observed) Decision {
			return WithStatus(Do("ResolveTarget", resolveTarget, backupsv1alpha1.ReasonReadingChangeLog,
				resolvingMessage))
		}},
}

// ObserveRecovery reads the state of the change log until the target is resolved.
func ObserveRecovery(ctx context.Context, rc *Context) (err error) {
	cp := rc.Checkpoint
	if !rc.State.Recovery.Unresolved {
		return nil
	}
	if rc.ChangeLog, _, err = logstate.Get(ctx, rc.Reader, rc.Checkpoints.Namespace, rc.Job.Namespace, cp.Application); err != nil {
		return err
	}
	open, assigned := rc.ChangeLog.Logs.Open, rc.ChangeLog.Assignment
	if open == nil || assigned == nil || !rc.serving() || open.ClusterUID != rc.State.Cluster.UID || cp.Origin.OtherCluster {
		return nil // no flush is to be expected
	}
	target, err := targetOf(cp.Options)
	limit := min(maxFlushWait, rc.State.Timeout()/2)
	if cp.SearchesDeletion() { // a deletion is stored by the next flush, so an idle head is not awaited
		limit = min(limit, assigned.FlushInterval.Duration+recheckHead)
		rc.State.Recovery.SearchFirst = !cp.AwaitsFlush
	}
	rc.State.Recovery.FlushBy = flushDeadline(target, open.Head, assigned.FlushInterval.Duration, beganBy(cp), limit)
	return err
}

// serving reports whether a quorum of members is ready, so that clients may still write. The EtcdCluster's readyMembers would not
// do: it can keep its last value after all members are lost.
func (rc *Context) serving() bool {
	return rc.State.Bootstrapped() && rc.State.Quorum.CanServe()
}

// beganBy returns a time by which the restore had begun. The checkpoint stores whole seconds.
func beganBy(cp *checkpoint.Checkpoint) time.Time {
	return cp.CreatedAt.Truncate(time.Second).Add(time.Second)
}

func targetOf(o checkpoint.Options) (changelog.Target, error) {
	if o.RecoveryRevision > 0 {
		return changelog.ParseTarget("", strconv.FormatInt(o.RecoveryRevision, 10))
	}
	return changelog.ParseTarget(o.RecoveryTime, "")
}

// flushDeadline returns until when a restore waits for a running log to reach its target, or the zero time if it need not or cannot.
// Latest, and a revision that the log lacks, wait for all that was written before the restore began. A stalled writer is not awaited.
func flushDeadline(target changelog.Target, head changelog.Head, interval time.Duration, began time.Time, limit time.Duration) time.Time {
	needed := target.Time
	if needed.IsZero() {
		needed = began
	}
	if !head.Through.Before(needed) || (target.Revision > 0 && target.Revision <= head.Revision) {
		return time.Time{}
	}
	period := max(interval, idleHeadInterval) + flushMargin
	latest := began.Add(min(period, limit))
	if needed.After(latest) {
		return time.Time{}
	}
	return slices.MinFunc([]time.Time{latest, head.Through.Add(period)}, time.Time.Compare)
}

// DescribeTarget returns the time and revision of a resolved target, or "" for nil.
func DescribeTarget(point *location.LogPoint) string {
	if point == nil {
		return ""
	}
	return fmt.Sprintf("%s, revision %d", checkpoint.FormatTime(point.Time), point.Revision)
}

func resolveTarget(ctx context.Context, rc *Context) error {
	target, err := targetOf(rc.Checkpoint.Options)
	if err != nil {
		return err
	}
	r := resolver{
		Tools: rc.Tools, cp: *rc.Checkpoint, backup: rc.Job.Spec.BackupRef.Name, target: target, logs: rc.ChangeLog, lock: rc.Lock,
		cluster: rc.Cluster.DeepCopy(), serving: rc.serving(),
	}
	if r.cp.SearchesDeletion() {
		search := deletionSearch{resolver: r, flushPending: rc.State.Now.Before(rc.State.Recovery.FlushBy)}
		return rc.RunUntilDeadline(ctx, stepResolve, search.run)
	}
	return rc.RunUntilDeadline(ctx, stepResolve, r.resolve)
}
