package fleet_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

func TestFailedProbesRevealAnAlarmBeforeTheOperatorDoes(t *testing.T) {
	const refused = "Readiness probe failed: HTTP probe failed with statuscode: 503"
	ago := func(seconds int) metav1.Time {
		return metav1.NewTime(fleettest.Now.Add(-time.Duration(seconds) * time.Second))
	}
	for name, c := range map[string]struct {
		pods           []string
		message        string
		age, recovered int
		first          string
	}{
		"most members":           {[]string{"etcd-a", "etcd-b"}, refused, 3, 600, "b Unavailable 1"},
		"one member twice":       {[]string{"etcd-a", "etcd-a"}, refused, 3, 600, "a Healthy 3"},
		"another etcd":           {[]string{"etcd-two-a", "etcd-two-b", "etcd"}, refused, 3, 600, "a Healthy 3"},
		"a minute ago":           {[]string{"etcd-a", "etcd-b"}, refused, 60, 600, "a Healthy 3"},
		"before a recovery":      {[]string{"etcd-a", "etcd-b"}, refused, 3, 2, "a Healthy 3"},
		"one is unready already": {[]string{"etcd-a", "etcd-b"}, refused, 3, 0, "b Unavailable 1"},
		"members were starting":  {[]string{"etcd-a", "etcd-b"}, "Readiness probe failed: connection refused", 3, 600, "a Healthy 3"},
	} {
		b := fleettest.NewTenant("b")
		b.Cluster.Status.Conditions = append(b.Cluster.Status.Conditions,
			metav1.Condition{Type: etcdv1alpha2.ConditionDegraded, Status: metav1.ConditionFalse, LastTransitionTime: ago(c.recovered)})
		if c.recovered == 0 {
			b.Cluster.Status.ReadyMembers, b.Cluster.Status.Conditions[1].Status = 2, metav1.ConditionTrue
		}
		for i, pod := range c.pods {
			b.Others = append(b.Others, &corev1.Event{
				ObjectMeta: metav1.ObjectMeta{Namespace: "b", Name: fmt.Sprint(i)}, Reason: "Unhealthy", Message: c.message, LastTimestamp: ago(c.age),
				InvolvedObject: corev1.ObjectReference{Name: pod, FieldPath: "spec.containers{etcd}"},
			})
		}
		source := fleettest.Source(fleettest.Builder(fleettest.NewTenant("a"), b).
			WithIndex(&corev1.Event{}, "reason", func(o client.Object) []string { return []string{o.(*corev1.Event).Reason} }).
			WithIndex(&corev1.Event{}, "involvedObject.fieldPath", func(o client.Object) []string {
				return []string{o.(*corev1.Event).InvolvedObject.FieldPath}
			}).Build())
		etcds, err := source.Load(t.Context(), "", &command.Omissions{})
		require.NoError(t, err)
		observed, err := source.ReadProbes(t.Context()).Observations(t.Context(), etcds)
		require.NoError(t, err)
		source.Observed = observed
		etcds = source.Reassess(t.Context(), etcds)
		require.Equal(t, c.first, fmt.Sprintf("%s %s %d", etcds[0].Namespace, etcds[0].Health, etcds[0].ReadyMembers), name)
		require.Equal(t, protectionv1alpha1.Healthy, etcds[1].Health, name)
	}
}
