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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestTheStatusOfAnOwnEtcdNamesNoChartValue(t *testing.T) {
	a := fleettest.NewOwnEtcd("a", "prod")
	a.Cluster.Spec.Replicas = new(int32(1))
	only := builder.Member(a.Cluster, "m").WithUID("m").Voter().Build()
	pod := &corev1.Pod{Namespace: "a", Name: "m", Labels: only.Labels}
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(only, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name:                 "etcd",
		State:                corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled"}},
	}}
	a.Others = append(a.Others, only, pod)
	noPortForward := func() (*rest.Config, error) { return nil, errors.New("no port-forward") }
	c := &collector{Reader: fleettest.Builder(a).Build(), restConfig: noPortForward, now: fleettest.Now}

	r, err := c.readReport(t.Context(), &command.Env{}, fleettest.Source(c), client.ObjectKeyFromObject(a.Cluster))
	require.NoError(t, err)
	r.Alarms = []alarm{{Type: "NOSPACE"}}
	r.explainAlarms()

	problems := strings.Join(r.Problems, "\n")
	require.Regexp(t, "OOM-killed.*"+manual.OwnEtcdSettings, problems)
	require.Regexp(t, "database is full.*"+manual.OwnEtcdSettings, problems)
	require.NotRegexp(t, "chart value|allowDowntime", problems)
}
