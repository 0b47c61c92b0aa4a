package faults

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// backUpAndRestore does both, to the end, and returns what the restore says then.
func backUpAndRestore(t *testing.T, tenant *harness.Tenant) string {
	t.Helper()
	backUp(t, tenant, "b1")
	restore(t, tenant, "r1", nil)
	job, err := tenant.AwaitRestore(t.Context(), "r1", patience)
	require.NoError(t, err)
	return job.Status.Message
}

// What was overwritten before the backup is deleted after the restore, which lets the database file outgrow a quota that the data fit. The tenant's next write
// must not be the one to find out.
func theFirstWritesAfterARestore(t *testing.T) {
	ctx := t.Context()
	const quota = 8 << 20
	values := harness.Quick(1)
	values["quotaBackendBytes"] = quota
	tenant := stage.Tenant(t, platform, "room", time.Hour, values)
	c := stage.Login(t, tenant)
	large := strings.Repeat("x", 90_000)
	for i := range 76 {
		_, err := c.Put(ctx, fmt.Sprintf("/registry/%02d", i), large)
		require.NoError(t, err)
	}
	for i := 0; i < 76; i += 2 {
		_, err := c.Put(ctx, fmt.Sprintf("/registry/%02d", i), "small")
		require.NoError(t, err)
	}
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	backUpAndRestore(t, tenant)
	holds(t, c, want)
	for i := range 20 {
		_, err := c.Put(ctx, fmt.Sprintf("/registry/new-%02d", i), large)
		require.NoError(t, err, "write %d", i)
	}
	s, err := c.Status(ctx, c.Endpoints()[0])
	require.NoError(t, err)
	require.Less(t, s.DbSize, int64(quota))
	require.Empty(t, s.Errors)
}

// The first member came out of a snapshot. Its next Pod needs neither that nor the Secret that opens it, and the Secret cannot go before.
func aRestoredMemberStartsWithoutItsSnapshot(t *testing.T) {
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "drained", time.Hour, harness.Quick(1))
	c := stage.Login(t, tenant)
	want := write(t, c, "good")
	said := backUpAndRestore(t, tenant)

	inTenant := client.InNamespace(tenant.Namespace)
	members := &etcdv1alpha2.EtcdMemberList{}
	require.Eventually(t, func() bool {
		return platform.Client.List(ctx, members, inTenant) == nil && len(members.Items) == 1 && members.Items[0].Spec.Restore == nil
	}, time.Minute, 100*time.Millisecond, "the member does not let go of its snapshot")
	require.Contains(t, said, `Keep Secret "etcd-backup-credentials" until the Pod of member`)
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: tenant.Namespace, Name: "etcd-backup-credentials"}}
	var err error
	require.Eventually(t, func() bool { err = platform.Client.Delete(ctx, secret, client.DryRunAll); return err != nil }, time.Minute, 100*time.Millisecond,
		"the API server learns of a Pod a moment after it is made")
	require.True(t, apierrors.IsForbidden(err), "%v", err)
	require.ErrorContains(t, err, "Delete that Pod first")

	replaced := func() {
		t.Helper()
		pod := &corev1.Pod{}
		key := client.ObjectKey{Namespace: tenant.Namespace, Name: members.Items[0].Name}
		require.NoError(t, platform.Client.Get(ctx, key, pod))
		former := pod.UID
		require.NoError(t, platform.Client.Delete(ctx, pod))
		require.Eventually(t, func() bool {
			return platform.Client.Get(ctx, key, pod) == nil && pod.UID != former && len(pod.Status.ContainerStatuses) > 0 && pod.Status.ContainerStatuses[0].Ready
		}, patience, 100*time.Millisecond, "the member does not come back")
		require.Empty(t, pod.Spec.InitContainers)
		holds(t, c, want)
	}
	replaced()
	require.Eventually(t, func() bool { err = platform.Client.Delete(ctx, secret); return err == nil }, time.Minute, 100*time.Millisecond, "nobody needs the Secret any more")
	replaced()
}
