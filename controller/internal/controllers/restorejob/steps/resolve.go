package steps

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

const resolvingMessage = "verifying the change log up to the recovery target"

// ResolveRules turn the recovery target into a point of the change log, and pin it in the checkpoint. All later steps read exactly that
// point, so nothing that is logged afterwards moves it, not even this restore's own writes.
var ResolveRules = []Rule{
	{Name: "AwaitResolution",
		When: func(s state.Observed) bool { return s.Recovery.Unresolved && s.Working },
		Then: func(state.Observed) Decision {
			return Decide.Wait(RecheckBackground, backupsv1alpha1.ReasonReadingChangeLog, resolvingMessage)
		}},
	{Name: "RequestFlush",
		When: func(s state.Observed) bool { return needsFlush(s) && !s.Recovery.FlushRequested },
		Then: decideRequestFlush},
	{Name: "LookUp",
		When: func(s state.Observed) bool { return needsFlush(s) && s.Recovery.LookUpFirst },
		Then: decideLookUp},
	{Name: "AwaitFlush", When: needsFlush, Then: decideAwaitFlush},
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
	return observeFlush(rc)
}

// serving reports whether a quorum of members is ready, so that clients may still write. The EtcdCluster's readyMembers would not
// do: it can keep its last value after all members are lost.
func (rc *Context) serving() bool {
	return rc.State.Bootstrapped() && rc.State.Quorum.CanServe()
}

// beganBy returns a time by which the restore had begun. The checkpoints of earlier releases store only whole seconds.
func beganBy(cp *checkpoint.Checkpoint) time.Time {
	if !cp.BeganAt.IsZero() {
		return cp.BeganAt.Time
	}
	return cp.CreatedAt.Truncate(time.Second).Add(time.Second)
}

func targetOf(o checkpoint.Options) (changelog.Target, error) {
	if o.RecoveryRevision > 0 {
		return changelog.ParseTarget("", strconv.FormatInt(o.RecoveryRevision, 10))
	}
	return changelog.ParseTarget(o.RecoveryTime, "")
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
		search := deletionSearch{resolver: r}
		return rc.RunUntilDeadline(ctx, stepResolve, rc.warnIfUnflushed(search.run))
	}
	return rc.RunUntilDeadline(ctx, stepResolve, r.resolve)
}
