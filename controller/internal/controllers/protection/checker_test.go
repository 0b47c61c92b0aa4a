package protection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	coordinationac "k8s.io/client-go/applyconfigurations/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

var (
	served   = etcd.ProbeResult{Outcome: etcd.ProbeServed, Status: &etcd.Status{Leader: 1}}
	noAnswer = etcd.ProbeResult{Outcome: etcd.ProbeNoAnswer, Cause: "the member did not answer"}
	refused  = etcd.ProbeResult{Outcome: etcd.ProbeRefused, Cause: "the certificate has expired"}
)

// checkedFixture has three fake members with ready Pods. The operator's status never changes, as if the operator were down.
type checkedFixture struct {
	*fixture
	pods []*corev1.Pod

	mu      sync.Mutex
	answer  etcd.ProbeResult
	refuser string // the host of a member that refuses, whatever the others answer
	asked   []string
}

func newCheckedFixture(t *testing.T, others ...client.Object) *checkedFixture {
	a := fleettest.NewTenant("a")
	a.Others = others
	f := &checkedFixture{answer: served}
	for i := range 3 {
		name := metav1.ObjectMeta{Namespace: "a", Name: fmt.Sprint("etcd-", i), Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"}}
		member := builder.Member(a.Cluster, name.Name).WithUID(types.UID(name.Name)).Voter().Build()
		pod := &corev1.Pod{ObjectMeta: name}
		pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(member, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{
			{Name: "etcd", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
		}
		a.Others = append(a.Others, member, pod)
		f.pods = append(f.pods, pod)
	}
	f.fixture = newFixture(t, a)
	f.r.Uncached = deps.Uncached{Reader: f.Client}
	f.r.Probe = func(_ context.Context, target etcd.Target) etcd.ProbeResult {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.asked = append(f.asked, target.Host)
		if target.Host == f.refuser {
			return refused
		}
		return f.answer
	}
	f.restart()
	return f
}

// restart forgets what the controller has in memory.
func (f *checkedFixture) restart() { f.r.checker = f.r.newChecker(func(string) {}) }

// after lets time pass and both controllers run. It returns the stored verdict.
func (f *checkedFixture) after(d time.Duration) string {
	f.t.Helper()
	f.now = f.now.Add(d)
	_, err := f.r.checker.Reconcile(f.t.Context(), reconcile.Request{NamespacedName: etcdKey})
	require.NoError(f.t, err)
	return f.verdict()
}

func (f *checkedFixture) verdict() string {
	p, _ := f.reconcile()
	return fmt.Sprintf("%s %s %s", p.Status.Health, p.Status.Conditions[0].Status, p.Status.Conditions[0].Reason)
}

func (f *checkedFixture) message() string {
	p, _ := f.reconcile()
	return p.Status.Conditions[0].Message
}

const healthy = "Healthy True Protected"

func TestAnEtcdIsHealthyOnlyAfterACheck(t *testing.T) {
	f := newCheckedFixture(t)
	require.Equal(t, "Unknown False Unknown", f.verdict())
	require.Contains(t, f.message(), "has not checked it recently")
	require.Equal(t, healthy, f.after(0))

	f.now = f.now.Add(maxCheckAge + time.Second)
	f.r.checker.dropOldResults()
	require.Equal(t, "Unknown False Unknown", f.verdict(), "the checks have fallen behind")
}

func TestAnIdleEtcdGetsOneConnectionAMinuteAndNoWrite(t *testing.T) {
	f := newCheckedFixture(t)
	f.after(0)
	before, _ := f.reconcile()
	for range 17 {
		require.Equal(t, healthy, f.after(10*time.Second))
	}
	require.Equal(t, []string{"etcd-0.etcd.a.svc", "etcd-1.etcd.a.svc", "etcd-2.etcd.a.svc"}, f.asked)
	after, _ := f.reconcile()
	require.Equal(t, before.ResourceVersion, after.ResourceVersion)
}

func TestOnlyASecondFailureChangesTheVerdict(t *testing.T) {
	for want, answer := range map[string]etcd.ProbeResult{
		"Unavailable False Unavailable": refused,
		"Unknown False Unreachable":     noAnswer,
	} {
		f := newCheckedFixture(t)
		f.after(0)
		f.answer = answer
		require.Equal(t, healthy, f.after(checkInterval))
		f.answer = served
		require.Equal(t, healthy, f.after(confirmDelay))

		f.answer = answer
		require.Equal(t, healthy, f.after(checkInterval))
		f.pods[0].Annotations = map[string]string{"example.com/changed": "true"}
		require.NoError(t, f.Update(t.Context(), f.pods[0]))
		require.Equal(t, healthy, f.after(time.Second), "two attempts within a moment see the same disturbance")
		require.Equal(t, want, f.after(confirmDelay))
		require.Contains(t, f.message(), answer.Cause)

		f.answer = served
		require.Equal(t, healthy, f.after(checkInterval))
	}
	require.Less(t, checkInterval+confirmDelay+3*probeTimeout+coalesceDelay, 2*time.Minute)
}

func TestMissingPodsShowAtOnceWhileTheOperatorIsDown(t *testing.T) {
	f := newCheckedFixture(t)
	f.after(0)
	require.NoError(t, f.Delete(t.Context(), f.pods[0]))
	require.Equal(t, "Degraded False Degraded", f.after(time.Second))
	require.NoError(t, f.Delete(t.Context(), f.pods[1]))
	require.NoError(t, f.Delete(t.Context(), f.pods[2]))
	require.Equal(t, "Unavailable False Unavailable", f.after(time.Second))
	require.Contains(t, f.message(), "0 of 3 members run")
}

func TestAMemberThatRefusesNewClientsDegradesTheEtcd(t *testing.T) {
	f := newCheckedFixture(t)
	f.refuser = "etcd-1.etcd.a.svc"
	require.Equal(t, healthy, f.after(0))
	require.Equal(t, healthy, f.after(checkInterval))
	require.Equal(t, "Degraded False Degraded", f.after(confirmDelay))
	require.Contains(t, f.message(), refused.Cause)
	require.Equal(t, "Degraded False Degraded", f.after(checkInterval), "it is another member's turn")
	f.refuser = ""
	require.Equal(t, healthy, f.after(checkInterval))
}

func TestCertificatesThatCannotBeInspectedAreReported(t *testing.T) {
	f := newCheckedFixture(t)
	cluster := &etcdv1alpha2.EtcdCluster{}
	require.NoError(t, f.Get(t.Context(), etcdKey, cluster))
	cluster.Spec.TLS = &etcdv1alpha2.TLSSpec{Peer: &etcdv1alpha2.PeerTLS{SecretRef: &corev1.LocalObjectReference{Name: "peer"}}}
	require.NoError(t, f.Update(t.Context(), cluster))
	failure := errors.New("forbidden")
	f.r.checker.reader.Reader = interceptor.NewClient(f.Client.(client.WithWatch), interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			return cmp.Or(failure, c.Get(ctx, key, o))
		},
	})
	require.Equal(t, healthy, f.after(0))
	require.Equal(t, "Healthy False Unknown", f.after(checkInterval))
	require.Contains(t, f.message(), "cannot inspect its certificates")
	failure = nil
	require.Equal(t, healthy, f.after(checkInterval))
}

func TestAnAlarmIsNamed(t *testing.T) {
	f := newCheckedFixture(t)
	f.answer.Status = &etcd.Status{Leader: 1, Errors: []string{"memberID:11 alarm:NOSPACE "}}
	require.Equal(t, "Unavailable False Unavailable", f.after(0))
	require.Contains(t, f.message(), "alarm NOSPACE")
}

func TestAStoredVerdictStandsForOneRoundAfterARestart(t *testing.T) {
	f := newCheckedFixture(t)
	f.after(0)
	before, _ := f.reconcile()
	f.answer = refused
	f.now = f.now.Add(time.Hour)
	f.restart()
	require.Equal(t, healthy, f.verdict())
	require.Equal(t, healthy, f.after(0), "one attempt has failed")
	after, _ := f.reconcile()
	require.Equal(t, before.ResourceVersion, after.ResourceVersion)
	require.Equal(t, "Unavailable False Unavailable", f.after(confirmDelay))
}

func TestTheFirstRoundIsSpread(t *testing.T) {
	var clusters []client.Object
	for i := range 119 {
		clusters = append(clusters, fleettest.NewTenant(fmt.Sprint("other-", i)).Cluster)
	}
	f := newCheckedFixture(t, clusters...)
	f.after(0)
	var delays []time.Duration
	for _, cluster := range clusters {
		result, err := f.r.checker.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(cluster)})
		require.NoError(t, err)
		delays = append(delays, result.RequeueAfter)
	}
	require.Len(t, slices.Compact(delays), len(clusters))
	require.Equal(t, checkInterval-500*time.Millisecond, slices.Max(delays))
}

