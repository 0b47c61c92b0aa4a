package volumes

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog/actiontest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestVolumeSweeperReportsErrors(t *testing.T) {
	s := &Sweeper{Reader: deps.Uncached{Reader: brokenReader{}}, Now: time.Now}
	require.ErrorContains(t, s.Sweep(t.Context()), "list retained PersistentVolumes")
}

// Kubernetes deletes a volume once its policy is back, so that leaves a line in the log.
func TestReleaseOfAnExpiredVolumeIsLogged(t *testing.T) {
	volume := func(name, policy string) client.Object {
		pv := &corev1.PersistentVolume{}
		pv.Name = name
		pv.Labels = map[string]string{backupsv1alpha1.LabelKeptBy: "job"}
		pv.Annotations = map[string]string{
			backupsv1alpha1.AnnotationKeptUntil: "2020-01-01 00:00 UTC", backupsv1alpha1.AnnotationKeptClaim: "claim",
			backupsv1alpha1.AnnotationPriorPolicy: policy,
		}
		pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
		pv.Spec.ClaimRef = &corev1.ObjectReference{UID: "claim"}
		return pv
	}
	c := fake.NewClientBuilder().WithObjects(volume("deleted", "Delete"), volume("retained", "Retain")).Build()
	ctx, logged := actiontest.Capture(t)
	s := &Sweeper{Client: c, Reader: deps.Uncached{Reader: c}, Now: func() time.Time { return time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC) }}
	require.NoError(t, s.Sweep(ctx))
	require.Equal(t, []string{"ReleaseVolume PersistentVolume deleted"}, logged.Actions)
	require.Equal(t, []string{"it was retained for the RestoreJob or EtcdCluster with UID job until 2020-01-01T00:00:00Z"}, logged.Causes)
}

type brokenReader struct{ client.Reader }

func (brokenReader) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return errors.New("no answer")
}
