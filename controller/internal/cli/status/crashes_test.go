package status

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestStatusBeginsWithTheLastTermination(t *testing.T) {
	const (
		memory  = `^etcd was OOM-killed in m\. .*resources.memory.*allowDowntime: true.*\n`
		restore = `.*restore last-night --method Replace -n a`
	)
	waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
	restarted := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(fleettest.Now)}}
	for name, c := range map[string]struct {
		reason string
		state  corev1.ContainerState
		want   string
	}{
		"after an OOM kill":          {"OOMKilled", waiting, memory},
		"between two OOM kills":      {"OOMKilled", restarted, memory},
		"only the log has the cause": {"Error", waiting, `^etcd has crashed in m\. .*why etcdcluster/etcd -n a\n` + restore},
	} {
		t.Run(name, func(t *testing.T) {
			a := fleettest.NewTenant("a")
			a.Cluster.Spec.Replicas = new(int32(1))
			only := builder.Member(a.Cluster, "m").WithUID("m").Voter().Build()
			pod := &corev1.Pod{Namespace: "a", Name: "m", Labels: only.Labels}
			pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(only, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))}
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
				Name:                 "etcd",
				State:                c.state,
				LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137, Reason: c.reason}},
			}}
			a.Others = append(a.Others, only, pod)
			noPortForward := func() (*rest.Config, error) { return nil, errors.New("no port-forward") }
			r := &collector{Reader: fleettest.Builder(a).Build(), restConfig: noPortForward, now: fleettest.Now}

			s, err := r.readReport(t.Context(), &command.Env{}, fleettest.Source(r), client.ObjectKeyFromObject(a.Cluster))

			require.NoError(t, err)
			require.Regexp(t, c.want, strings.Join(s.Problems, "\n"))
			require.NotContains(t, printed(s), "NOSPACE")
			if c.reason == "OOMKilled" {
				require.NotContains(t, printed(s), "cozy-etcd restore", "more memory keeps all data")
			}
		})
	}
}
