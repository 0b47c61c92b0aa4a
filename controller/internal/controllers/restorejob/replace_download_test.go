package restorejob

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
)

// fakeDownloads simulates the admission policy and the kubelet for the Pods of download checks.
type fakeDownloads struct {
	image string
	// outcome is what each Pod reports. Without it, the Pods never finish.
	outcome downloadresult.Outcome
	// createErr fails the creation of each Pod.
	createErr error
	// deleteErr fails the deletion of each Pod.
	deleteErr error
	// keys are the objects that the Pods were to download.
	keys []string
}

func (f *fixture) checkDownloads(outcome downloadresult.Outcome) {
	f.downloads = &fakeDownloads{image: "controller", outcome: outcome}
}

// downloadChecker returns nil unless the test has asked for download checks.
func (f *fixture) downloadChecker(c client.WithWatch) *downloadcheck.Checker {
	if f.downloads == nil {
		return nil
	}
	simulated := interceptor.NewClient(c, interceptor.Funcs{
		Create: f.downloads.create,
		Delete: f.downloads.delete,
		Get:    f.getAfterPodHasRun,
	})
	return &downloadcheck.Checker{Client: simulated, Reader: deps.Uncached{Reader: simulated}, Image: f.downloads.image}
}

func (d *fakeDownloads) create(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
	if isMemberDryRun := o.GetGenerateName() != ""; isMemberDryRun {
		return nil
	}
	container := o.(*corev1.Pod).Spec.Containers[0]
	if container.Args[0] != downloadcheck.Command {
		return forbiddenPod("ValidatingAdmissionPolicy 'etcd-volume-reader.cozy-etcd.io' denied request")
	}
	if d.createErr != nil {
		return d.createErr
	}
	for _, variable := range container.Env {
		if variable.Name == "S3_KEY" {
			d.keys = append(d.keys, variable.Value)
		}
	}
	return c.Create(ctx, o, opts...)
}

func (d *fakeDownloads) delete(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
	if d.deleteErr != nil {
		return d.deleteErr
	}
	return c.Delete(ctx, o, opts...)
}

func forbiddenPod(cause string) error {
	return apierrors.NewForbidden(corev1.Resource("pods"), "download-check", errors.New(cause))
}

// getAfterPodHasRun reads a Pod, which has reported the outcome by then.
func (f *fixture) getAfterPodHasRun(
	ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption,
) error {
	if err := c.Get(ctx, key, o, opts...); err != nil {
		return err
	}
	if f.downloads.outcome == "" {
		return nil
	}
	message, err := json.Marshal(downloadresult.Result{Outcome: f.downloads.outcome, Cause: "the fake cause"})
	if err != nil {
		return err
	}
	pod := o.(*corev1.Pod)
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name:  pod.Spec.Containers[0].Name,
		State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: string(message)}},
	}}
	return nil
}

func (f *fixture) requireNoDownloadPod() {
	f.t.Helper()
	pods := &corev1.PodList{}
	ofChecks := client.HasLabels{backupsv1alpha1.LabelDownloadCheck}
	require.NoError(f.t, f.admin.List(f.t.Context(), pods, client.InNamespace(f.ns), ofChecks))
	require.Empty(f.t, pods.Items)
}

// requireRefused runs a job to its end, which must be a refusal that leaves the cluster. It returns the job's message.
func (f *fixture) requireRefused(name, reason string) string {
	f.t.Helper()
	before := f.cluster().GetUID()
	job := f.finish(name)
	require.Equal(f.t, "False/"+reason, condition(job, "Ready"), job.Status.Message)
	require.Equal(f.t, before, f.cluster().GetUID())
	f.requireNoDownloadPod()
	return job.Status.Message
}

