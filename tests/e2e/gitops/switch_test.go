package gitops

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// A running release is switched to GitOps mode and back. Its EtcdCluster leaves the release and returns, and no member restarts.
func TestSwitchingModesRestartsNoMember(t *testing.T) {
	stage.Parallel(t, platform)
	tenant := install(t, "gitops-switch", values(1, false, nil))
	cluster, err := tenant.AwaitWhole(t.Context(), 1, 2*time.Minute)
	require.NoError(t, err)
	pods := podsOf(t, tenant)
	same := func(when string) *etcdv1alpha2.EtcdCluster {
		now, err := tenant.Cluster(t.Context())
		require.NoError(t, err, when)
		require.Equal(t, cluster.UID, now.UID, when)
		require.Nil(t, now.DeletionTimestamp, when)
		require.Equal(t, pods, podsOf(t, tenant), when)
		return now
	}

	require.NoError(t, tenant.SetValues(t.Context(), values(1, true, nil)))
	e := await(t, tenant, gitopsv1alpha1.Current, 1)
	annotated := same("switched over")
	require.Equal(t, "keep", annotated.Annotations["helm.sh/resource-policy"])
	require.Equal(t, "Automatic", annotated.Annotations["cozy-etcd.io/changes"], "commits are rolled out automatically")
	require.True(t, inRelease(t, tenant, "EtcdCluster"), "it stays in the release until the controller manages it")

	require.NoError(t, tenant.SetValues(t.Context(), values(1, true, map[string]any{"progressDeadlineSeconds": 1900})))
	await(t, tenant, gitopsv1alpha1.Current, e.Generation+1)
	require.EqualValues(t, 1900, *same("the next upgrade").Spec.ProgressDeadlineSeconds)
	require.Eventually(t, func() bool { return !inRelease(t, tenant, "EtcdCluster") }, time.Minute, harness.Poll)

	require.NoError(t, tenant.SetValues(t.Context(), values(1, false, map[string]any{"progressDeadlineSeconds": 1900})))
	awaitGone(t, tenant, &gitopsv1alpha1.Etcd{})
	require.True(t, inRelease(t, tenant, "EtcdCluster"))
	require.Eventually(t, func() bool {
		now, err := tenant.Cluster(t.Context())
		return err == nil && now.Annotations["cozy-etcd.io/changes"] == ""
	}, time.Minute, harness.Poll)
	same("switched back")

	require.NoError(t, tenant.DeleteRelease(t.Context()))
	awaitGone(t, tenant, &fluxv2.HelmRelease{})
	require.NoError(t, tenant.Client.Delete(t.Context(), same("uninstalled")))
}

// inRelease reports whether the latest revision of the release contains an object of the given kind.
func inRelease(t *testing.T, tenant *harness.Tenant, kind string) bool {
	t.Helper()
	release, err := tenant.Helm.Get(tenant.Namespace, harness.ReleaseName)
	require.NoError(t, err)
	return strings.Contains(release.Manifest, "\nkind: "+kind+"\n")
}
