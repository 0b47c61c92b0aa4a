package restorejob

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
)

// onlyAPIServer is the restore "again" of an etcd whose control plane has one Pod.
type onlyAPIServer struct {
	*fakeKamaji
	name string // of the control plane
	old  corev1.Pod
	// refused lists the writes that fail.
	refused []string
	// These describe the moment of the eviction.
	evictedFrom      string
	replacementReady bool
}

func newOnlyAPIServer(f *fixture) *onlyAPIServer {
	f.setupSingleMember("again")
	s := &onlyAPIServer{fakeKamaji: f.dataStore(), name: f.ns + "-a/one"}
	s.createControlPlane(f.ns+"-a", "one", 0, refersTo(f.ns))
	// This name is listed before the replacement's.
	set := s.sets[s.name]
	owner := metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
	s.createBarePod(set.Namespace, "one-0", set.Spec.Template.Labels, []metav1.OwnerReference{*owner})
	s.old = s.pods(s.name)[0]
	f.failWrite = func(write string, o client.Object) error {
		if slices.Contains(s.refused, write) {
			return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New(policy.Denial))
		}
		if write == "eviction Pod" {
			s.evictedFrom = s.controllerKind()
			s.replacementReady = slices.ContainsFunc(s.pods(s.name), func(p corev1.Pod) bool {
				return p.UID != s.old.UID && kamaji.PodReady(&p)
			})
		}
		return nil
	}
	return s
}

func (s *onlyAPIServer) controllerKind() string {
	pod := &corev1.Pod{}
	require.NoError(s.t, s.admin.Get(s.t.Context(), client.ObjectKeyFromObject(&s.old), pod))
	return metav1.GetControllerOf(pod).Kind
}

// runUntilWrite starts no Pod meanwhile.
func (s *onlyAPIServer) runUntilWrite(write string) {
	s.run("again", func(*backupsv1alpha1.RestoreJob) bool {
		return count(s.writes, write) > 0 || s.evictedFrom != ""
	})
	require.Contains(s.t, s.writes, write)
}

func (s *onlyAPIServer) requireRestarted() {
	job := s.drive("again", 1, func() {})
	require.Equal(s.t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(s.t, "True/"+backupsv1alpha1.ReasonConsumersRestarted, condition(job, "ConsumersRestarted"))
	require.Equal(s.t, 1, count(s.writes, "eviction Pod"), "%q", s.writes)
}

func (s *onlyAPIServer) requireHandedBackAfterRefusal() {
	s.step(1)
	job := s.drive("again", 1, func() { s.clockOffset += time.Minute })
	require.Equal(s.t, "False/"+backupsv1alpha1.ReasonConsumersNotRestarted, condition(job, "ConsumersRestarted"))
	require.Contains(s.t, messageOf(job, "ConsumersRestarted"), policy.Denial)
	require.Contains(s.t, s.uids(s.name), s.old.UID)
}

// deleteJob returns once the job has deleted its checkpoint.
func (s *onlyAPIServer) deleteJob() {
	require.NoError(s.t, s.admin.Delete(s.t.Context(), s.job("again")))
	s.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(s.checkpoints()) == 0 })
}

func TestOnlyAPIServerServesUntilItsReplacementIsReady(t *testing.T) {
	t.Parallel()
	s := newOnlyAPIServer(newFixture(t))
	// The dry run before the eviction must not copy the owner of the Pod that was handed over.
	rule := policy.Rule{
		Operation: admissionv1.Create, Resource: "pods", Requires: "object.metadata.ownerReferences[0].kind == 'ReplicaSet'",
	}
	rule.Enforce(t, s.admin, s.old.Namespace)
	s.drive("again", 1, func() { require.NotContains(t, s.job("again").Status.Message, policy.Denial) })
	require.True(t, s.replacementReady)
}

func TestOnlyAPIServerThatIsNotReadyWaitsForAReplacementWithANode(t *testing.T) {
	t.Parallel()
	s := newOnlyAPIServer(newFixture(t))
	s.markRunning(&s.old, false)
	s.runUntilWrite("patch Pod")
	set := s.sets[s.name]
	set.Spec.Template.Spec.NodeName = "worker"
	s.step(1)
	s.clockOffset += kamaji.ReplacementSchedulingTimeout

	s.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
		return contains(job, "not evicted yet: waiting") || s.evictedFrom != ""
	})
	require.Empty(t, s.evictedFrom)
	s.requireRestarted()
	require.True(t, s.replacementReady)
}

func TestOnlyAPIServerHandoverDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	restart := func(f *fixture) {
		s := newOnlyAPIServer(f)
		s.requireRestarted()
		require.True(f.t, s.replacementReady)
	}
	undisturbed := newFixture(t)
	restart(undisturbed)
	intent := slices.Index(undisturbed.writes, "patch Pod") - 1
	eviction := slices.Index(undisturbed.writes, "eviction Pod")
	replayKills(t, points.Of(undisturbed.writes)[intent:eviction+1], restart)
}

func TestOnlyAPIServerIsEvictedFirst(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		arrange     func(*onlyAPIServer)
		evictedFrom string
		patches     int
	}{
		"it is not ready, and its replacement gets no node": {func(s *onlyAPIServer) {
			s.markRunning(&s.old, false)
			s.runUntilWrite("patch Pod")
			s.step(1)
			s.clockOffset += kamaji.ReplacementSchedulingTimeout
		}, "Deployment", 1},
		"the patch is refused": {func(s *onlyAPIServer) { s.refused = []string{"patch Pod"} }, "ReplicaSet", 0},
		"no replacement is created": {func(s *onlyAPIServer) {
			s.runUntilWrite("patch Pod")
			s.clockOffset += kamaji.ReplacementCreationTimeout
		}, "ReplicaSet", 2},
		"the replacement does not start": {func(s *onlyAPIServer) {
			s.runUntilWrite("patch Pod")
			s.step(1)
			s.clockOffset += time.Minute
		}, "Deployment", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newOnlyAPIServer(newFixture(t))
			c.arrange(s)
			s.runUntilWrite("eviction Pod")
			require.Equal(t, c.evictedFrom, s.evictedFrom)
			require.Equal(t, c.patches, count(s.writes, "patch Pod"))
			s.requireRestarted()
		})
	}
}

func TestOnlyAPIServerIsNeverLeftWithItsDeployment(t *testing.T) {
	t.Parallel()
	for name, afterHandover := range map[string]func(*onlyAPIServer){
		"the eviction is refused": func(s *onlyAPIServer) {
			s.refused = []string{"eviction Pod"}
			s.requireHandedBackAfterRefusal()
		},
		"new Pods are no longer admitted": func(s *onlyAPIServer) {
			s.step(1)
			rule := policy.Rule{Operation: admissionv1.Create, Resource: "pods", Requires: policy.HasTeamLabel}
			rule.Enforce(s.t, s.admin, s.old.Namespace)
			s.requireHandedBackAfterRefusal()
		},
		"the controller is down for an hour": func(s *onlyAPIServer) {
			s.clockOffset += kamaji.RestartTimeout
			s.finish("again")
			require.Contains(s.t, s.uids(s.name), s.old.UID)
		},
		"the job is deleted": func(s *onlyAPIServer) {
			s.killAt.Nth = 2
			s.deleteJob()
			require.Contains(s.t, s.uids(s.name), s.old.UID)
		},
		"handing it back is refused": func(s *onlyAPIServer) {
			s.refused = []string{"patch Pod", "eviction Pod"}
			s.clockOffset += kamaji.RestartTimeout
			s.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
				require.False(s.t, job.Status.Phase.Terminal())
				return contains(job, "delete pod "+s.old.Name)
			})
			s.refused = []string{"patch Pod"}
			s.deleteJob()
			require.Contains(s.t, s.writes, "eviction Pod")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newOnlyAPIServer(newFixture(t))
			s.killAt.Write = "patch Pod"
			s.killAt.Nth = 1
			s.runUntilWrite("patch Pod")
			require.Equal(t, "Deployment", s.controllerKind())
			afterHandover(s)
		})
	}
}

// A restore can end while the Pod that it has evicted is still terminating.
func TestOnlyAPIServerIsRestartedBesideATerminatingPod(t *testing.T) {
	t.Parallel()
	s := newOnlyAPIServer(newFixture(t))
	terminating := &corev1.Pod{Spec: s.old.Spec,
		Namespace:       s.old.Namespace,
		Name:            "evicted",
		Labels:          s.old.Labels,
		OwnerReferences: s.sets[s.name].OwnerReferences,
		Finalizers:      []string{"example.com/hold"}}
	require.NoError(t, s.admin.Create(t.Context(), terminating))
	require.NoError(t, s.admin.Delete(t.Context(), terminating))
	s.run("again", func(job *backupsv1alpha1.RestoreJob) bool { return contains(job, "waiting until its") })
	require.Contains(t, s.job("again").Status.Message, s.old.Name)
	s.requireRestarted()
	require.True(t, s.replacementReady)
}
