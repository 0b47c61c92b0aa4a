package cluster

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// The only member of a restored etcd starts on an emptied volume, before the new cluster has a Backup.
func TestLastCopyStays(t *testing.T) {
	owner := connectParallel(t).installLight(t, map[string]any{"replicas": 1, "changes": "Off"}).newPlugin()
	plan := &backupsv1alpha1.Plan{ObjectMeta: owner.meta("nightly")}
	owner.put("note", "intact")
	withData := owner.backdatedRun(plan.Name, 4*time.Hour)
	owner.mustSucceed(owner.restore(withData, map[string]any{"method": "Replace"}))

	owner.restartOnEmptiedVolume()
	require.Empty(t, owner.get("note"))
	firstEmpty := owner.backdatedRun(plan.Name, 3*time.Hour)
	owner.awaitVerified(owner.backdatedRun(plan.Name, 2*time.Hour))

	// The Plan comes last, so that no backup of its own precedes the loss.
	plan.Annotations = map[string]string{"cozy-etcd.io/retention.maxCount": "1"}
	plan.Spec = backupsv1alpha1.PlanSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{
			APIGroup: new(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: release,
		},
		BackupClassName: setting("BACKUP_CLASS", "etcd-s3"),
		Schedule:        backupsv1alpha1.PlanSchedule{Type: "cron", Cron: "0 0 29 2 *"},
	}
	require.NoError(t, owner.Create(t.Context(), plan))
	t.Cleanup(func() { require.NoError(t, client.IgnoreNotFound(owner.Delete(context.Background(), plan))) })
	owner.skipNotice(plan)
	eventually(t, "retention to delete the first empty Backup", func(ctx context.Context) error {
		err := owner.Get(ctx, owner.key(firstEmpty), &backupsv1alpha1.Backup{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	require.Regexp(t, withData+" .*earlier lineage", owner.mustRun("backups"))

	owner.awaitExit(exitFailed, "It has lost data", "status")
	advice := owner.awaitAdvice("restore ", "status")
	require.Contains(t, advice, withData)
	owner.mustRun(advice...)

	require.Equal(t, "intact", owner.get("note"))
	_, status := owner.runForExit("status")
	require.NotContains(t, status, "It has lost data")
}

// restartOnEmptiedVolume stops the only member, empties its volume, and starts it again in the same Pod. Only a
// cluster's first Pod may form a new cluster, so etcd would refuse to start in another.
func (tn *tenant) restartOnEmptiedVolume() {
	ctx := tn.t.Context()
	pod := &tn.members()[0]
	claim := &corev1.PersistentVolumeClaim{}
	volume := &corev1.PersistentVolume{}
	require.NoError(tn.t, tn.Get(ctx, tn.key("data-"+pod.Name), claim))
	require.NoError(tn.t, tn.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, volume))
	if volume.Spec.HostPath == nil {
		tn.t.Skip("needs hostPath volumes")
	}
	data := filepath.Join(volume.Spec.HostPath.Path, "member")
	if _, err := os.Stat(data); err != nil {
		tn.t.Skipf("needs volumes on this machine: %v", err)
	}

	setImage := func(image string, wantRunning bool) {
		before := pod.DeepCopy()
		pod.Spec.Containers[0].Image = image
		require.NoError(tn.t, tn.Patch(ctx, pod, client.StrategicMergeFrom(before)))
		eventually(tn.t, "the kubelet to apply the image "+image, func(ctx context.Context) error {
			current := &corev1.Pod{}
			if err := tn.Get(ctx, tn.key(pod.Name), current); err != nil {
				return err
			}
			require.Equal(tn.t, pod.UID, current.UID, "the Pod was replaced")
			state := current.Status.ContainerStatuses[0].State
			return unless((state.Running != nil) == wantRunning, "the container has the state %s", &state)
		})
	}
	image := pod.Spec.Containers[0].Image
	setImage(image+"-missing", false) // stops etcd
	require.NoError(tn.t, os.RemoveAll(data))
	setImage(image, true)
	tn.awaitHealthy()
}
