package restorejob

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
)

// Every API server that uses the etcd is restarted, one at a time and in any namespace. No other Pod is.
func TestAPIServersAreRestartedOneAtATime(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	k := f.dataStore()
	k.createControlPlane(f.ns+"-a", "one", 2, refersTo(f.ns))
	k.createControlPlane(f.ns+"-b", "two", 2, func(p *kamajiv1alpha1.TenantControlPlane) { p.Status.Storage.DataStoreName = f.ns })
	k.createControlPlane(f.ns+"-b", "other", 1, refersTo("another"))
	one, two, other := f.ns+"-a/one", f.ns+"-b/two", f.ns+"-b/other"
	before := append(k.uids(one), k.uids(two)...)
	unaffected := k.uids(other)
	job := k.drive("again", 2, func() {
		ready := 0
		for _, controlPlane := range []string{one, two} {
			for _, p := range k.pods(controlPlane) {
				if kamaji.PodReady(&p) {
					ready++
				}
			}
		}
		require.GreaterOrEqual(t, ready, 3, "at most one API server is unavailable at a time")
		if count(f.writes, "eviction Pod") > 0 {
			require.Equal(t, "True/"+backupsv1alpha1.ReasonAllMembersAgree, condition(f.job("again"), "Whole"),
				"no eviction before the cluster is healthy")
			require.Nil(t, f.suspended(), "the release is resumed")
		}
	})
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, "True/"+backupsv1alpha1.ReasonConsumersRestarted, condition(job, "ConsumersRestarted"))
	require.NotContains(t, f.writes, "patch Pod")
	require.Equal(t, 4, count(f.writes, "eviction Pod"), "%q", f.writes)
	for _, uid := range append(k.uids(one), k.uids(two)...) {
		require.NotContains(t, before, uid)
	}
	require.Subset(t, k.uids(other), unaffected)
	for _, decoy := range []client.ObjectKey{
		{Namespace: f.ns + "-a", Name: "one-decoy"}, {Namespace: f.ns + "-b", Name: "two-decoy"}, {Namespace: f.ns + "-a", Name: "one-strays"},
	} {
		require.NoError(t, f.admin.Get(t.Context(), decoy, &corev1.Pod{}))
	}
	r, _ := f.report("again")
	require.Equal(t, 4, r.APIServerRestart.Restarted)
	require.Zero(t, r.APIServerRestart.Pending.Count)
	require.Empty(t, f.checkpoints())
}

// A PodDisruptionBudget is respected until the timeout, and a failed restart does not fail the restore.
func TestRefusedEvictionIsReportedAndDoesNotFailTheRestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	k := f.dataStore()
	k.createControlPlane(f.ns+"-a", "protected", 2, refersTo(f.ns))
	k.createControlPlane(f.ns+"-b", "evictable", 1, refersTo(f.ns))
	protected, evictable := f.ns+"-a/protected", f.ns+"-b/evictable"
	before, replaceable := k.uids(protected), k.uids(evictable)
	pdb := &policyv1.PodDisruptionBudget{
		Namespace: f.ns + "-a", Name: "p",
		Spec: policyv1.PodDisruptionBudgetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"kamaji.clastix.io/name": "protected"}},
		},
	}
	require.NoError(t, f.admin.Create(t.Context(), pdb))
	pdb.Status = policyv1.PodDisruptionBudgetStatus{ObservedGeneration: pdb.Generation, ExpectedPods: 2, CurrentHealthy: 2, DesiredHealthy: 2}
	require.NoError(t, f.admin.Status().Update(t.Context(), pdb))
	refused := 0
	job := k.drive("again", 1, func() {
		if checkpoints := f.checkpoints(); len(checkpoints) == 1 && checkpoints[0].APIServerRestart != nil &&
			checkpoints[0].APIServerRestart.Pods[0].TriedAt != nil {
			refused++
			require.Contains(t, checkpoints[0].APIServerRestart.Pods[0].Message, "disruption budget")
			f.clockOffset += 10 * time.Second
		}
	})
	require.Greater(t, refused, 3)
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonConsumersNotRestarted, condition(job, "ConsumersRestarted"))
	require.Contains(t, messageOf(job, "ConsumersRestarted"), "1 of 3 restarted, 2 failed")
	require.ElementsMatch(t, before, k.uids(protected), "the protected Pods were not evicted")
	require.NotEqual(t, replaceable, k.uids(evictable))
	r, cm := f.report("again")
	require.Equal(t, 2, r.APIServerRestart.Failed.Count)
	require.Contains(t, cm.Data[report.KeyText], "disruption budget")
	require.Contains(t, f.drainEvents(), backupsv1alpha1.ReasonConsumersNotRestarted)
}

