package replace

import (
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// CheckingDownloadMessage is the status message while the download check runs.
const CheckingDownloadMessage = "checking in a Pod of the namespace that a new member can download the snapshot"

// CheckDownloadRules start the download check and save its result. A restore usually does not wait for the Pod here,
// so that the Pod runs beside the safety snapshot.
var CheckDownloadRules = []steps.Rule{
	{
		Name: "StartDownloadCheck",
		When: func(s state.Observed) bool { return downloadCheckDue(s) && !s.Download.PodExists },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("StartDownloadCheck", startDownloadCheck, backupsv1alpha1.ReasonCheckingDownload,
				CheckingDownloadMessage)
		},
	},
	{
		Name: "RecordDownloadCheck",
		When: func(s state.Observed) bool { return s.Download.Pending && s.Download.PodFinished },
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("RecordDownloadCheck", recordPodResult, backupsv1alpha1.ReasonCheckingDownload,
				"recording the result of the download check")
		},
	},
	{
		Name: "DeleteDownloadPod",
		When: hasDownloadPodToDelete,
		Then: decideDeleteDownloadPod,
	},
	{Name: "AwaitDownloadCheckFirst", When: needsDownloadResultNow, Then: decideAwaitDownloadCheck},
}

// AwaitDownloadRules hold a restore back until its download check has a result.
var AwaitDownloadRules = []steps.Rule{
	{
		Name: "AwaitDownloadCheck",
		When: func(s state.Observed) bool { return s.Download.Pending },
		Then: decideAwaitDownloadCheck,
	},
}

// downloadCheckDue reports whether the check has no result yet, and can begin. A restore must first stage the snapshot
// that the check downloads. A dry run stages nothing, so its check downloads the Backup's own snapshot.
// Only a dry run continues after a refusal, so that it can report all obstacles.
func downloadCheckDue(s state.Observed) bool {
	restoreReady := s.Gates.Staged && !state.Refused(s)
	canBegin := restoreReady || s.Checkpoint.DryRun
	return s.Download.Pending && canBegin
}

// needsDownloadResultNow reports whether the next rules have to wait for a running check. A dry run waits, because its
// report includes the result. A restore waits if its safety snapshot has failed: both need the store, so the check may
// name the cause.
func needsDownloadResultNow(s state.Observed) bool {
	running := s.Download.Pending && s.Download.PodExists
	safetyFailed := s.Safety.Problem != ""
	needed := s.Checkpoint.DryRun || safetyFailed
	return running && needed
}

func hasDownloadPodToDelete(s state.Observed) bool {
	unneeded := !s.Download.Pending || s.Download.PodOutdated
	return unneeded && s.Download.PodExists && !s.Download.PodDeleting
}

func decideAwaitDownloadCheck(state.Observed) steps.Decision {
	return steps.Decide.Wait(downloadcheck.PollInterval, backupsv1alpha1.ReasonCheckingDownload,
		CheckingDownloadMessage)
}

func decideDeleteDownloadPod(state.Observed) steps.Decision {
	return steps.Do("DeleteDownloadPod", deleteDownloadPod, backupsv1alpha1.ReasonCheckingDownload,
		"deleting the Pod of the download check")
}

// ObserveDownload reads how far the download check is.
func ObserveDownload(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if rc.Downloads == nil || cp == nil || cp.StagesOnClaims() {
		return nil
	}
	// The Pod is created after the verification, and is deleted before the intent to delete the cluster.
	mayHavePod := !cp.Live() && cp.Verified != nil && !cp.HasIntent(checkpoint.StepDelete)
	if !mayHavePod {
		return nil
	}

	pod, err := rc.Downloads.Pod(ctx, rc.Job.Namespace, rc.Job.UID)
	if err != nil {
		return err
	}
	rc.State.Download = state.Download{Pending: downloadPending(cp)}
	if pod == nil {
		return nil
	}

	if checksRollback(cp) && !downloadcheck.Downloads(pod, cp.Safety.Source.Key) {
		rc.State.Download.PodOutdated = true
		rc.DownloadResult = downloadcheck.ResultOfOutdated(pod, rc.State.Now)
	} else {
		rc.DownloadResult = downloadcheck.ResultOf(pod, rc.State.Now)
	}
	rc.State.Download.PodExists = true
	rc.State.Download.PodDeleting = !pod.DeletionTimestamp.IsZero()
	rc.State.Download.PodFinished = rc.DownloadResult != nil
	return nil
}

