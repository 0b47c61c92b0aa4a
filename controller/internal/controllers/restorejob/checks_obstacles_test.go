package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
)

// denyDryRuns refuses a write to the controller, but not to Kubernetes or the operator.
func (f *fixture) denyDryRuns(operation admissionv1.OperationType, resource string) {
	policy.Rule{Operation: operation, Resource: resource, Requires: "!request.dryRun"}.Enforce(f.t, f.admin, f.ns)
}

// fillPodQuota leaves space only for one member, and returns the API server's refusal of another Pod.
func (f *fixture) fillPodQuota() (refusal error) {
	f.quota(amounts("pods", "1"), amounts("pods", "1"))
	f.await(func() bool {
		pod := etcdoperator.SnapshotAgent.Pod(f.ns, "")
		pod.Name = "probe"
		refusal = f.admin.Create(f.t.Context(), pod, client.DryRunAll)
		return preflight.RefusedByQuota(refusal)
	})
	return refusal
}

// obstaclesOf returns the reasons in a job's report. An inconclusive one ends with a question mark.
func (f *fixture) obstaclesOf(job string) (reasons []string) {
	content, _ := f.report(job)
	for _, obstacle := range content.Obstacles {
		if obstacle.Inconclusive {
			obstacle.Reason += "?"
		}
		reasons = append(reasons, obstacle.Reason)
	}
	return reasons
}

func TestObstaclesAreReportedTogetherAndTheirOverridesRestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("dry")
	f.setOptions("dry", map[string]any{"dryRun": true})
	f.bind()
	f.denyDryRuns(admissionv1.Update, "persistentvolumeclaims")
	f.checkDownloads("")
	f.downloads.createErr = f.fillPodQuota()

	message := f.requireRefused("dry", backupsv1alpha1.ReasonRecreateRefused)
	require.Regexp(t, "skipAdmissionChecks.*stays down.*2 more obstacles", message)
	require.Equal(t, []string{"RecreateRefused?", "DownloadNotChecked", "SafetySnapshotFailed"}, f.obstaclesOf("dry"))
	content, stored := f.report("dry")
	require.True(t, content.CanKeepVolumes)
	require.Contains(t, stored.Data[report.KeyText], "\n  - SafetySnapshotFailed: the safety snapshot needs a Pod too")

	f.create(f.jobWith(`{"skipAdmissionChecks":true,"skipDownloadCheck":true,"safetySnapshot":false,"keepOldVolumes":"72h"}`))
	f.run("again", settled)
	f.setQuotaUsage(amounts("pods", "1"), amounts("pods", "0")) // No quota controller runs here.
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.NotContains(t, f.cluster().GetAnnotations(), opsv1alpha1.AnnotationSkipPodDryRun)
}

func TestObstaclesOutlastAPassedDownloadCheckAndARestart(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.setOptions("r", map[string]any{"dryRun": true})
	f.bind()
	f.denyDryRuns(admissionv1.Create, "services")
	f.denyDryRuns(admissionv1.Create, "etcdclusters")
	f.denyDryRuns(admissionv1.Update, "persistentvolumes")
	f.checkDownloads(downloadresult.Passed)
	f.killAt = points.Point{Write: "create Pod", Nth: 1}

	f.requireRefused("r", backupsv1alpha1.ReasonMembersNotAdmitted)
	require.Equal(t, []string{"MembersNotAdmitted?", "RecreateRefused"}, f.obstaclesOf("r"))
	require.Len(t, f.downloads.keys, 1)
	content, _ := f.report("r")
	require.False(t, content.CanKeepVolumes)
}

func TestObstaclesIncludeAQuotaBehindADeniedPod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.setOptions("r", map[string]any{"dryRun": true})
	f.denyDryRuns(admissionv1.Create, "pods")
	f.quota(amounts("pods", "0"), amounts("pods", "1"))

	f.requireRefused("r", backupsv1alpha1.ReasonMembersNotAdmitted)
	require.Equal(t, []string{"MembersNotAdmitted?", "MembersNotAdmitted"}, f.obstaclesOf("r"))
}

func TestALiveRestoreCanSkipItsAdmissionChecks(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.denyDryRuns(admissionv1.Update, "etcdclusters")

	in.start(noSafety + `,"skipAdmissionChecks":true`)
	job := in.end()
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}

// awaitSafetyWithoutPod runs job r until its safety snapshot has had no Pod for a while.
func (f *fixture) awaitSafetyWithoutPod() {
	f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return etcdv1alpha2.SnapshotStarted }
	f.run("r", func(job *backupsv1alpha1.RestoreJob) bool { return contains(job, "operator message") })
	f.clockOffset = snapshots.DiagnoseAfter
}

func (f *fixture) nextMessage(job string) string {
	for range 2 { // The first reconcile may only record the outcome.
		_, err := f.reconcileOnce(job)
		require.NoError(f.t, err)
	}
	return f.job(job).Status.Message
}

func TestARefusedSafetyPodEndsTheRestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.awaitSafetyWithoutPod()
	require.Regexp(t, "is waiting.*has no Pod.*safetySnapshot to false", f.nextMessage("r"), "nothing refuses it yet")

	require.Error(t, f.fillPodQuota())
	require.Regexp(t, "exceeded quota.*safetySnapshot to false", f.nextMessage("r"))
	f.requireRefused("r", backupsv1alpha1.ReasonSafetySnapshotFailed)
	require.Empty(t, f.snapshots(), "the Job must not start later")
}

func TestARefusedSafetyPodWaitsForTheQuotaOfTheDownloadCheck(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.checkDownloads(downloadresult.Passed)
	f.awaitSafetyWithoutPod()
	require.Error(t, f.fillPodQuota())
	require.Regexp(t, "is waiting.*exceeded quota.*safetySnapshot to false", f.nextMessage("r"))

	f.clockOffset = 3 * downloadcheck.Limit
	f.requireRefused("r", backupsv1alpha1.ReasonSafetySnapshotFailed)
}

func TestASafetySnapshotWhoseJobIsRefusedSaysSo(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.awaitSafetyWithoutPod()
	// The operator only logs that it cannot create the Job.
	snapshot := &f.snapshots()[0]
	snapshot.Status.Phase = etcdv1alpha2.SnapshotPending
	snapshot.Status.Conditions = nil
	require.NoError(t, f.admin.Status().Update(t.Context(), snapshot))
	require.Regexp(t, "is waiting.*has no Job.*safetySnapshot to false", f.nextMessage("r"))

	require.Error(t, f.fillPodQuota())
	require.Regexp(t, "is waiting.*exceeded quota.*safetySnapshot to false", f.nextMessage("r"))
}

func TestAnOldClaimAboveALimitRangeDoesNotRefuseASmallerOne(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.setOptions("r", map[string]any{"storageSize": "512Mi", "dryRun": true})
	f.limitRange(corev1.LimitRangeItem{Type: corev1.LimitTypePersistentVolumeClaim, Max: amounts("storage", "512Mi")})
	claims := &corev1.PersistentVolumeClaimList{}
	require.NoError(t, f.admin.List(t.Context(), claims, client.InNamespace(f.ns)))
	f.await(func() bool {
		noChange := client.RawPatch(types.MergePatchType, []byte("{}"))
		return f.admin.Patch(t.Context(), &claims.Items[0], noChange, client.DryRunAll) != nil
	})

	job := f.finish("r")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}
