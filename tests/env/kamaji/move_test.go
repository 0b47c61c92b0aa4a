package kamaji_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

func TestAMoveWithoutAnAPIServerBlocksAllChanges(t *testing.T) {
	s := start(t, kamaji.Current)
	s.secrets(t)
	s.dataStore(t)
	other := s.newDataStore()
	other.Name += "-other"
	require.NoError(t, cl.Create(t.Context(), other))
	t.Cleanup(func() { drop(other) })
	tcp := s.tenant(t, "kube-a")
	poll.Until(t, s.runningPods(t, "kube-a"), waitTimeout, pollInterval)
	set := func(dataStore string, replicas int) {
		const spec = `{"spec":{"dataStore":%q,"controlPlane":{"deployment":{"replicas":%d}}}}`
		patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, spec, dataStore, replicas))
		require.NoError(t, cl.Patch(t.Context(), tcp, patch))
	}

	set(s.ns, 0)
	require.Eventually(t, func() bool { return len(s.pods(t, "kube-a")) == 0 }, waitTimeout, pollInterval)
	set(other.Name, 2)
	isBlocked := func() bool { return strings.Contains(s.fake.TenantError(s.ns, "kube-a"), "needs an API server") }
	require.Eventually(t, isBlocked, waitTimeout, pollInterval)
	require.Empty(t, s.pods(t, "kube-a"))

	set(s.ns, 2)
	poll.Until(t, s.runningPods(t, "kube-a"), waitTimeout, pollInterval)
}
