package opsrequest

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// All members lose power, and two lose their volumes. The third starts again, but does not respond without a quorum. The request reads
// the volumes, and recovers the keys that the last Backup lacks.
func TestRecoverFromAVolumeAfterAPowerCut(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := newTenant(t, "ops-power-cut", 3, harness.Quick(3))
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(ctx, c, "/registry", "before", 10))
	stage.Backup(t, tenant, "last")
	require.NoError(t, harness.Write(ctx, c, "/registry", "after", 30))
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	survivor := membersOf(t, tenant)[1].Name
	// A member stores the commit index with the next entry, so only this last write may be lost.
	last, err := c.Put(ctx, "last", "")
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		revisions, err := tenant.Revisions(ctx)
		return err == nil && revisions[survivor] == last.Header.Revision
	}, time.Minute, harness.Poll)
	cutPower(t, tenant, survivor)

	watcher, err := client.NewWithWatch(platform.Config, client.Options{Scheme: env.Scheme()})
	require.NoError(t, err)
	readers := []client.ListOption{client.InNamespace(tenant.Namespace), client.HasLabels{opsv1alpha1.LabelVolumeReader}}
	events, err := watcher.Watch(ctx, &corev1.PodList{}, readers...)
	require.NoError(t, err)
	defer events.Stop()
	requireNoReaders := func() {
		pods := &corev1.PodList{}
		require.NoError(t, tenant.Client.List(ctx, pods, readers...))
		require.Empty(t, pods.Items)
	}

	r := request(t, tenant, opsv1alpha1.RecoverFromQuorumLoss, func(r *opsv1alpha1.EtcdOpsRequest) { r.Spec.BackupClassName = "etcd-s3" })
	require.NoError(t, wait.PollUntilContextTimeout(ctx, harness.Poll, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		err := tenant.Client.Get(ctx, client.ObjectKeyFromObject(r), r)
		return r.Status.Phase == opsv1alpha1.Proposed && len(r.Status.Volumes) == 3, err
	}), "%+v", r)
	t.Log(r.Status.Message)
	require.Contains(t, r.Status.Message, `{"spec":{"member":"`+survivor+`"}}`)
	require.Regexp(t, `committed entr\w+ exists? only in its write-ahead log`, r.Status.Message)
	for _, v := range r.Status.Volumes {
		require.Equal(t, v.Member == survivor, v.Revision > 0, "%+v", v)
	}
	requireNoReaders()
	require.Empty(t, r.Finalizers)

	confirmed := r.DeepCopy()
	confirmed.Spec.Member = survivor
	require.NoError(t, tenant.Client.Patch(ctx, confirmed, client.MergeFrom(r)))
	created := <-events.ResultChan()
	require.Equal(t, watch.Added, created.Type)
	t.Run("policy", func(t *testing.T) { testReaderPolicy(t, created.Object.(*corev1.Pod)) })
	await(t, tenant, r, opsv1alpha1.Successful)
	requireNoReaders()
	require.Len(t, r.Status.Volumes, 3, "the status keeps what was read")
	_, err = tenant.AwaitWhole(ctx, 3, 2*time.Minute)
	require.NoError(t, err)
	got, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	delete(got, "last")
	require.Empty(t, want.Diff(got))
}

// cutPower kills all members, empties the volumes of all but one, and lets only that one start again.
func cutPower(t *testing.T, tenant *harness.Tenant, survivor string) {
	t.Helper()
	lost := map[string]bool{}
	for _, m := range membersOf(t, tenant) {
		lost[m.Name] = m.Name != survivor
	}
	stage.Inject(t, tenant, etcdoperator.Plan{HoldContainer: func(_, pod, _ string) bool { return lost[pod] }})
	for name := range lost {
		require.NoError(t, platform.Operator.KillMember(tenant.Namespace, name))
	}
	for name := range lost {
		if !lost[name] {
			continue
		}
		claim := &corev1.PersistentVolumeClaim{}
		volume := &corev1.PersistentVolume{}
		require.NoError(t, tenant.Client.Get(t.Context(), client.ObjectKey{Namespace: tenant.Namespace, Name: "data-" + name}, claim))
		require.NoError(t, tenant.Client.Get(t.Context(), client.ObjectKey{Name: claim.Spec.VolumeName}, volume))
		data := filepath.Join(volume.Spec.HostPath.Path, "etcd")
		require.DirExists(t, data)
		require.NoError(t, os.RemoveAll(data))
	}
	require.Eventually(t, func() bool {
		pod := &corev1.Pod{Namespace: tenant.Namespace, Name: survivor}
		err := tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(pod), pod)
		return err == nil && pod.Status.ContainerStatuses[0].RestartCount > 0 && pod.Status.ContainerStatuses[0].State.Running != nil
	}, time.Minute, harness.Poll)
}
