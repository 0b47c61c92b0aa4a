package steps

import (
	"cmp"
	"context"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// sharedQuotaGrace is how long the Pod of the download check may hold the last space of a quota, until it has started,
// run and been deleted.
const sharedQuotaGrace = 3 * downloadcheck.Limit

// observeRefusedSafetyPod fails a slow safety snapshot whose Pod admission refuses. The operator's Job would retry
// until the restore's deadline.
func (rc *Context) observeRefusedSafetyPod(ctx context.Context) {
	facts := &rc.State.Safety
	snapshot := rc.Safety.Snapshot
	// Once the outcome is recorded, a problem would keep the rule CancelSafety from deleting the snapshot.
	if facts.Problem != "" || state.Decided(rc.State) {
		return
	}

	endpoint := rc.Checkpoint.Safety.Source.Endpoint
	refusal, byQuota := rc.Preflight().SnapshotPodRefusal(ctx, snapshot.Namespace, rc.Application(), endpoint)
	// The Pods are listed last, because the real Pod may just have taken the space that the dry run lacked.
	if !rc.snapshotManager().LacksPod(ctx, snapshot) {
		return
	}
	if refusal == "" {
		const noJob = "it has no Job: a quota or a policy may reject that, see the operator's log"
		facts.Detail = cmp.Or(facts.Detail, noJob) + "; " + stopWaitingAdvice
		return
	}

	problem := "its Pod is refused: " + status.Brief(refusal)
	check := rc.Checkpoint.DownloadCheck.Result
	checkRan := check != nil && check.Outcome != downloadresult.NotRun
	checkHadPod := rc.State.Download.PodExists || checkRan
	withinGrace := rc.State.Now.Sub(snapshot.CreationTimestamp.Time) < sharedQuotaGrace
	quotaMayBeFreed := byQuota && checkHadPod && withinGrace
	// A policy for Pods may refuse the Job too, as Kyverno's do. But the operator may also just be slow.
	lacksJob := snapshot.Status.Phase == etcdv1alpha2.SnapshotPending
	if quotaMayBeFreed || lacksJob {
		facts.Detail = problem + "; " + stopWaitingAdvice
		return
	}
	facts.Problem = problem
}

const stopWaitingAdvice = "if you cannot remove the cause, delete this RestoreJob, " +
	"and set spec.options.safetySnapshot to false in a new one"
