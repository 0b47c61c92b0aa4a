package kamaji_test

import (
	"fmt"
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
