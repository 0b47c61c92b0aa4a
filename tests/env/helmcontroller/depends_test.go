package helmcontroller_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// A release that waits for a dependency runs no action and stays Reconciling.
func TestReleaseWaitsForItsDependencies(t *testing.T) {
	t.Parallel()
	ns := namespace(t)
	hr := install(t, ns, nil)
	dependsOn := client.RawPatch(types.MergePatchType,
		[]byte(`{"spec":{"dependsOn":[{"name":"first"}],"values":{"replicas":3}}}`))
	require.NoError(t, cl.Patch(t.Context(), hr, dependsOn))
	waiting := func(message string) func(*fluxv2.HelmRelease) bool {
		return func(hr *fluxv2.HelmRelease) bool {
			for _, c := range hr.Status.Conditions {
				if c.Type == fluxv2.ConditionReady && c.Reason == "DependencyNotReady" {
					reconciling := condition(hr, fluxv2.ConditionReconciling) == metav1.ConditionTrue
					return c.Message == message && reconciling && hr.Status.ObservedGeneration < hr.Generation
				}
			}
			return false
		}
	}
	await(t, hr, "report the missing dependency",
		waiting("unable to get '"+ns+"/first' dependency: helmreleases.helm.toolkit.fluxcd.io \"first\" not found"))

	first := &fluxv2.HelmRelease{Namespace: ns, Name: "first", Spec: *hr.Spec.DeepCopy()}
	first.Spec.Suspend = true
	require.NoError(t, cl.Create(t.Context(), first))
	await(t, hr, "wait for it", waiting("dependency '"+ns+"/first' is not ready"))
	require.Len(t, hr.Status.History, 1)

	patchSpec(t, first, func(first *fluxv2.HelmRelease) { first.Spec.Suspend = false })
	await(t, hr, "be upgraded", func(hr *fluxv2.HelmRelease) bool {
		return ready(hr) && hr.Status.History[0].Version == 2
	})
}

func TestActionEndsAfterItsTimeout(t *testing.T) {
	t.Parallel()
	ns := namespace(t)
	hr := install(t, ns, nil)
	entered, release := flux.Hold(ns, "demo")
	defer release()
	patchSpec(t, hr, func(hr *fluxv2.HelmRelease) {
		hr.Spec.Timeout = &metav1.Duration{Duration: time.Second}
		hr.Spec.Values = raw(t, map[string]any{"replicas": 3})
	})
	<-entered
	await(t, hr, "give up on the upgrade", stalled)
	require.Equal(t, "failed", hr.Status.History[0].Status)
	require.Equal(t, int32(1), *etcdCluster(t, ns).Spec.Replicas, "nothing was written")
}
