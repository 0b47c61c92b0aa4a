package faults

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// backUpAndRestore runs a backup and a restore, and returns the restore's final message.
func backUpAndRestore(t *testing.T, tenant *harness.Tenant) string {
	t.Helper()
	backUp(t, tenant, "b1")
	restore(t, tenant, "r1", nil)
	job, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.NoError(t, err)
	return job.Status.Message
}

// Old revisions in the backup are compacted after the restore, which can grow the database file beyond a quota that the data fits in. The
// tenant's next writes must still succeed.
func writesSucceedAfterRestore(t *testing.T) {
	ctx := t.Context()
	const quota = 8 << 20
	values := harness.Quick(1)
	values["quotaBackendBytes"] = quota
	tenant := stage.Tenant(t, platform, "room", time.Hour, values)
	c := stage.Login(t, tenant)
	large := strings.Repeat("x", 90_000)
	var puts, overwrites []clientv3.Op
	for i := range 76 {
		key := fmt.Sprintf("/registry/%02d", i)
		puts = append(puts, clientv3.OpPut(key, large))
		if i%2 == 0 {
			overwrites = append(overwrites, clientv3.OpPut(key, "small"))
		}
	}
	// Each commit leaves free pages, which count against the quota. Their number must not depend on the machine's speed.
	commit := func(ops []clientv3.Op) {
		_, err := c.Txn(ctx).Then(ops...).Commit()
		require.NoError(t, err)
		_, err = c.Defragment(ctx, c.Endpoints()[0])
		require.NoError(t, err)
	}
	for batch := range slices.Chunk(puts, 16) {
		commit(batch)
	}
	commit(overwrites)
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	backUpAndRestore(t, tenant)
	requireKeys(t, c, want)
	for i := range 20 {
		_, err := c.Put(ctx, fmt.Sprintf("/registry/new-%02d", i), large)
		require.NoError(t, err, "write %d", i)
	}
	s, err := c.Status(ctx, c.Endpoints()[0])
	require.NoError(t, err)
	require.Less(t, s.DbSize, int64(quota))
	require.Empty(t, s.Errors)
}

// The first member started from a snapshot. Its next Pod needs neither the snapshot nor the S3 credentials, and the Secret cannot be
// deleted until then.
func restoredMemberStartsWithoutSnapshot(t *testing.T) {
	ctx := t.Context()
	tenant := stage.Application(t, platform, "drained")
	c := stage.Login(t, tenant)
	want := write(t, c, "good")
	message := backUpAndRestore(t, tenant)

	inTenant := client.InNamespace(tenant.Namespace)
	members := &etcdv1alpha2.EtcdMemberList{}
	require.Eventually(t, func() bool {
		return platform.Client.List(ctx, members, inTenant) == nil && len(members.Items) == 1 && members.Items[0].Spec.Restore == nil
	}, time.Minute, harness.Poll, "spec.restore was not removed from the member")
	require.Contains(t, message, `Keep Secret "etcd-backup-credentials" until the Pod of member`)
	secret := &corev1.Secret{Namespace: tenant.Namespace, Name: "etcd-backup-credentials"}
	var err error
	require.Eventually(t, func() bool {
		err = platform.Client.Delete(ctx, secret, client.DryRunAll)
		return err != nil
	}, time.Minute, harness.Poll,
		"the admission policy did not start to protect the Secret")
	require.True(t, apierrors.IsForbidden(err), "%v", err)
	require.ErrorContains(t, err, "Delete that Pod first")

	replaced := func() {
		t.Helper()
		pod := &corev1.Pod{}
		key := client.ObjectKey{Namespace: tenant.Namespace, Name: members.Items[0].Name}
		require.NoError(t, platform.Client.Get(ctx, key, pod))
		previous := pod.UID
		require.NoError(t, platform.Client.Delete(ctx, pod))
		require.Eventually(t, func() bool {
			replaced := platform.Client.Get(ctx, key, pod) == nil && pod.UID != previous
			return replaced && len(pod.Status.ContainerStatuses) > 0 && pod.Status.ContainerStatuses[0].Ready
		}, waitTimeout, harness.Poll, "the member did not come back")
		require.Empty(t, pod.Spec.InitContainers)
		requireKeys(t, c, want)
	}
	replaced()
	require.Eventually(t, func() bool { err = platform.Client.Delete(ctx, secret); return err == nil }, time.Minute, harness.Poll,
		"the unused Secret could not be deleted")
	replaced()
}
