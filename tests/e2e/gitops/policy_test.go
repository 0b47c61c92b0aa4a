package gitops

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

func mergePatch(format string, args ...any) client.Patch {
	return client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...))
}

// The members exist only as objects: without spec.initialCluster, the operator starts no Pods for them.
func TestVersionPolicyChecksTheRunningVersions(t *testing.T) {
	const namespace = "version-policy"
	require.NoError(t, platform.Env.Namespace(t.Context(), namespace))
	user := platform.Client
	for i, c := range []struct {
		spec    string
		running []string // "" is a learner that has never started
		to      string
		refusal string
	}{
		{spec: "3.6.11", running: []string{"3.6.11"}, to: "3.5.26", refusal: "runs 3.6.11 and cannot move to 3.5.26"},
		{spec: "3.7.0", running: []string{"3.6.11"}, to: "3.8.0", refusal: "one minor version at a time"},
		{spec: "3.6.11", running: []string{"3.6.11", "3.6.5"}, to: "3.7.0", refusal: "3.6.11 or later first"},
		{spec: "3.5.26", running: []string{"3.5.25"}, to: "3.6.11", refusal: "3.5.26 or later first"},
		{spec: "3.7.0", running: []string{"3.7.0", "3.7.0"}, to: "3.6.11", refusal: "runs 3.7.0"},
		{spec: "3.7.0", running: []string{"3.6.11", ""}, to: "3.6.11"},
		{spec: "3.7.0", running: []string{"3.6.11", "3.7.0"}, to: "3.6.11"},
		{spec: "3.6.11", running: []string{"3.6.11"}, to: "3.7.0"},
	} {
		cluster := &etcdv1alpha2.EtcdCluster{Namespace: namespace, Name: fmt.Sprint("etcd-", i)}
		cluster.Spec.Version = c.spec
		cluster.Spec.Replicas = new(int32(0))
		require.NoError(t, user.Create(t.Context(), cluster))
		for j, version := range c.running {
			m := &etcdv1alpha2.EtcdMember{Namespace: namespace, Name: fmt.Sprint(cluster.Name, "-", j)}
			m.Spec.ClusterName = cluster.Name
			m.Spec.Version = c.spec
			require.NoError(t, user.Create(t.Context(), m))
			require.NoError(t, user.Status().Patch(t.Context(), m, mergePatch(`{"status":{"version":%q,"isVoter":%t}}`, version, version != "")))
		}
		require.NoError(t, user.Status().Patch(t.Context(), cluster, mergePatch(`{"status":{"clusterID":"1"}}`)))
		if strings.Join(c.running, " ") == "3.6.11 3.7.0" {
			require.NoError(t, user.Status().Patch(t.Context(), cluster, mergePatch(`{"status":{"conditions":[{"type":"MixedVersions",
				"status":"True","reason":"UpgradeIncomplete","message":"","lastTransitionTime":"2026-01-01T00:00:00Z"}]}}`)))
		}
		require.EventuallyWithT(t, func(ct *assert.CollectT) { // the API server reads the members from a cache
			set := func(version string) error {
				return user.Patch(t.Context(), cluster.DeepCopy(), mergePatch(`{"spec":{"version":%q}}`, version), client.DryRunAll)
			}
			require.Error(ct, set("4.0.0"))
			if err := set(c.to); c.refusal != "" {
				require.ErrorContains(ct, err, c.refusal)
			} else {
				require.NoError(ct, err)
			}
		}, 30*time.Second, harness.Poll, "%+v", c)
		require.NoError(t, user.Delete(t.Context(), cluster))
	}
}
