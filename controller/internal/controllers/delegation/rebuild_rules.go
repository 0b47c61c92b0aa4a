package delegation

import (
	"context"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// pollStartingEtcd is the requeue interval for the last moments of an etcd's start, which no watch covers.
const pollStartingEtcd = 250 * time.Millisecond

// staysStoppedNote ends the message of a job that fails and leaves its application without data.
const staysStoppedNote = ". The application stays stopped until another RestoreJob has restored its data"

// rebuildRules prepare the delegate of a job whose Backup is of a deleted control plane. They recreate the application,
// and keep its control plane from starting. The delegate writes the data, and then starts it.
var rebuildRules = []restoreRule{
	statemachine.On("AwaitDeletion", func(s restoreState) bool { return s.rebuild.leftover != "" }, awaitDeletion),
	statemachine.On("RebuildDryRun", func(s restoreState) bool { return s.rebuild.absent && s.rebuild.dryRun }, describeRebuild),
	statemachine.On("CreateApplication", func(s restoreState) bool { return s.rebuild.absent }, createApplication),
	statemachine.On("HoldControlPlane", func(s restoreState) bool { return s.rebuild.needsHold }, holdControlPlane),
	statemachine.On("SetReplicas", func(s restoreState) bool { return s.rebuild.needsReplicas }, setReplicas),
	statemachine.On("SuccessorOverdue", restoreState.successorIsOverdue, successorOverdue),
	statemachine.On("AwaitSuccessor", func(s restoreState) bool { return s.rebuild.awaited != "" }, awaitSuccessor),
}

func (s restoreState) successorIsOverdue() bool {
	return s.rebuild.awaited != "" && s.rebuild.overdue
}

// completesRebuild reports whether the delegate has given a successor the data of its predecessor.
func (s restoreState) completesRebuild() bool {
	return s.delegate.succeeded && s.rebuild.applies && !s.rebuild.dryRun
}

func awaitDeletion(s restoreState) restoreDecision {
	wait := decideRestore.Wait(pollInterval, backupsv1alpha1.ReasonRecreatingApplication,
		"waiting until the application's deletion has ended: %s still exists", s.rebuild.leftover)
	return s.untilQueueLimit(wait)
}

func describeRebuild(s restoreState) restoreDecision {
	return decideRestore.Succeed(backupsv1alpha1.ReasonDryRun, "dry run: nothing was changed. The restore would create %s", s.rebuild.plan)
}

func rebuildStep(name string, do func(*restoreContext, context.Context) error, message string) restoreDecision {
	return decideRestore.Do(restoreAction{Name: name, Do: do}, backupsv1alpha1.ReasonRecreatingApplication, "%s", message)
}

func createApplication(s restoreState) restoreDecision {
	return s.untilQueueLimit(rebuildStep("CreateApplication", (*restoreContext).createApplication, "creating "+s.rebuild.plan))
}

func holdControlPlane(restoreState) restoreDecision {
	return rebuildStep("HoldControlPlane", (*restoreContext).holdControlPlane, "keeping the control plane stopped until it has its data")
}

func setReplicas(restoreState) restoreDecision {
	return rebuildStep("SetReplicas", (*restoreContext).setReplicas, "giving the application its replicas")
}

func successorOverdue(s restoreState) restoreDecision {
	return decideRestore.Fail(backupsv1alpha1.ReasonDeadlineExceeded,
		"timed out waiting for %s: check the application's status", s.rebuild.awaited)
}

// awaitSuccessor polls only as a fallback, because each event of the control plane reconciles the job.
func awaitSuccessor(s restoreState) restoreDecision {
	interval := pollInterval
	if s.rebuild.etcdIsStarting {
		interval = pollStartingEtcd
	}
	return decideRestore.Wait(interval, backupsv1alpha1.ReasonRecreatingApplication, "waiting for %s", s.rebuild.awaited)
}

func rebuildSucceeded(s restoreState) restoreDecision {
	finish := restoreAction{Name: "FinishRebuild", Do: (*restoreContext).finishRebuild}
	return decideRestore.Succeed(s.delegate.reason, noMessage).WithAction(finish).With(fromDelegateResult)
}
