package gitops

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// values returns the chart values of a small tenant; gitops enables GitOps mode.
func values(replicas int, gitops bool, more map[string]any) map[string]any {
	v := harness.Quick(replicas)
	v["gitops"] = map[string]any{"enabled": gitops}
	maps.Copy(v, more)
	return v
}

func install(t *testing.T, namespace string, v map[string]any) *harness.Tenant {
	t.Helper()
	tenant, err := platform.InstallTenant(t.Context(), namespace, time.Hour, v)
	require.NoError(t, err)
	t.Cleanup(func() { _ = tenant.Uninstall(context.Background()) })
	return tenant
}

// changeTimeout is enough for a rolling update or a recreation on a busy machine.
const changeTimeout = 10 * time.Minute

// await waits until the Etcd has at least the given generation, and the controller reports the wanted status for it.
func await(t *testing.T, tenant *harness.Tenant, want gitopsv1alpha1.ChangeRequestStatus, generation int64) *gitopsv1alpha1.Etcd {
	t.Helper()
	e := &gitopsv1alpha1.Etcd{}
	err := tenant.Await(t.Context(), harness.ReleaseName, e, changeTimeout, func() bool {
		return e.Generation >= generation && e.Status.ObservedGeneration == e.Generation && e.Status.GitOps.ChangeRequestStatus == want
	})
	require.NoError(t, err, "%+v", e.Status)
	return e
}

// awaitReason waits until the Ready condition of the current generation has the reason, and its message contains text.
func awaitReason(t *testing.T, tenant *harness.Tenant, reason, text string) *gitopsv1alpha1.Etcd {
	t.Helper()
	e := &gitopsv1alpha1.Etcd{}
	err := tenant.Await(t.Context(), harness.ReleaseName, e, changeTimeout, func() bool {
		c := meta.FindStatusCondition(e.Status.Conditions, "Ready")
		isCurrent := c != nil && c.ObservedGeneration == e.Generation
		return isCurrent && c.Reason == reason && strings.Contains(c.Message, text)
	})
	release := &fluxv2.HelmRelease{}
	_ = tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(e), release)
	require.NoError(t, err, "the Etcd: %+v\nits release: %+v", e.Status.Conditions, release.Status.Conditions)
	return e
}

// commit edits the Etcd without the chart.
func commit(t *testing.T, tenant *harness.Tenant, change func(*gitopsv1alpha1.Etcd)) error {
	t.Helper()
	e := &gitopsv1alpha1.Etcd{}
	require.NoError(t, tenant.Client.Get(t.Context(), types.NamespacedName{Namespace: tenant.Namespace, Name: harness.ReleaseName}, e))
	before := e.DeepCopy()
	change(e)
	return tenant.Client.Patch(t.Context(), e, client.MergeFrom(before))
}

func ready(e *gitopsv1alpha1.Etcd) (reason, message string) {
	c := meta.FindStatusCondition(e.Status.Conditions, "Ready")
	return c.Reason, c.Message
}

func membersOf(t *testing.T, tenant *harness.Tenant) []etcdv1alpha2.EtcdMember {
	t.Helper()
	list := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, tenant.Client.List(t.Context(), list, client.InNamespace(tenant.Namespace)))
	return list.Items
}

// podsOf returns the UIDs of the member Pods. A changed UID means a restart.
func podsOf(t *testing.T, tenant *harness.Tenant) []types.UID {
	t.Helper()
	pods := &corev1.PodList{}
	require.NoError(t, tenant.Client.List(t.Context(), pods, client.InNamespace(tenant.Namespace), client.HasLabels{etcdv1alpha2.LabelRole}))
	var all []types.UID
	for _, pod := range pods.Items {
		all = append(all, pod.UID)
	}
	slices.Sort(all)
	return all
}