func TestThePluginUsesTheControllersCheckOnlyWhileTheLeaseIsRenewed(t *testing.T) {
	f := newCheckedFixture(t)
	f.after(0)
	source := fleettest.Source(f)
	source.Observed = nil
	load := func() string {
		etcds, err := source.Load(t.Context(), "a", &command.Omissions{})
		require.NoError(t, err)
		return fmt.Sprintf("%s %s %v", etcds[0].Health, etcds[0].Protection, etcds[0].Attention)
	}
	require.Regexp(t, "^Unknown Unknown .*health is unknown.*does not renew Lease.*protection is unknown", load())
	f.r.applyLease(t.Context(), coordinationac.LeaseSpec().WithRenewTime(metav1.NewMicroTime(f.now)))
	require.Equal(t, "Healthy Protected []", load())

	f.answer = noAnswer
	f.after(checkInterval)
	f.after(confirmDelay)
	source = fleettest.Source(f)
	require.Regexp(t, "^Healthy.*The controller cannot reach the members", load(), "the plugin reaches them itself")
}

func controlPlaneWithoutAPIServer(age time.Duration) (*kamajiv1alpha1.DataStore, *kamajiv1alpha1.TenantControlPlane) {
	store := &kamajiv1alpha1.DataStore{Name: "s"}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd.a.svc:2379"}
	p := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "prod"}
	p.CreationTimestamp.Time = fleettest.Now.Add(-age)
	p.Spec.DataStore = "s"
	p.Status.Kubernetes.Version.Status = "NotReady"
	return store, p
}