// downloadPending reports whether the restore lacks a result for the object that it has to check. A passed check is
// repeated if the safety snapshot turns out to be the object to check.
func downloadPending(cp *checkpoint.Checkpoint) bool {
	check := cp.DownloadCheck
	if check.Result == nil {
		return true
	}
	return check.Result.Outcome == downloadresult.Passed && checksRollback(cp) && !check.OfRollback
}

// checksRollback reports whether the object to check is the safety snapshot. The operator downloads a large
// object in several byte ranges, and a store may refuse the second range. So the safety snapshot is checked if it needs
// a second range and the snapshot to restore does not.
func checksRollback(cp *checkpoint.Checkpoint) bool {
	if !cp.Staged.Stored() || !cp.Safety.Ready() {
		return false
	}
	return cp.Staged.SizeBytes <= s3.OperatorRangeBytes && stagedSize(cp.Safety.Verified) > s3.OperatorRangeBytes
}

// startDownloadCheck creates the Pod, or records why there is none.
func startDownloadCheck(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	cluster, err := recreatedCluster(rc)
	if err != nil {
		return err
	}
	if state.Refused(rc.State) && len(cp.Obstacles) == 0 {
		// Check cannot find them again, because the Pod would count against quotas.
		cp.Obstacles = rc.State.Obstacles
		return rc.SaveCheckpoint(ctx)
	}
	if skipped := skippedDownloadCheck(rc, cluster); skipped != nil {
		return recordDownloadResult(ctx, rc, *skipped)
	}

	// The Pod needs the CA bundle in its namespace, even in a dry run.
	if err := rc.StoreCA.PrepareRestore(ctx, rc.Job.Namespace, cp.Source, false); err != nil {
		if !cp.DryRun {
			return err
		}
		// The function Check has just passed this step without writing. If the error persists, Check reports it.
		return recordDownloadResult(ctx, rc, *downloadcheck.NotCreated(err))
	}

	target := downloadcheck.Target{
		Owner:   *metav1.NewControllerRef(rc.Job, backupsv1alpha1.GroupVersion.WithKind("RestoreJob")),
		Cluster: cluster,
		Object:  cp.Source,
	}
	if checksRollback(cp) {
		target.Object = cp.Safety.Source
	} else if !cp.DryRun {
		target.Object.Key = cp.Staged.Key
	}
	if target.Object.TLS, err = rc.StoreCA.OperatorTLS(ctx, rc.Job.Namespace, target.Object.TLS); err != nil {
		return retryDownloadPod(ctx, rc, err)
	}
	refused, err := rc.Downloads.Start(ctx, target)
	if err != nil {
		return retryDownloadPod(ctx, rc, err)
	}
	if refused != nil {
		return recordDownloadResult(ctx, rc, *refused)
	}
	return nil
}

// recreatedCluster returns the EtcdCluster that the restore is going to create.
func recreatedCluster(rc *steps.Context) (*etcdv1alpha2.EtcdCluster, error) {
	cluster, err := etcdv1alpha2.ClusterOf(&unstructured.Unstructured{Object: clusterspec.WithChanges(rc.Checkpoint)})
	if err != nil {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonRecreateRefused, "%w", err)
	}
	cluster.Namespace = rc.Job.Namespace
	return cluster, nil
}

// skippedDownloadCheck returns the result of a check that is not to run, or nil.
func skippedDownloadCheck(rc *steps.Context, cluster *etcdv1alpha2.EtcdCluster) *downloadresult.Result {
	cp := rc.Checkpoint
	if cp.SkipDownloadCheck {
		return &downloadresult.Result{Outcome: downloadresult.NotRun, Cause: "spec.options.skipDownloadCheck is true"}
	}
	if cp.DryRun && cp.Source.FromMirror != "" {
		return &downloadresult.Result{
			Outcome: downloadresult.NotRun,
			Cause:   "the primary store has no usable snapshot until a restore stages one",
		}
	}
	return rc.Downloads.Skipped(cluster)
}

