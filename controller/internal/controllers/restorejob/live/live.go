// Package live has the steps that only the method Live takes: it stops control planes, and writes keys back into the
// running etcd. Package restorejob puts these steps in order, and package keysync does the writing.
//
// The package uses these terms:
//
//   - A prefix is the start of the keys that are restored. Each control plane has its keys below its own prefix.
//   - A partial restore writes only selected objects of one control plane. An undelete is a partial restore that brings
//     back one deleted object.
//   - A control plane is half restored if a restore has written some of its keys, but not all.
package live

import (
	"cmp"
	"context"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// Method has the parts of the shared steps that are specific to Live.
var Method = steps.Method{
	Verify:         verifySnapshot,
	Check:          checkRefusals,
	CompleteReport: completeReport,
	ControlPlanes:  controlPlanesToScale,
}

// verifySnapshot verifies the snapshot in the background, and compares its values below the prefix with those in the
// running etcd. It then reviews the control planes and their encryption keys. The result and the findings are saved in
// the checkpoint.
func verifySnapshot(ctx context.Context, rc *steps.Context) error {
	// The background work outlives this reconcile, so its inputs are read first.
	etcdVersion := rc.Checkpoint.EtcdVersion
	reviewer := rc.NewReviewer()
	request := syncRequest(rc)
	request.Exceptions = reviewer.Exceptions
	request.OfControlPlane = rc.Checkpoint.ControlPlane != ""

	verify := func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		preview, err := rc.KeySync.Preview(ctx, request)
		if err != nil {
			return nil, err
		}
		// If the snapshot does not show its minor version of etcd, the version that the Backup names is used.
		preview.Verified.Minor = cmp.Or(preview.Verified.Minor, database.MinorOf(etcdVersion))

		findings := report.NewFindings(preview.Facts, report.Live{Member: preview.Member, Revision: preview.Revision})
		findings.Scope = &preview.Scope
		findings.Remainder = preview.Remainder
		findings.NotWholeRoots = preview.NotWholeRoots
		// If the review fails, the step returns that error, and the findings are not saved.
		reviewErr := reviewer.Review(ctx, preview.Facts, preview.Networks, findings)
		refuseDeletedPredecessor(ctx, reviewer, findings)
		findings.Warn(preview.Warnings...)
		reviewErr = cmp.Or(reviewErr, warnOfMissingDisks(ctx, reviewer, preview.Claims, findings))

		return func(cp *checkpoint.Checkpoint) {
			cp.Verified = &preview.Verified
			cp.Findings = findings
		}, reviewErr
	}
	return rc.RunUntilDeadline(ctx, steps.StepVerify, verify)
}

// checkRefusals adds to the obstacles why the verified snapshot cannot be written into the running etcd. It runs no
// checks itself. It reads the refusals that the verification, or an undelete's search, has saved in the checkpoint.
func checkRefusals(_ context.Context, rc *steps.Context) error {
	if refusal := rc.Checkpoint.SearchRefusal; refusal != nil {
		rc.Refuse(&observed.Problem{Reason: refusal.Reason, Message: refusal.Message})
		return nil
	}

	findings := rc.Checkpoint.Findings
	if findings == nil || findings.Scope == nil {
		return nil
	}
	// The scope describes what the restore would change. It has a reason only if that change is refused.
	if scope := findings.Scope; scope.Reason != "" {
		rc.Refuse(&observed.Problem{Reason: scope.Reason, Message: scope.Message})
	}
	return nil
}

// Observe reads the progress of the write. Before the checkpoint exists, it resolves the control plane or the prefix in
// the options.
func Observe(ctx context.Context, rc *steps.Context) error {
	isLive := rc.Checkpoint != nil && rc.Checkpoint.Live()
	if isLive && !state.Terminal(rc.State) {
		observeProgress(rc)
	}

	if !needsScope(rc) {
		return nil
	}
	stores, controlPlanes, err := rc.Finder().ControlPlanes(ctx, rc.Job.Namespace, rc.Application())
	if err != nil {
		return err
	}
	rc.State.Request.Options = resolveScope(&rc.Request.Options, stores, controlPlanes)
	return nil
}

// observeProgress copies the progress of the background work into the state.
func observeProgress(rc *steps.Context) {
	progress := rc.KeySync.Progress(rc.Job.UID)
	rc.State.Live.Loaded = progress.Loaded
	rc.State.Live.Writing = progress.Writing
	rc.State.Live.Rechecking = progress.Rechecking
	rc.State.Live.Rechecked = progress.Rechecked
	rc.State.Live.CriticalRevision = progress.Revisions.Critical
	rc.State.Live.LastError = progress.LastError
}
