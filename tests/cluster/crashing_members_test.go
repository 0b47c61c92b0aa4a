package cluster

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// An etcd whose members all crash keeps its data, and a member that crashes beside a quorum is replaced. The test stops
// the controller, so no other test runs beside it.
func TestCrashingMembers(t *testing.T) {
	c := connect(t)
	single := c.startCrashSite(t, 1)
	three := c.startCrashSite(t, 3)
	late := c.startCrashSite(t, 3)
	minority := c.startCrashSite(t, 3)

	t.Log("two etcds crash while the controller runs")
	for _, s := range []*crashSite{single, three} {
		s.fill()
		s.breakVolumes(s.original)
	}
	leftAlone := time.After(10 * time.Minute)
	late.fill()
	minority.fill()
	single.awaitOutage()
	three.awaitOutage()

	t.Log("one etcd, and one member of another, crash while the controller is down")
	startController := late.stopController()
	late.breakVolumes(late.original)
	minority.breakVolumes(minority.original[:1])
	late.awaitFiveRestarts()
	time.Sleep(45 * time.Second) // the operator checks each member at least every 30 seconds
	late.requireAllKept()
	startController()
	late.awaitOutage()

	t.Log("that etcd recovers in the same Pods, and fails again")
	late.chmod("a+w", late.original)
	late.awaitHealthy()
	late.awaitFiveRestarts()
	for _, pod := range late.members() {
		before := pod.DeepCopy()
		pod.Spec.Containers[0].Image += "-missing" // stops etcd, and keeps the count of restarts
		require.NoError(t, c.Patch(t.Context(), &pod, client.StrategicMergeFrom(before)))
	}
	late.awaitOutage()

	eventually(t, "the broken member to be replaced", func(ctx context.Context) error {
		err := c.Get(ctx, minority.key(minority.original[0].Name), &etcdv1alpha2.EtcdMember{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	minority.awaitHealthy()
	minority.upgrade("replicas", 1)

	<-leftAlone
	for _, s := range []*crashSite{single, three, late} {
		s.requireAllKept()
		s.chmod("a+w", s.original)
		s.recreatePods(s.original)
	}
	for _, s := range []*crashSite{single, three, late, minority} {
		s.awaitHealthy()
		s.checkData(s.tenant, false)
	}
}

// crashSite is an etcd whose volumes are directories of this machine.
type crashSite struct {
	*tenant
	original []corev1.Pod
}

// startCrashSite does not wait for the members, so that several etcds start side by side.
func (c *cluster) startCrashSite(t *testing.T, replicas int) *crashSite {
	tn := c.newTenant(t)
	tn.prepareInstall(map[string]any{
		"replicas":     replicas,
		"changes":      "Off",
		"certificates": map[string]any{"privateKey": map[string]any{"algorithm": "ECDSA", "size": 256}},
	})
	_, err := tn.helm.Install(t.Context(), tn.namespace, release, chart, tn.values)
	require.NoError(t, err)
	return &crashSite{tenant: tn}
}

// fill writes the keys that checkData expects.
func (s *crashSite) fill() {
	s.awaitHealthy()
	s.original = s.members()
	s.put("changed", "after")
	s.put("added", "after")
}

func (s *crashSite) breakVolumes(members []corev1.Pod) {
	s.chmod("a-w", members)
	s.recreatePods(members)
}

func (s *crashSite) chmod(mode string, members []corev1.Pod) {
	for _, pod := range members {
		claim := &corev1.PersistentVolumeClaim{}
		volume := &corev1.PersistentVolume{}
		require.NoError(s.t, s.Get(s.t.Context(), s.key("data-"+pod.Name), claim))
		require.NoError(s.t, s.Get(s.t.Context(), client.ObjectKey{Name: claim.Spec.VolumeName}, volume))
		if volume.Spec.HostPath == nil {
			s.t.Skip("needs hostPath volumes")
		}
		if _, err := os.Stat(volume.Spec.HostPath.Path); err != nil {
			s.t.Skipf("needs volumes on this machine: %v", err)
		}
		output, err := exec.Command("chmod", "-R", mode, volume.Spec.HostPath.Path).CombinedOutput()
		require.NoError(s.t, err, "%s", output)
	}
}

func (s *crashSite) recreatePods(members []corev1.Pod) {
	for _, pod := range members {
		require.NoError(s.t, s.Delete(s.t.Context(), &pod, client.GracePeriodSeconds(1)))
	}
}

func (s *crashSite) awaitFiveRestarts() {
	eventually(s.t, "five restarts of each member", func(ctx context.Context) error {
		pods, err := s.memberPods(ctx)
		restarted := slices.DeleteFunc(pods, func(pod corev1.Pod) bool {
			return len(pod.Status.ContainerStatuses) == 0 || pod.Status.ContainerStatuses[0].RestartCount < 5
		})
		return unless(len(restarted) == len(s.original), "%d members have them (%v)", len(restarted), err)
	})
}

// awaitOutage waits until the cluster and its members report the outage, which restores rely on.
func (s *crashSite) awaitOutage() {
	eventually(s.t, "the status to show no ready member", func(ctx context.Context) error {
		etcd := &etcdv1alpha2.EtcdCluster{}
		if err := s.Get(ctx, s.key(release), etcd); err != nil {
			return err
		}
		anyReady := slices.ContainsFunc(s.requireAllKept(), func(m etcdv1alpha2.EtcdMember) bool {
			return meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
		})
		count := etcd.Status.ReadyMembers
		return unless(count == 0 && !anyReady, "readyMembers: %d, an EtcdMember is Ready: %t", count, anyReady)
	})
}

// requireAllKept returns the original members, of which none may be deleted.
func (s *crashSite) requireAllKept() []etcdv1alpha2.EtcdMember {
	s.t.Helper()
	members := make([]etcdv1alpha2.EtcdMember, len(s.original))
	for i, pod := range s.original {
		require.NoError(s.t, s.Get(s.t.Context(), s.key(pod.Name), &members[i]))
		require.Nil(s.t, members[i].DeletionTimestamp, "member %s/%s was deleted", s.namespace, pod.Name)
	}
	return members
}