func TestOnlyAnOperationThatHasStartedExcusesAnOutage(t *testing.T) {
	request := func(started *metav1.Time) client.Object {
		r := &opsv1alpha1.EtcdOpsRequest{Namespace: "a", Name: "r"}
		r.Spec.ClusterRef.Name = "etcd"
		r.Status.StartedAt = started
		return r
	}
	restore := func(conditions ...metav1.Condition) client.Object {
		job := &backupsv1alpha1.RestoreJob{Namespace: "a", Name: "r", UID: "job"}
		job.Spec.BackupRef.Name = "last-night"
		job.Status.Conditions = conditions
		return job
	}
	const down = "ControlPlaneDown False ControlPlaneDown"
	for name, c := range map[string]struct {
		operation client.Object
		stoppedBy string
		want      string
	}{
		"a request that waits":        {operation: request(nil), want: down},
		"a request that has started":  {operation: request(new(metav1.NewTime(fleettest.Now))), want: healthy},
		"a restore that is checked":   {operation: restore(), want: down},
		"a restore of the etcd":       {operation: restore(fleettest.True(backupsv1alpha1.ConditionFenced)...), want: healthy},
		"a restore after its fence":   {operation: restore(fleettest.True(backupsv1alpha1.ConditionDeleted)...), want: healthy},
		"a restore that stopped it":   {operation: restore(), stoppedBy: "job", want: healthy},
		"another job left it stopped": {operation: restore(), stoppedBy: "gone", want: down},
		"a restore that scales it up": {
			operation: restore(metav1.Condition{Type: backupsv1alpha1.ConditionReady, Reason: backupsv1alpha1.ReasonWaking}), want: healthy,
		},
	} {
		store, controlPlane := controlPlaneWithoutAPIServer(time.Hour)
		if c.stoppedBy != "" {
			controlPlane.Annotations = map[string]string{backupsv1alpha1.AnnotationAsleepFor: c.stoppedBy}
		}
		require.Equal(t, c.want, newCheckedFixture(t, store, controlPlane, c.operation).after(0), name)
	}
}

func TestANewControlPlaneGetsTimeToStart(t *testing.T) {
	store, controlPlane := controlPlaneWithoutAPIServer(time.Minute)
	f := newCheckedFixture(t, store, controlPlane)
	require.Equal(t, healthy, f.after(0))
	_, wait := f.reconcile()
	require.Equal(t, 9*time.Minute+time.Second, wait)
	require.Equal(t, "ControlPlaneDown False ControlPlaneDown", f.after(wait))

	store, controlPlane = controlPlaneWithoutAPIServer(time.Hour)
	controlPlane.Status.Kubernetes.Version.Status = "Provisioning"
	require.Equal(t, "ControlPlaneDown False ControlPlaneDown", newCheckedFixture(t, store, controlPlane).after(0))

	store, controlPlane = controlPlaneWithoutAPIServer(time.Minute)
	controlPlane.Status.Kubernetes.Version.Version = "v1.34.0" // it has been ready
	require.Equal(t, "ControlPlaneDown False ControlPlaneDown", newCheckedFixture(t, store, controlPlane).after(0))
}

func TestChecksShareAFewRequestsToTheAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Int32
		answer := make(chan struct{})
		reader := newLimitedReader(interceptor.NewClient(nil, interceptor.Funcs{
			Get: func(context.Context, client.WithWatch, client.ObjectKey, client.Object, ...client.GetOption) error {
				open.Add(1)
				<-answer
				return nil
			},
		}))
		for range maxChecks {
			go func() { _ = reader.Get(context.Background(), etcdKey, &corev1.Secret{}) }()
		}
		synctest.Wait()
		require.EqualValues(t, maxReads, open.Load())
		close(answer)
		synctest.Wait()
		require.EqualValues(t, maxChecks, open.Load())
	})
}

func TestMembersThatDoNotAnswerDelayNoOtherCheck(t *testing.T) {
	f := newCheckedFixture(t)
	probes := 0
	f.r.Probe = func(context.Context, etcd.Target) etcd.ProbeResult {
		probes++
		require.True(t, f.r.checker.preparing.TryAcquire(maxPreparing), "a check holds a slot while it waits for a member")
		f.r.checker.preparing.Release(maxPreparing)
		return served
	}
	f.restart()
	require.Equal(t, healthy, f.after(0))
	require.Equal(t, 1, probes)
}
