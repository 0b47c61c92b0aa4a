package replay

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// volumeRecovery recreates a cluster from the volume of its only member, which no longer starts.
func volumeRecovery() scenario {
	spec := opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.RecoverFromQuorumLoss, BackupClassName: "etcd-s3"}
	d := request("volume", harness.Quick(1), nil, spec)
	await := d.await
	d.prepare = stopOnlyMember
	d.await = func(ctx context.Context, s *session) error {
		if err := confirmRecovery(ctx, s); err != nil {
			return err
		}
		return await(ctx, s)
	}
	return d
}

// confirmRecovery waits for the proposal, and names the member whose volume was read.
func confirmRecovery(ctx context.Context, s *session) error {
	r := &opsv1alpha1.EtcdOpsRequest{}
	err := wait.PollUntilContextTimeout(ctx, harness.Poll, time.Minute, true, func(ctx context.Context) (bool, error) {
		err := s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "c"}, r)
		return r.Status.Phase == opsv1alpha1.Proposed && len(r.Status.Volumes) == 1, err
	})
	if err != nil {
		return fmt.Errorf("no proposal: %w: %+v", err, r.Status)
	}
	confirmed := r.DeepCopy()
	confirmed.Spec.Member = r.Status.Volumes[0].Member
	return s.tenant.Client.Patch(ctx, confirmed, client.MergeFrom(r))
}

// stopOnlyMember stops etcd gracefully, so that its database has the same keys in every run.
func stopOnlyMember(ctx context.Context, s *session) {
	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(s.t, s.tenant.Client.List(ctx, members, client.InNamespace(s.tenant.Namespace)))
	member := &members.Items[0]
	name := member.Name
	stage.Inject(s.t, s.tenant, etcdoperator.Plan{HoldContainer: func(_, pod, _ string) bool { return pod == name }})
	pod := &corev1.Pod{Namespace: s.tenant.Namespace, Name: name}
	require.NoError(s.t, s.tenant.Client.Delete(ctx, pod))
	require.Eventually(s.t, func() bool {
		key := client.ObjectKeyFromObject(member)
		return s.tenant.Client.Get(ctx, key, pod) == nil && s.tenant.Client.Get(ctx, key, member) == nil &&
			len(pod.Status.ContainerStatuses) > 0 && pod.Status.ContainerStatuses[0].RestartCount > 0 &&
			!meta.IsStatusConditionTrue(member.Status.Conditions, etcdv1alpha2.ConditionReady)
	}, time.Minute, harness.Poll)
}

// After a recovery from a volume, all keys are back and no reader Pod is left.
func TestVolumeRecoveryDisturbedAtEachWrite(t *testing.T) {
	skipSlow(t)
	acquire(t).replay(t, volumeRecovery(), 1)
}