// requireRestoredWithWarning runs a job to its end, which must be a success that the message and the report qualify.
func (f *fixture) requireRestoredWithWarning(name, warning string) {
	f.t.Helper()
	job := f.finish(name)
	require.Equal(f.t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(f.t, job.Status.Message, warning)
	content, _ := f.report(name)
	require.Equal(f.t, 1, strings.Count(strings.Join(content.Warnings, "\n"), warning), "%q", content.Warnings)
	f.requireNoDownloadPod()
}

func TestAFailedDownloadRefusesTheRestoreAndItsDryRun(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]map[string]any{
		"restore":                 {},
		"without safety snapshot": {"safetySnapshot": false},
		"dry run":                 {"dryRun": true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("r")
			f.setOptions("r", options)
			f.checkDownloads(downloadresult.Unreachable)

			message := f.requireRefused("r", backupsv1alpha1.ReasonDownloadFailed)
			require.Contains(t, message, "the fake cause")
			require.Contains(t, message, "allow-etcd-to-store.yaml")
			require.Contains(t, message, "spec.options.skipDownloadCheck")
		})
	}
}

func TestTheStagedSnapshotIsDownloadedBesideTheSafetySnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.checkDownloads("")

	f.runUntilReason("r", backupsv1alpha1.ReasonCheckingDownload)
	require.True(t, f.checkpoints()[0].Safety.Ready(), "the safety snapshot does not wait for the Pod")

	f.downloads.outcome = downloadresult.Passed
	job := f.finish("r")
	require.Equal(t, phaseSucceeded, job.Status.Phase)
	require.NotContains(t, job.Status.Message, "download")
	require.Equal(t, []string{sourceKey(f.cluster())}, f.downloads.keys)
	require.Less(t, slices.Index(f.writes, "delete Pod"), slices.Index(f.writes, "delete EtcdCluster"))
	f.requireNoDownloadPod()
}

func TestAFailedSecondRangeRefusesOnlyASnapshotThatNeedsOne(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("small")
	f.checkDownloads(downloadresult.SecondRangeFailed)
	f.requireRestoredWithWarning("small", "could not download a snapshot above 5 MiB")

	// The staged snapshot is small, but a rollback would need the second range.
	f = newFixture(t)
	f.setupSingleMember("r")
	f.checkDownloads("")
	f.runUntilReason("r", backupsv1alpha1.ReasonCheckingDownload)
	cp := f.checkpoints()[0]
	cp.Safety.Verified.DatabaseBytes = 6 << 20
	cp.Safety.Verified.InUseBytes = 6 << 20
	require.NoError(t, f.reconciler().Checkpoints.Save(t.Context(), cp))
	f.downloads.outcome = downloadresult.SecondRangeFailed
	f.requireRefused("r", backupsv1alpha1.ReasonDownloadFailed)
}

func TestAFailedDownloadOnlyWarnsIfNoEtcdExists(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.checkDownloads(downloadresult.Unreachable)
	f.run("r", func(*backupsv1alpha1.RestoreJob) bool { return len(f.checkpoints()) > 0 })
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))

	f.requireRestoredWithWarning("r", "cannot reach the store")
}

func TestAnIncompleteDownloadCheckRefusesTheRestoreOfAQuorum(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		createErr error
		cause     string
		// isWaiting, if set, reports that the job waits for the limit.
		isWaiting func(*fixture) bool
	}{
		"the quota is full": {createErr: forbiddenPod("exceeded quota: pool"), cause: "exceeded quota: pool"},
		"a webhook is down": {
			createErr: apierrors.NewInternalError(errors.New("failed calling webhook")),
			cause:     "failed calling webhook",
			isWaiting: func(f *fixture) bool {
				checkpoints := f.checkpoints()
				return len(checkpoints) > 0 && !checkpoints[0].DownloadCheck.FailingSince.IsZero()
			},
		},
		"the Pod never finishes": {
			cause:     "did not finish within 1m0s",
			isWaiting: func(f *fixture) bool { return len(f.downloads.keys) > 0 },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("r")
			f.checkDownloads("")
			f.downloads.createErr = c.createErr
			if c.isWaiting != nil {
				f.run("r", func(*backupsv1alpha1.RestoreJob) bool { return c.isWaiting(f) })
				f.clockOffset = 2 * downloadcheck.Limit
			}

			message := f.requireRefused("r", backupsv1alpha1.ReasonDownloadNotChecked)
			require.Contains(t, message, c.cause)
			require.Contains(t, message, "spec.options.skipDownloadCheck")
		})
	}
}

