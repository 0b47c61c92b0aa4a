package opsrequest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func newTenant(t *testing.T, namespace string, replicas int, values map[string]any) *harness.Tenant {
	t.Helper()
	tenant, err := platform.InstallTenant(t.Context(), namespace, time.Hour, values)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, tenant.Uninstall(context.Background())) })
	if _, err = tenant.AwaitWhole(t.Context(), int32(replicas), 6*time.Minute); err != nil {
		release := &fluxv2.HelmRelease{}
		_ = tenant.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: harness.ReleaseName}, release)
		require.NoError(t, err, "%+v", release.Status.Conditions)
	}
	return tenant
}

func request(
	t *testing.T, tenant *harness.Tenant, opType opsv1alpha1.Type, edits ...func(*opsv1alpha1.EtcdOpsRequest),
) *opsv1alpha1.EtcdOpsRequest {
	t.Helper()
	r := &opsv1alpha1.EtcdOpsRequest{
		Namespace: tenant.Namespace, GenerateName: "ops-",
		Spec: opsv1alpha1.EtcdOpsRequestSpec{ClusterRef: corev1.LocalObjectReference{Name: harness.ReleaseName}, Type: opType},
	}
	for _, edit := range edits {
		edit(r)
	}
	require.NoError(t, tenant.Client.Create(t.Context(), r))
	return r
}

func await(t *testing.T, tenant *harness.Tenant, r *opsv1alpha1.EtcdOpsRequest, phase opsv1alpha1.Phase) {
	t.Helper()
	err := tenant.Await(t.Context(), r.Name, r, 4*time.Minute, func() bool { return r.Status.Phase.Terminal() && len(r.Finalizers) == 0 })
	require.NoError(t, err, "%+v", r.Status)
	require.Equal(t, phase, r.Status.Phase, "%+v", r.Status)
}

// writer puts a key every 40 ms and counts the writes that etcd acknowledged.
type writer struct {
	acked, refused atomic.Int64
	gap            atomic.Int64 // the longest time without an acknowledged write, in ms
	done           chan struct{}
}

func write(t *testing.T, c *clientv3.Client, stop <-chan struct{}) *writer {
	w := &writer{done: make(chan struct{})}
	go func() {
		defer close(w.done)
		last := time.Now()
		for i := int64(0); ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(40 * time.Millisecond):
			}
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_, err := c.Put(ctx, fmt.Sprintf("/written/%06d", w.acked.Load()), "v")
			cancel()
			if err != nil {
				w.refused.Add(1)
				continue
			}
			w.acked.Add(1)
			w.gap.Store(max(w.gap.Load(), time.Since(last).Milliseconds()))
			last = time.Now()
		}
	}()
	return w
}

// A chart upgrade changes only the EtcdCluster. Requests roll out its version, memory and options to the members, and no write is lost.
func TestRequestsRollOutChanges(t *testing.T) {
	controller := stage.Parallel(t, platform)
	values := harness.Quick(3)
	values["version"] = "3.6.11"
	tenant := newTenant(t, "ops-roll", 3, values)
	c, err := tenant.DataStoreClient(t.Context())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()

	values["version"] = "3.6.18"
	values["resources"] = map[string]any{"memory": "700Mi"}
	require.NoError(t, tenant.SetValues(t.Context(), values))
	require.NoError(t, wait.PollUntilContextTimeout(t.Context(), harness.Poll, time.Minute, true,
		func(ctx context.Context) (bool, error) {
			cluster, err := tenant.Cluster(ctx)
			return err == nil && cluster.Spec.Version == "3.6.18", err
		}))

	stop := make(chan struct{})
	w := write(t, c, stop)
	for _, opType := range []opsv1alpha1.Type{opsv1alpha1.VerticalScaling, opsv1alpha1.UpdateVersion, opsv1alpha1.Restart} {
		began := time.Now()
		r := request(t, tenant, opType)
		await(t, tenant, r, opsv1alpha1.Successful)
		require.Equal(t, "3/3", r.Status.Done)
		t.Logf("%s: 3 members in %s", opType, time.Since(began).Round(100*time.Millisecond))
		for _, m := range membersOf(t, tenant) {
			stage.RequireActions(t, controller, r, string(opType), "Evict Pod ops-roll/"+m.Name)
		}
	}
	require.NotRegexp(t, "Reconciler error.*the object has been modified", controller.LogTail(1<<24), "a conflict is not an error")
	close(stop)
	<-w.done
	t.Logf("%d writes acknowledged, %d refused, longest gap %d ms", w.acked.Load(), w.refused.Load(), w.gap.Load())

	read, err := c.Get(t.Context(), "/written/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	require.NoError(t, err)
	require.GreaterOrEqual(t, read.Count, w.acked.Load(), "an acknowledged write is lost")
	for _, m := range membersOf(t, tenant) {
		require.Equal(t, "3.6.18", m.Status.Version)
		require.Empty(t, m.Annotations[opsv1alpha1.AnnotationUnderWay])
	}
	pods := &corev1.PodList{}
	require.NoError(t, tenant.Client.List(t.Context(), pods, client.InNamespace(tenant.Namespace), client.HasLabels{etcdv1alpha2.LabelRole}))
	require.Len(t, pods.Items, 3)
	for _, pod := range pods.Items {
		require.Equal(t, "700Mi", pod.Spec.Containers[0].Resources.Limits.Memory().String())
	}
	r := request(t, tenant, opsv1alpha1.UpdateVersion)
	await(t, tenant, r, opsv1alpha1.Successful)
	require.Nil(t, r.Status.StartedAt, "there was nothing to do")
}

// By default, changes are rolled out without a manual request.
func TestUpgradeIsRolledOutAutomatically(t *testing.T) {
	stage.Parallel(t, platform)
	values := harness.Quick(3)
	delete(values, "changes")
	values["version"] = "3.6.11"
	tenant := newTenant(t, "ops-auto", 3, values)
	restarts, err := harness.CountRestarts(t.Context(), tenant.Client, tenant.Namespace)
	require.NoError(t, err)
	values["version"] = "3.6.18"
	values["quotaBackendBytes"] = "700Mi"
	require.NoError(t, tenant.SetValues(t.Context(), values))
	require.NoError(t, wait.PollUntilContextTimeout(t.Context(), harness.Poll, 4*time.Minute, true,
		func(context.Context) (bool, error) {
			for _, m := range membersOf(t, tenant) {
				if m.Status.Version != "3.6.18" || m.Annotations[opsv1alpha1.AnnotationUnderWay] != "" {
					return false, nil
				}
			}
			return true, nil
		}))
	list := &opsv1alpha1.EtcdOpsRequestList{}
	require.NoError(t, tenant.Client.List(t.Context(), list, client.InNamespace(tenant.Namespace)))
	require.Len(t, list.Items, 2, "one for the options and one for the version")
	require.Equal(t, []int{1, 1, 1}, slices.Collect(maps.Values(restarts())), "each member restarts once for both")
}

// A proposed request changes nothing until it is approved.
func TestProposedRequestWaitsForApproval(t *testing.T) {
	stage.Parallel(t, platform)
	tenant := newTenant(t, "ops-manual", 3, harness.Quick(3))
	before := membersOf(t, tenant)
	values := harness.Quick(3)
	values["resources"] = map[string]any{"memory": "700Mi"}
	require.NoError(t, tenant.SetValues(t.Context(), values))
	r := &opsv1alpha1.EtcdOpsRequest{}
	list := &opsv1alpha1.EtcdOpsRequestList{}
	err := wait.PollUntilContextTimeout(t.Context(), harness.Poll, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		err := tenant.Client.List(ctx, list, client.InNamespace(tenant.Namespace))
		if len(list.Items) == 1 {
			r = &list.Items[0]
		}
		return r.Status.Phase == opsv1alpha1.Proposed, err
	})
	require.NoError(t, err, "%+v", list.Items)
	require.Contains(t, r.Status.Message, before[0].Name)
	t.Log(r.Status.Message)
	await(t, tenant, request(t, tenant, opsv1alpha1.Restart), opsv1alpha1.Successful)
	for _, m := range membersOf(t, tenant) {
		require.NotEqual(t, "700Mi", m.Spec.Resources.Limits.Memory().String(), "the change is not approved yet")
	}
	change := r.DeepCopy()
	metav1.SetMetaDataAnnotation(&change.ObjectMeta, opsv1alpha1.AnnotationApproved, "true")
	require.NoError(t, tenant.Client.Patch(t.Context(), change, client.MergeFrom(r)))
	await(t, tenant, r, opsv1alpha1.Successful)
}

