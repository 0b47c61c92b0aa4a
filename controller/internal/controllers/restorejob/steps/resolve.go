package steps

import (
	"context"
	"fmt"
	"strconv"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/targets"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// ResolveRules turn the recovery target into a point of the change log, and pin that point in the checkpoint. All later
// steps use exactly that point. So the target "latest" does not move when more changes are logged, such as this
// restore's own writes.
var ResolveRules = []Rule{
	{
		Name: "AwaitResolution",
		When: func(s state.Observed) bool { return s.Recovery.Unresolved && s.Working },
		Then: func(s state.Observed) Decision {
			return Decide.Wait(RecheckBackground, backupsv1alpha1.ReasonReadingChangeLog, "%s", resolvingMessage(s))
		},
	},
	{
		Name: "RequestFlush",
		When: func(s state.Observed) bool { return needsFlush(s) && !s.Recovery.FlushRequested },
		Then: decideRequestFlush,
	},
	{
		Name: "LookUp",
		When: func(s state.Observed) bool { return needsFlush(s) && s.Recovery.LookUpFirst },
		Then: decideLookUp,
	},
	{Name: "AwaitFlush", When: needsFlush, Then: decideAwaitFlush},
	{
		Name: "ResolveTarget",
		When: func(s state.Observed) bool { return s.Recovery.Unresolved },
		Then: func(s state.Observed) Decision {
			return WithStatus(Do("ResolveTarget", resolveTarget, backupsv1alpha1.ReasonReadingChangeLog,
				"%s", resolvingMessage(s)))
		},
	},
}

func resolvingMessage(s state.Observed) string {
	if s.Recovery.SearchesDeletion {
		return "searching the Backups for the last state before the deletion"
	}
	return "verifying the change log up to the recovery target"
}

// ObserveRecovery reads the state of the change log until the target is resolved.
func ObserveRecovery(ctx context.Context, rc *Context) error {
	if !rc.State.Recovery.Unresolved {
		return nil
	}
	rc.State.Recovery.SearchesDeletion = rc.Checkpoint.SearchesDeletion()

	logs, _, err := changelogstate.Get(ctx, rc.Uncached, rc.Checkpoints.Namespace, rc.Job.Namespace, rc.Checkpoint.Application)
	if err != nil {
		return err
	}
	rc.ChangeLog = logs
	return observeFlush(rc)
}

// hasQuorum reports whether a quorum of members is ready, so that clients may still write. It does not use the
// EtcdCluster's readyMembers, which can keep its last value after all members are lost.
func (rc *Context) hasQuorum() bool {
	return rc.State.Bootstrapped() && rc.State.Quorum.CanServe()
}

// targetOf returns the recovery target that the options name.
func targetOf(options checkpoint.Options) (changelog.Target, error) {
	const noTime, noRevision = "", ""
	if options.RecoveryRevision > 0 {
		return changelog.ParseTarget(noTime, strconv.FormatInt(options.RecoveryRevision, 10))
	}
	return changelog.ParseTarget(options.RecoveryTime, noRevision)
}

// DescribeTarget returns the time and revision of the recovery target, or "" unless it is resolved.
func DescribeTarget(cp *checkpoint.Checkpoint) string {
	point := cp.Source.Log
	if point == nil {
		return ""
	}
	description := fmt.Sprintf("%s, revision %d", text.ExactTime(point.Time), point.Revision)

	// The log has no time for a revision that it does not record, such as the renewal of a Lease.
	hasEarlierTime := cp.RecoveryRevision > 0 && point.Recorded > 0 && point.Recorded < point.Revision
	if hasEarlierTime {
		description += fmt.Sprintf(" (the time is that of revision %d, which has the same objects)", point.Recorded)
	}
	return description
}

// resolveTarget starts to resolve the recovery target in the background, or saves the result. An undelete without a
// target searches for the state before the deletion instead.
func resolveTarget(ctx context.Context, rc *Context) error {
	target, err := targetOf(rc.Checkpoint.Options)
	if err != nil {
		return err
	}

	if isFirstAttempt := rc.Checkpoint.Attempt.Step != string(stepResolve); isFirstAttempt {
		rc.startWorkerEarly(ctx)
	}

	r := targets.Resolver{
		Clients:    rc.targetClients(rc.Restore()),
		Checkpoint: *rc.Checkpoint,
		BackupName: rc.Job.Spec.BackupRef.Name,
		Target:     target,
		Logs:       rc.ChangeLog,
		Lock:       rc.Lock,
		Cluster:    rc.Cluster.DeepCopy(),
		Serving:    rc.hasQuorum(),
	}
	if r.Checkpoint.SearchesDeletion() {
		return rc.RunUntilDeadline(ctx, stepResolve, rc.warnIfUnflushed(r.FindDeletion))
	}
	return rc.RunUntilDeadline(ctx, stepResolve, r.Resolve)
}
