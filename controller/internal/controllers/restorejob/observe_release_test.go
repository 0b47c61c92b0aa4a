package restorejob

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// beginHelmAction sets the status that helm-controller writes before an action on the release's current spec.
func (f *fixture) beginHelmAction() {
	f.ops.helmWaits = true
	hr, err := flux.TypedRelease(f.helmRelease())
	require.NoError(f.t, err)
	hr.Status.LastAttemptedGeneration = hr.Generation
	meta.SetStatusCondition(&hr.Status.Conditions,
		metav1.Condition{Type: fluxv2.ConditionReconciling, Status: metav1.ConditionTrue, Reason: "Progressing"})
	require.NoError(f.t, f.admin.Status().Update(f.t.Context(), hr))
}

func (f *fixture) stopTheOnlyMember() {
	f.ops.off = true
	list := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(f.t, f.admin.List(f.t.Context(), list, client.InNamespace(f.ns)))
	member := &list.Items[0]
	meta.FindStatusCondition(member.Status.Conditions, etcdv1alpha2.ConditionReady).Status = metav1.ConditionFalse
	require.NoError(f.t, f.admin.Status().Update(f.t.Context(), member))
}

// setupWaitingHelm creates a tenant whose only member is down, and whose Helm action waits for it.
func (f *fixture) setupWaitingHelm(job string) {
	f.setupSingleMember(job)
	f.setOptions(job, map[string]any{"safetySnapshot": false})
	f.patchRelease(`{"spec":{"timeout":"30m"}}`)
	f.stopTheOnlyMember()
	f.beginHelmAction()
}

// ruleAfterSuspension runs a job until it holds the release, and returns the rule that applies that much later.
func (f *fixture) ruleAfterSuspension(job string, elapsed time.Duration) string {
	if !f.holdsRelease(nil) {
		f.run(job, f.holdsRelease)
	}
	suspendedAt := f.checkpoints()[0].Steps[checkpoint.StepSuspend]
	r := f.reconciler()
	r.Now = func() time.Time { return suspendedAt.Add(elapsed) }
	rc, err := r.observe(f.t.Context(), f.job(job))
	require.NoError(f.t, err)
	return Decide(rc.State).Rule
}

func (f *fixture) holdsRelease(*backupsv1alpha1.RestoreJob) bool {
	return slices.Contains(f.helmRelease().GetFinalizers(), backupsv1alpha1.RestoreFinalizer)
}

func TestARestoreDoesNotWaitForAHelmActionThatWaitsForTheEtcd(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWaitingHelm("again")

	require.Equal(t, "WaitIdle", f.ruleAfterSuspension("again", flux.SuspendGracePeriod/2))
	require.Equal(t, "Fence", f.ruleAfterSuspension("again", flux.SuspendGracePeriod))

	f.clockOffset = flux.SuspendGracePeriod
	f.run("again", settled)
	f.requireFenced(true)
	f.ops.off = false
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Nil(t, f.suspended())
}

// createRequest creates a request that has not started.
func (f *fixture) createRequest(name, cluster string) *opsv1alpha1.EtcdOpsRequest {
	request := &opsv1alpha1.EtcdOpsRequest{Name: name}
	request.Spec.ClusterRef.Name = cluster
	request.Spec.Type = opsv1alpha1.Reconfigure
	f.create(request)
	return request
}

func TestARestoreDoesNotWaitForAHelmActionWhoseRolloutIsQueuedBehindIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.setOptions("again", map[string]any{"safetySnapshot": false})
	f.patchRelease(`{"spec":{"timeout":"30m"}}`)
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(f.checkpoints()) > 0 })

	f.beginHelmAction()
	f.patchCluster(`{"spec":{"options":{"snapshotCount":4321}}}`)
	f.createRequest("of-another-cluster", "other")
	unapproved := f.createRequest("unapproved", "etcd")
	patch := client.MergeFrom(unapproved.DeepCopy())
	unapproved.Labels = map[string]string{opsv1alpha1.LabelEdited: "etcd"}
	require.NoError(t, f.admin.Patch(t.Context(), unapproved, patch))
	ended := f.createRequest("ended", "etcd")
	patch = client.MergeFrom(ended.DeepCopy())
	ended.Status.Phase = opsv1alpha1.Denied
	require.NoError(t, f.admin.Status().Patch(t.Context(), ended, patch))
	require.Equal(t, "WaitIdle", f.ruleAfterSuspension("again", flux.SuspendGracePeriod), "no request is queued")

	f.createRequest("rollout", "etcd")
	require.Equal(t, "WaitIdle", f.ruleAfterSuspension("again", flux.SuspendGracePeriod/2))
	f.missingFence = true
	require.Equal(t, "WaitIdle", f.ruleAfterSuspension("again", flux.SuspendGracePeriod))
	f.missingFence = false
	require.Equal(t, "Fence", f.ruleAfterSuspension("again", flux.SuspendGracePeriod))

	f.clockOffset = flux.SuspendGracePeriod
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	count, _ := clusterspec.NestedInt(f.cluster().Object, "spec", "options", "snapshotCount")
	require.EqualValues(t, 4321, count, "the new cluster has the commit")
}

func TestARestoreWaitsForAReinstallWhoseFailureUninstalls(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWaitingHelm("again")
	f.patchRelease(`{"spec":{"install":{"remediation":{"retries":-1}}}}`)
	f.setDeployedHistory()
	f.beginHelmAction()
	require.Equal(t, "WaitIdle", f.ruleAfterSuspension("again", flux.SuspendGracePeriod), "Helm has no such revision")

	secret := helmReleaseSecret(t, f.ns)
	secret.Labels = map[string]string{helm.LabelStatus: helm.StatusDeployed}
	f.create(secret)
	require.Equal(t, "Fence", f.ruleAfterSuspension("again", flux.SuspendGracePeriod), "the action is an upgrade")
}

func TestARestoreWaitsForAnyOtherHelmAction(t *testing.T) {
	for name, arrange := range map[string]func(*fixture){
		"the etcd has a quorum": func(f *fixture) {
			f.ops.off = false
			f.ops.step()
		},
		"the fence may be missing":  func(f *fixture) { f.missingFence = true },
		"the spec was edited since": func(f *fixture) { f.patchRelease(`{"spec":{"interval":"2m"}}`) },
		"a user's suspension came with an edit": func(f *fixture) {
			f.patchRelease(`{"spec":{"interval":"2m","suspend":true}}`)
		},
		"its failure would delete objects": func(f *fixture) {
			f.patchRelease(`{"spec":{"upgrade":{"cleanupOnFail":true}}}`)
			f.beginHelmAction()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupWaitingHelm("again")
			arrange(f)

			require.Equal(t, "WaitIdle", f.ruleAfterSuspension("again", flux.SuspendGracePeriod))
		})
	}
}