func TestAnAPIServerIsNotEvictedIfItsReplacementWouldBeRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	k := f.dataStore()
	k.createControlPlane(f.ns+"-a", "one", 1, refersTo(f.ns))
	rule := policy.Rule{Operation: admissionv1.Create, Resource: "pods", Requires: policy.HasTeamLabel}
	rule.Enforce(t, f.admin, f.ns+"-a")

	f.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
		require.NotContains(t, f.writes, "eviction Pod")
		return strings.Contains(job.Status.Message, policy.Denial)
	})
	f.clockOffset = kamaji.PodRestartTimeout + time.Minute
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonConsumersNotRestarted, condition(job, "ConsumersRestarted"))
	require.Contains(t, messageOf(job, "ConsumersRestarted"), "or exempt them from it")
	require.NotContains(t, f.writes, "patch Pod")
	require.NotContains(t, f.writes, "eviction Pod")
}

func TestRestartUnderAPolicyThatRefusesOnlyTheDryRunNamesItsRemedy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	k := f.dataStore()
	k.createControlPlane(f.ns+"-a", "one", 1, refersTo(f.ns))
	// This stands for a policy that admits Pods only from Kubernetes' controllers.
	rule := policy.Rule{Operation: admissionv1.Create, Resource: "pods", Requires: "!request.dryRun"}
	rule.Enforce(t, f.admin, f.ns+"-a")

	f.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
		require.NotContains(t, f.writes, "eviction Pod")
		return strings.Contains(job.Status.Message, policy.Denial)
	})
	require.Contains(t, f.job("again").Status.Message, "cozy-etcd.io/skip-pod-dry-run=true")

	f.patchCluster(`{"metadata":{"annotations":{"cozy-etcd.io/skip-pod-dry-run":"true"}}}`)
	f.clockOffset += kamaji.EvictionRetry
	job := k.drive("again", 1, func() {})
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, "True/"+backupsv1alpha1.ReasonConsumersRestarted, condition(job, "ConsumersRestarted"))
	require.Equal(t, 1, count(f.writes, "eviction Pod"), "%q", f.writes)
}

func TestAPIServerRestartCanBeDisabled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	k := f.dataStore()
	job := newJob("again")
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"restartConsumers":false}`)}
	f.create(newRelease(), newBackup(), job)
	f.apply(chartCluster(f.ns, true))
	f.ops.up()
	k.createControlPlane(f.ns+"-a", "one", 1, refersTo(f.ns))
	ended := k.drive("again", 1, func() {})
	require.Equal(t, phaseSucceeded, ended.Status.Phase)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonConsumersDeclined, condition(ended, "ConsumersRestarted"))
	require.Zero(t, count(f.writes, "eviction Pod"))
}

func TestControlPlaneStartedAfterTheRestoreIsNotRestarted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	k := f.dataStore()
	k.createControlPlane(f.ns+"-a", "mixed", 1, refersTo(f.ns))
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool {
		checkpoints := f.checkpoints()
		return len(checkpoints) == 1 && checkpoints[0].Outcome != nil
	})
	time.Sleep(time.Second) // creation timestamps are in whole seconds
	mixed, started := f.ns+"-a/mixed", f.ns+"-a/started"
	k.pod(k.sets[mixed], k.sets[mixed].Spec.Template.Labels, true)
	k.createControlPlane(f.ns+"-a", "started", 2, refersTo(f.ns))
	replaced, kept := k.uids(mixed), k.uids(started)

	job := k.drive("again", 2, func() {})
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.ElementsMatch(t, kept, k.uids(started))
	require.Equal(t, 2, count(f.writes, "eviction Pod"), "%q", f.writes)
	for _, uid := range replaced {
		require.NotContains(t, k.uids(mixed), uid, "a control plane with one old Pod is restarted as a whole")
	}
}