// retryDownloadPod returns the error of a failed creation, so that it is retried. Once the creation has failed for
// downloadcheck.Limit, as with a webhook that is down, it records that as the result.
func retryDownloadPod(ctx context.Context, rc *steps.Context, createErr error) error {
	check := &rc.Checkpoint.DownloadCheck
	if check.FailingSince.IsZero() {
		check.FailingSince = metav1.NewTime(rc.State.Now)
		return errors.Join(createErr, rc.SaveCheckpoint(ctx))
	}
	if rc.State.Now.Sub(check.FailingSince.Time) > downloadcheck.Limit {
		return recordDownloadResult(ctx, rc, *downloadcheck.NotCreated(createErr))
	}
	return createErr
}

func recordPodResult(ctx context.Context, rc *steps.Context) error {
	return recordDownloadResult(ctx, rc, *rc.DownloadResult)
}

// recordDownloadResult saves a result. If the check has not passed but the restore may continue, it also warns.
func recordDownloadResult(ctx context.Context, rc *steps.Context, result downloadresult.Result) error {
	check := &rc.Checkpoint.DownloadCheck
	*check = checkpoint.DownloadCheck{Result: &result, OfRollback: checksRollback(rc.Checkpoint)}
	if result.Outcome == downloadresult.Incomplete {
		// Under an alarm no member is ready, so only their answers show the quorum.
		_, quorumAnswers, err := liveAnswers(ctx, rc)
		if err != nil {
			return err
		}
		check.QuorumAnswered = quorumAnswers
	}

	refusal, err := downloadRefusal(ctx, rc)
	if err != nil {
		return err
	}
	if refusal != nil || result.Outcome == downloadresult.Passed {
		return rc.SaveCheckpoint(ctx)
	}

	check.Warning = result.Warning()
	addWarning := func(content *report.Report) { content.Warn(check.Warning) }
	if err := rc.UpdateReport(ctx, nil, addWarning); err != nil {
		return err
	}
	if err := rc.SaveCheckpoint(ctx); err != nil {
		return err
	}
	rc.Warn(backupsv1alpha1.ReasonDownloadNotChecked, "%s", status.Brief(check.Warning))
	return nil
}

// downloadRefusal returns why the result of the download check refuses the restore, or nil. A result that was only a
// warning can become a refusal: a cluster may appear or regain its quorum, and the safety snapshot may be large.
func downloadRefusal(ctx context.Context, rc *steps.Context) (*observed.Problem, error) {
	check := rc.Checkpoint.DownloadCheck
	if check.Result == nil || rc.Cluster == nil {
		return nil, nil
	}

	stakes := downloadresult.Stakes{
		ClusterExists: true,
		HasQuorum:     check.QuorumAnswered,
		LargestBytes:  largestDownload(rc.Checkpoint),
	}
	if check.Result.Outcome == downloadresult.Incomplete && !stakes.HasQuorum {
		votes, err := rc.CountVoters(ctx)
		if err != nil {
			return nil, err
		}
		stakes.HasQuorum = votes.CanServe()
	}
	return check.Result.Refusal(stakes), nil
}

// largestDownload returns the size of the largest snapshot that the restore or its rollback may download, as far as
// that is known yet.
func largestDownload(cp *checkpoint.Checkpoint) int64 {
	if !cp.Staged.Stored() {
		return stagedSize(cp.Verified)
	}
	if cp.Safety.Ready() {
		return max(cp.Staged.SizeBytes, stagedSize(cp.Safety.Verified))
	}
	return cp.Staged.SizeBytes
}

func deleteDownloadPod(ctx context.Context, rc *steps.Context) error {
	return rc.Downloads.Delete(ctx, rc.Job.Namespace, rc.Job.UID)
}