// The lifecycle of an etcd in GitOps mode: it is created, changed in one commit, given invalid changes, restored, and orphaned.
func TestAnEtcdFollowsGit(t *testing.T) {
	stage.Parallel(t, platform)
	tenant := install(t, "gitops-life", values(3, true, map[string]any{"version": "3.6.11"}))
	first := await(t, tenant, gitopsv1alpha1.Current, 1)
	require.Eventually(t, func() bool {
		return await(t, tenant, gitopsv1alpha1.Current, 1).Status.ReadyMembers == 3
	}, time.Minute, harness.Poll, "the Etcd mirrors the status of the EtcdCluster")
	require.Empty(t, first.Status.GitOps.Generations)
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.Empty(t, cluster.OwnerReferences)

	// More memory and members, a smaller quota and another version in one commit.
	changed := map[string]any{"replicas": 5, "version": "3.6.18", "resources": map[string]any{"memory": "700Mi"}, "quotaBackendBytes": "1Gi"}
	require.NoError(t, tenant.SetValues(t.Context(), values(3, true, changed)))
	second := await(t, tenant, gitopsv1alpha1.Current, first.Generation+1)
	require.Len(t, second.Status.GitOps.Generations, 1)
	require.Equal(t, second.Generation, second.Status.GitOps.Generations[0].Generation)
	var order []opsv1alpha1.Type
	for _, r := range second.Status.GitOps.Generations[0].Requests {
		order = append(order, r.Type)
		require.Equal(t, opsv1alpha1.Successful, r.Phase)
	}
	require.Equal(t,
		[]opsv1alpha1.Type{opsv1alpha1.VerticalScaling, opsv1alpha1.Reconfigure, opsv1alpha1.HorizontalScaling, opsv1alpha1.UpdateVersion}, order)
	require.Len(t, membersOf(t, tenant), 5)
	for _, m := range membersOf(t, tenant) {
		require.Equal(t, "3.6.18", m.Status.Version)
		require.Equal(t, "700Mi", m.Spec.Resources.Limits.Memory().String())
	}

	requireInvalidChangesRefused(t, tenant, second)
	requireRestores(t, tenant)

	before := podsOf(t, tenant)
	require.NoError(t, tenant.Uninstall(t.Context()))
	awaitGone(t, tenant, &fluxv2.HelmRelease{})
	awaitGone(t, tenant, &gitopsv1alpha1.Etcd{})
	require.Equal(t, before, podsOf(t, tenant), "the etcd outlives its release")
	cluster, err = tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.NoError(t, tenant.Client.Delete(t.Context(), cluster))
}

// requireInvalidChangesRefused edits the Etcd directly, because the chart would reject these values itself.
func requireInvalidChangesRefused(t *testing.T, tenant *harness.Tenant, good *gitopsv1alpha1.Etcd) {
	t.Helper()
	edit := func(change func(*gitopsv1alpha1.Etcd)) error { return commit(t, tenant, change) }
	require.ErrorContains(t, edit(func(e *gitopsv1alpha1.Etcd) {
		e.Spec.Auth = &etcdv1alpha2.AuthSpec{Enabled: true}
	}), "needs spec.auth.rootCredentialsSecretRef", "the EtcdCluster's validation rules apply")
	require.NoError(t, edit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Storage.Size.Set(1 << 30) }))
	awaitReason(t, tenant, gitopsv1alpha1.ReasonVolumeShrinks, "1Gi is less than")

	// An unreachable version is refused. The EtcdCluster must not keep it, or the next new member would be created with it.
	require.NoError(t, edit(func(e *gitopsv1alpha1.Etcd) {
		e.Spec.Version = "3.8.0"
		e.Spec.Storage = good.Spec.Storage
	}))
	refused := await(t, tenant, gitopsv1alpha1.Failed, good.Generation+1)
	reason, message := ready(refused)
	require.Equal(t, gitopsv1alpha1.ReasonSpecRefused, reason)
	require.Contains(t, message, "one minor version at a time")
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.Equal(t, "3.6.18", cluster.Spec.Version)

	// Removing the options restores the operator's defaults. Three members are enough from here on.
	require.NoError(t, edit(func(e *gitopsv1alpha1.Etcd) {
		e.Spec.Version = "3.6.18"
		e.Spec.Options = nil
		e.Spec.Replicas = ptr.To[int32](3)
	}))
	await(t, tenant, gitopsv1alpha1.Current, refused.Generation+1)
	cluster, err = tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.Nil(t, cluster.Spec.Options)
	for _, m := range membersOf(t, tenant) {
		require.Nil(t, m.Spec.Options)
	}
}

// requireRestores restores a Backup. The Etcd is paused meanwhile, and manages the new EtcdCluster afterwards.
func requireRestores(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	c, err := tenant.DataStoreClient(t.Context())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	require.NoError(t, harness.Write(t.Context(), c, "/registry", "good", 20))
	_, err = tenant.Backup(t.Context(), "b")
	require.NoError(t, err)
	_, err = tenant.AwaitBackup(t.Context(), "b", time.Minute)
	require.NoError(t, err)
	want, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)
	require.NoError(t, harness.Write(t.Context(), c, "/registry", "bad", 20))
	old, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	_, err = tenant.Restore(t.Context(), "r", "b", nil)
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(t.Context(), "r", 3*time.Minute)
	require.NoError(t, err)
	got, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	require.Eventually(t, func() bool {
		e := await(t, tenant, gitopsv1alpha1.Current, 1)
		return e.Status.GitOps.ClusterUID != "" && e.Status.GitOps.ClusterUID != old.UID
	}, 2*time.Minute, harness.Poll)
}

func awaitGone(t *testing.T, tenant *harness.Tenant, o client.Object) {
	t.Helper()
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(tenant.Client.Get(t.Context(), types.NamespacedName{Namespace: tenant.Namespace, Name: harness.ReleaseName},
			o))
	}, changeTimeout, harness.Poll, "%T", o)
}
