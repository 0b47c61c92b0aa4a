package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// TestClaimOfTheOnlyMember deletes the claim of an etcd's only member, and then ends its Pod. The operator deletes an
// ended Pod, and with it goes the claim. The volume must stay.
func TestClaimOfTheOnlyMember(t *testing.T) {
	c := connect(t)
	tn := c.install(t, map[string]any{"replicas": 1})
	pod := tn.members()[0]
	claim := &corev1.PersistentVolumeClaim{}
	require.NoError(t, tn.Get(t.Context(), tn.key("data-"+pod.Name), claim))
	volume := &corev1.PersistentVolume{Name: claim.Spec.VolumeName}
	t.Cleanup(func() {
		patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}`))
		require.NoError(t, client.IgnoreNotFound(tn.Patch(context.Background(), volume, patch)))
	})
	awaitVolume := func(what string, holds func() bool) {
		eventually(t, "the volume to be "+what, func(ctx context.Context) error {
			require.NoError(t, tn.Get(ctx, client.ObjectKeyFromObject(volume), volume))
			return unless(holds(), "it is %s, with the policy %s", volume.Status.Phase, volume.Spec.PersistentVolumeReclaimPolicy)
		})
	}
	retained := func() bool { return volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain }

	require.NoError(t, tn.Delete(t.Context(), claim))
	awaitVolume("retained", retained)
	tn.patch(&pod, `{"spec":{"activeDeadlineSeconds":1}}`)
	awaitVolume("released", func() bool { return volume.Status.Phase == corev1.VolumeReleased })

	time.Sleep(20 * time.Second) // The operator recreates the member's Pod meanwhile.
	awaitVolume("still retained", retained)
	require.Nil(t, volume.DeletionTimestamp)
}
