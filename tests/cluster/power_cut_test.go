package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// Two of three volumes are destroyed, and the third member's node is power-cycled. The keys written after the last Backup come back.
func TestPowerCut(t *testing.T) {
	c := connect(t)
	node := setting("NODE", "")
	if node == "" || setting("STOP_NODE", "") == "" || setting("START_NODE", "") == "" {
		t.Skip("needs NODE, STOP_NODE and START_NODE")
	}
	tn := c.install(t, map[string]any{"changes": "Off"})
	members := tn.members()
	i := slices.IndexFunc(members, func(p corev1.Pod) bool { return p.Spec.NodeName == node })
	require.NotEqual(t, -1, i, "no member runs on node %s", node)
	survivor := members[i].Name
	tn.backUpThenChange(tn)
	tn.put("last", "") // a member stores the commit index with the next entry, so only this write may be lost
	eventually(t, "the survivor to have all writes", func(ctx context.Context) error {
		return tn.onMember(ctx, survivor, func(etcd *clientv3.Client) error {
			_, err := etcd.Get(ctx, "last")
			return err
		})
	})

	powerOn := sync.OnceFunc(func() { stopNode(t, c, false) })
	t.Cleanup(powerOn)
	stopNode(t, c, true)
	for _, m := range slices.Delete(members, i, i+1) {
		tn.destroyVolume(m.Name)
	}
	powerOn()
	eventually(t, "the survivor to start again", func(ctx context.Context) error {
		pod := &corev1.Pod{}
		if err := tn.Get(ctx, tn.key(survivor), pod); err != nil {
			return err
		}
		restarted := func(s corev1.ContainerStatus) bool { return s.RestartCount > 0 && s.State.Running != nil }
		return unless(slices.ContainsFunc(pod.Status.ContainerStatuses, restarted), "%+v", pod.Status.ContainerStatuses)
	})

	namespace := &corev1.Namespace{Name: tn.namespace}
	tn.patch(namespace, `{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"restricted"}}}`)
	class := setting("BACKUP_CLASS", "etcd-s3")
	j := tn.request(opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.RecoverFromQuorumLoss, BackupClassName: class})
	proposal := tn.await(j, func(p progress) bool {
		return p.reason == opsv1alpha1.ReasonProposed || p.reason == opsv1alpha1.ReasonNobodyAnswers
	})
	confirmation := fmt.Sprintf(`{"spec":{"member":%q}}`, survivor)
	require.Contains(t, proposal.message, confirmation)
	require.Contains(t, proposal.message, "read from its volume, and 0 committed entries exist only in its write-ahead log")
	require.Equal(t, 1, strings.Count(proposal.message, "at revision"), "the other volumes have no data")
	tn.patch(namespace, `{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":null}}}`)

	tn.patch(&opsv1alpha1.EtcdOpsRequest{ObjectMeta: tn.meta(j.name)}, confirmation)
	tn.mustSucceed(j)
	tn.awaitHealthy()
	tn.checkData(tn, false)
	readers := &corev1.PodList{}
	require.NoError(t, tn.List(t.Context(), readers, client.InNamespace(tn.namespace), client.HasLabels{opsv1alpha1.LabelVolumeReader}))
	require.Empty(t, readers.Items)
}

// destroyVolume deletes a member's claim, and keeps its Pod from running again, as if its node and disk were gone.
func (tn *tenant) destroyVolume(member string) {
	tn.t.Helper()
	claim := &corev1.PersistentVolumeClaim{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key("data-"+member), claim))
	require.NoError(tn.t, tn.Delete(tn.t.Context(), claim))
	makePending(&cell{tenant: tn, member: member})
	eventually(tn.t, "the claim of member "+member+" to be deleted", func(ctx context.Context) error {
		now := &corev1.PersistentVolumeClaim{}
		err := tn.Get(ctx, tn.key(claim.Name), now)
		replaced := err == nil && now.UID != claim.UID
		return unless(apierrors.IsNotFound(err) || replaced, "it still exists (%v)", err)
	})
}