func membersOf(t *testing.T, tenant *harness.Tenant) []etcdv1alpha2.EtcdMember {
	t.Helper()
	list := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, tenant.Client.List(t.Context(), list, client.InNamespace(tenant.Namespace)))
	return list.Items
}

// A database that was full of since-compacted revisions accepts writes again after a defragmentation.
func TestDefragmentFreesSpace(t *testing.T) {
	stage.Parallel(t, platform)
	values := harness.Quick(3)
	values["quotaBackendBytes"] = "16Mi"
	tenant := newTenant(t, "ops-defrag", 3, values)
	c, err := tenant.DataStoreClient(t.Context())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	large := strings.Repeat("x", 1<<20)
	revision := int64(0)
	for i := 0; err == nil; i++ {
		var put *clientv3.PutResponse
		if put, err = c.Put(t.Context(), fmt.Sprintf("/large/%03d", i%4), large); err == nil {
			revision = put.Header.Revision
		}
		require.Less(t, i, 100)
	}
	require.ErrorContains(t, err, "database space exceeded")
	_, err = c.Compact(t.Context(), revision, clientv3.WithCompactPhysical())
	require.NoError(t, err)
	awaitReady(t, tenant, 0)
	await(t, tenant, request(t, tenant, opsv1alpha1.Defragment), opsv1alpha1.Successful)
	awaitWritable(t, tenant, c, 3)
}

// An update to a version without an image stops at the first member, which is rolled back.
func TestMemberThatDoesNotStartIsRolledBack(t *testing.T) {
	stage.Parallel(t, platform)
	tenant := newTenant(t, "ops-bad", 3, harness.Quick(3))
	before := membersOf(t, tenant)[0].Spec.Version
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	change := cluster.DeepCopy()
	for _, version := range []string{"3.8.0", "3.5.26", "4.0.0"} {
		change.Spec.Version = version
		require.ErrorContains(t, tenant.Client.Patch(t.Context(), change.DeepCopy(), client.MergeFrom(cluster)), "one minor version at a time",
			version)
	}
	change.Spec.Version = "3.6.99"
	require.NoError(t, tenant.Client.Patch(t.Context(), change, client.MergeFrom(cluster)))
	r := request(t, tenant, opsv1alpha1.UpdateVersion, func(r *opsv1alpha1.EtcdOpsRequest) {
		r.Spec.Timeout = &metav1.Duration{Duration: 15 * time.Second}
	})
	await(t, tenant, r, opsv1alpha1.Failed)
	require.Contains(t, r.Status.Message, "and was rolled back")
	require.Contains(t, r.Status.Message, "Cause: ")
	for _, m := range membersOf(t, tenant) {
		require.Equal(t, before, m.Spec.Version)
	}
	_, err = tenant.AwaitWhole(t.Context(), 3, time.Minute)
	require.NoError(t, err)
}
