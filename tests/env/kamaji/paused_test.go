package kamaji_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

func TestAPausedControlPlaneIsNotScaledAndEndedPodsRemain(t *testing.T) {
	s := start(t, kamaji.Unwatching)
	s.secrets(t)
	s.dataStore(t)
	tcp := s.tenant(t, "kube-a")
	name := strings.ReplaceAll(s.ns, "-", "_") + "_kube_a"
	require.Equal(t, []string{name, name}, []string{tcp.Status.Storage.Setup.Schema, tcp.Status.Storage.Setup.User})
	poll.Until(t, s.runningPods(t, "kube-a"), waitTimeout, pollInterval)
	patch := func(format string, args ...any) {
		mergePatch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...))
		require.NoError(t, cl.Patch(t.Context(), tcp, mergePatch))
	}

	patch(`{"metadata":{"annotations":{%q:""}},"spec":{"controlPlane":{"deployment":{"replicas":0}}}}`,
		kamaji.AnnotationPaused)
	ended := s.pods(t, "kube-a")[0]
	ended.Status.Phase = corev1.PodFailed
	require.NoError(t, cl.Status().Update(t.Context(), &ended))
	poll.Until(t, s.runningPods(t, "kube-a"), waitTimeout, pollInterval) // the Deployment replaces it, paused or not
	d := &appsv1.Deployment{}
	require.NoError(t, cl.Get(t.Context(), key(s.ns, "kube-a"), d))
	require.Equal(t, int32(2), *d.Spec.Replicas)

	patch(`{"metadata":{"annotations":{%q:null}}}`, kamaji.AnnotationPaused)
	poll.Until(t, func() error {
		if pods := s.pods(t, "kube-a"); len(pods) != 1 || pods[0].UID != ended.UID {
			return fmt.Errorf("%d Pods are left, and only the ended one should be", len(pods))
		}
		return nil
	}, waitTimeout, pollInterval)
}

func TestWithKonnectivityAChangeOfTheReplicasReplacesAllPods(t *testing.T) {
	s := start(t, kamaji.Unwatching)
	s.secrets(t)
	s.dataStore(t)
	tcp := s.tenant(t, "kube-a")
	// scale returns the Pods once they all have the new template.
	scale := func(replicas int) (pods []corev1.Pod) {
		patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:""}},"spec":{"controlPlane":{"deployment":{"replicas":%d}}}}`,
			kamaji.LabelKonnectivity, replicas)
		require.NoError(t, cl.Patch(t.Context(), tcp, client.RawPatch(types.MergePatchType, patch)))
		poll.Until(t, func() error {
			pods = s.pods(t, "kube-a")
			outdated := slices.ContainsFunc(pods, func(p corev1.Pod) bool {
				return p.Annotations["tests.cozy-etcd.io/server-count"] != strconv.Itoa(replicas)
			})
			if outdated || len(pods) != replicas {
				return fmt.Errorf("%d Pods, of which some are outdated: %t", len(pods), outdated)
			}
			return nil
		}, waitTimeout, pollInterval)
		return pods
	}
	first := scale(1)[0]
	for _, pod := range scale(2) {
		require.NotEqual(t, first.UID, pod.UID)
	}
}