func TestAnIncompleteDownloadCheckOnlyWarnsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("r")
	f.checkDownloads("")
	f.downloads.createErr = forbiddenPod("exceeded quota: pool")

	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, f.admin.List(t.Context(), members, client.InNamespace(f.ns)))
	for i := range members.Items {
		meta.FindStatusCondition(members.Items[i].Status.Conditions, "Ready").Status = metav1.ConditionFalse
		require.NoError(t, f.admin.Status().Update(t.Context(), &members.Items[i]))
	}
	f.ops.off = true
	f.memberStatus = func(string, etcd.Status) (etcd.Status, error) { return etcd.Status{}, errors.New("no answer") }
	f.run("r", settled)

	f.ops.off = false
	f.memberStatus = nil
	f.requireRestoredWithWarning("r", "exceeded quota: pool")
}

func TestASkippedDownloadCheckSaysThatItDidNotRun(t *testing.T) {
	t.Parallel()
	for cause, skip := range map[string]func(*fixture){
		"spec.options.skipDownloadCheck": func(f *fixture) { f.setOptions("r", map[string]any{"skipDownloadCheck": true}) },
		"the EtcdCluster has the annotation": func(f *fixture) {
			f.patchCluster(`{"metadata":{"annotations":{"cozy-etcd.io/skip-download-check":"true"}}}`)
		},
		"the controller has no variable DOWNLOAD_CHECK_IMAGE": func(f *fixture) { f.downloads.image = "" },
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("r")
			f.checkDownloads(downloadresult.Unreachable)
			skip(f)

			f.requireRestoredWithWarning("r", "did not run: "+cause)
			require.Empty(t, f.downloads.keys)
		})
	}
}

func TestADeletedRestoreJobLeavesNoDownloadPod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.checkDownloads("")
	job := f.runUntilReason("r", backupsv1alpha1.ReasonCheckingDownload)

	require.NoError(t, f.admin.Delete(t.Context(), job))
	f.finish("r")
	require.Contains(t, f.writes, "delete Pod")
	f.requireNoDownloadPod()
}

func TestADownloadPodThatCannotBeDeletedDoesNotKeepItsJob(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.checkDownloads("")
	f.downloads.deleteErr = forbiddenPod("a webhook denies the deletion")
	job := f.runUntilReason("r", backupsv1alpha1.ReasonCheckingDownload)

	require.NoError(t, f.admin.Delete(t.Context(), job))
	f.finish("r")
	require.Nil(t, f.job("r"))
}

func TestTheSafetySnapshotIsDownloadedIfOnlyItNeedsASecondRange(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.checkDownloads("")
	f.runUntilReason("r", backupsv1alpha1.ReasonCheckingDownload)

	// The small snapshot has passed by the time the large safety snapshot is verified.
	cp := f.checkpoints()[0]
	cp.DownloadCheck.Result = &downloadresult.Result{Outcome: downloadresult.Passed}
	cp.Safety.Verified.DatabaseBytes = 6 << 20
	cp.Safety.Verified.InUseBytes = 6 << 20
	require.NoError(t, f.reconciler().Checkpoints.Save(t.Context(), cp))
	f.downloads.outcome = downloadresult.SecondRangeFailed

	f.requireRefused("r", backupsv1alpha1.ReasonDownloadFailed)
	require.Equal(t, []string{cp.Staged.Key, cp.Safety.Source.Key}, f.downloads.keys)
}

func TestADryRunDoesNotCountItsDownloadPodAgainstTheQuota(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	f.setOptions("r", map[string]any{"dryRun": true})
	f.checkDownloads("")
	f.runUntilReason("r", backupsv1alpha1.ReasonCheckingDownload)

	// The usage of a quota includes a deleted Pod until the quota controller has caught up.
	f.quota(amounts("pods", "1"), amounts("pods", "2"))
	f.downloads.outcome = downloadresult.Passed
	job := f.finish("r")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}

// The controller is killed after each write from the creation of the Pod to its deletion.
func TestDownloadCheckDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	for outcome, scenario := range map[downloadresult.Outcome]func(*fixture){
		downloadresult.Unreachable:       func(f *fixture) { f.requireRefused("r", backupsv1alpha1.ReasonDownloadFailed) },
		downloadresult.SecondRangeFailed: func(f *fixture) { f.requireRestoredWithWarning("r", "above 5 MiB") },
	} {
		t.Run(string(outcome), func(t *testing.T) {
			t.Parallel()
			restore := func(f *fixture) {
				f.setupSingleMember("r")
				f.checkDownloads(outcome)
				scenario(f)
				require.Equal(f.t, 1, count(f.writes, "create Pod"), "%q", f.writes)
			}
			undisturbed := newFixture(t)
			restore(undisturbed)
			first := slices.Index(undisturbed.writes, "create Pod")
			last := slices.Index(undisturbed.writes, "delete Pod")
			replayKills(t, points.Of(undisturbed.writes)[first:last+1], restore)
		})
	}
}

func downloadCases() []decideCase {
	running := state.Download{Pending: true, PodExists: true}
	withDownload := func(from state.Observed, download state.Download) state.Observed {
		return with(from, func(s *state.Observed) { s.Download = download })
	}
	dryRun := with(captured(), func(s *state.Observed) {
		s.Checkpoint.DryRun = true
		s.Gates.Staged = false
	})
	safetyFailed := with(captured(), func(s *state.Observed) {
		s.Gates.SafetyCopied = false
		s.Safety = state.Safety{Decided: true, Problem: "the upload failed"}
	})

	return []decideCase{
		{
			rule:     "StartDownloadCheck",
			name:     "staged",
			observed: withDownload(captured(), state.Download{Pending: true}),
			verb:     statemachine.Do,
			action:   actionStartDownloadCheck,
		},
		{
			rule:     "StartDownloadCheck",
			name:     "a dry run stages nothing",
			observed: withDownload(dryRun, state.Download{Pending: true}),
			verb:     statemachine.Do,
			action:   actionStartDownloadCheck,
		},
		{
			rule:     "RecordDownloadCheck",
			name:     "finished",
			observed: withDownload(captured(), state.Download{Pending: true, PodExists: true, PodFinished: true}),
			verb:     statemachine.Persist,
			action:   actionRecordDownloadCheck,
		},
		{
			rule:     "DeleteDownloadPod",
			name:     "recorded",
			observed: withDownload(captured(), state.Download{PodExists: true, PodFinished: true}),
			verb:     statemachine.Do,
			action:   actionDeleteDownloadPod,
		},
		{
			rule:     "BeginDelete",
			name:     "a terminating Pod of the download check is not awaited",
			observed: withDownload(captured(), state.Download{PodExists: true, PodDeleting: true}),
			verb:     statemachine.Persist,
			action:   actionBeginDelete,
		},
		{rule: "AwaitDownloadCheckFirst", name: "dry run", observed: withDownload(dryRun, running), verb: statemachine.Wait},
		{
			rule:     "AwaitDownloadCheckFirst",
			name:     "the safety snapshot has failed",
			observed: withDownload(safetyFailed, running),
			verb:     statemachine.Wait,
		},
		{rule: "AwaitDownloadCheck", name: "running", observed: withDownload(captured(), running), verb: statemachine.Wait},
		{
			rule:     "DeleteDownloadPod",
			name:     "outdated",
			observed: withDownload(captured(), state.Download{Pending: true, PodExists: true, PodOutdated: true}),
			verb:     statemachine.Do,
			action:   actionDeleteDownloadPod,
		},
	}
}
