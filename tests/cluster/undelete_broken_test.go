package cluster

import (
	"context"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// undeleteDuringDeletion deletes a namespace whose claim has a finalizer, and whose volume has the policy Delete. The
// undelete must be refused with the command that saves the disk, and must succeed once the deletion has ended.
func (s *selfService) undeleteDuringDeletion() {
	const name = "hanging"
	t := s.t
	ctx := t.Context()
	claims := s.shop.CoreV1().PersistentVolumeClaims(name)

	s.createNamespace(name)
	s.createHeldClaim(name)
	claimUID := s.awaitBoundClaim(name)
	require.NoError(t, s.shop.CoreV1().Namespaces().Delete(ctx, name, metav1.DeleteOptions{}))
	eventually(t, "the deletion to reach the claim", func(ctx context.Context) error {
		claim, err := claims.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		return unless(claim.DeletionTimestamp != nil, "it is not being deleted")
	})

	output, err := s.as("undelete", "namespace/"+name, "--yes")
	t.Log(output, err)
	require.Error(t, err)
	require.Contains(t, output+err.Error(), "kubectl patch pv "+name)

	retain := []byte(`{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
	_, err = s.shop.CoreV1().PersistentVolumes().Patch(ctx, name, types.MergePatchType, retain, metav1.PatchOptions{})
	require.NoError(t, err)
	release := []byte(`{"metadata":{"finalizers":null}}`)
	_, err = claims.Patch(ctx, name, types.MergePatchType, release, metav1.PatchOptions{})
	require.NoError(t, err)
	s.deleteNamespace(name)

	output, err = s.as("undelete", "namespace/"+name, "--yes")
	t.Log(output)
	require.NoError(t, err)
	require.Contains(t, output, "is back")
	require.Equal(t, claimUID, s.awaitBoundClaim(name))
}

// createHeldClaim creates a volume, and a claim with a finalizer that no controller removes. The claim, its namespace
// and the volume have the same name. The volume's driver does not exist, so no disk can be deleted.
func (s *selfService) createHeldClaim(name string) {
	size := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	modes := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}

	volume := &corev1.PersistentVolume{
		Name: name,
		Spec: corev1.PersistentVolumeSpec{
			Capacity:                      size,
			AccessModes:                   modes,
			PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
			PersistentVolumeSource: corev1.PersistentVolumeSource{
				CSI: &corev1.CSIPersistentVolumeSource{Driver: "fake.example.com", VolumeHandle: name},
			},
		},
	}
	_, err := s.shop.CoreV1().PersistentVolumes().Create(s.t.Context(), volume, metav1.CreateOptions{})
	require.NoError(s.t, err)

	claim := &corev1.PersistentVolumeClaim{
		Name: name, Finalizers: []string{"example.com/hold"},
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes:      modes,
			Resources:        corev1.VolumeResourceRequirements{Requests: size},
			StorageClassName: new(""),
			VolumeName:       name,
		},
	}
	_, err = s.shop.CoreV1().PersistentVolumeClaims(name).Create(s.t.Context(), claim, metav1.CreateOptions{})
	require.NoError(s.t, err)
}

// awaitBoundClaim waits until the volume of createHeldClaim is bound to its claim, and returns the claim's UID.
func (s *selfService) awaitBoundClaim(name string) (uid types.UID) {
	eventually(s.t, "the claim to be bound", func(ctx context.Context) error {
		claim, err := s.shop.CoreV1().PersistentVolumeClaims(name).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		volume, err := s.shop.CoreV1().PersistentVolumes().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		uid = claim.UID
		bound := claim.Status.Phase == corev1.ClaimBound && volume.Status.Phase == corev1.VolumeBound
		return unless(bound, "the claim is %s, and the volume %s", claim.Status.Phase, volume.Status.Phase)
	})
	return uid
}

// undeleteWithoutWriter deletes a namespace while no writer can answer a flush request. The undelete must stop waiting,
// restore the end of the change log, and say that the log lacks the deletion.
func (s *selfService) undeleteWithoutWriter() {
	const name = "unflushed"
	t := s.t

	uid := s.createNamespace(name)
	// This dry run has the change log flushed, and fails unless the log has the namespace.
	output, err := s.as("restore", "--to=latest", "--only-namespace="+name, "--add-only", "--dry-run")
	require.NoError(t, err, output)
	s.stopWriters()
	s.deleteNamespace(name)

	output, err = s.as("undelete", "namespace/"+name, "--yes")
	t.Log(output)
	require.NoError(t, err)
	require.Contains(t, output, "its writer did not flush in time")
	require.Contains(t, output, "no change log has the deletion")
	namespace, err := s.shop.CoreV1().Namespaces().Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, uid, namespace.UID)
}

// stopWriters stops all writers of change logs until the test ends.
func (tn *tenant) stopWriters() {
	writers := &appsv1.DeploymentList{}
	selector := client.MatchingLabels{"app.kubernetes.io/name": "etcd-change-log-writer"}
	require.NoError(tn.t, tn.List(tn.t.Context(), writers, selector))
	require.NotEmpty(tn.t, writers.Items)
	for i := range writers.Items {
		tn.stopDeployment(client.ObjectKeyFromObject(&writers.Items[i]))
	}
}

// createNamespace creates a namespace in the application's control plane, and returns its UID.
func (s *selfService) createNamespace(name string) types.UID {
	namespace := &corev1.Namespace{Name: name}
	created, err := s.shop.CoreV1().Namespaces().Create(s.t.Context(), namespace, metav1.CreateOptions{})
	require.NoError(s.t, err)
	return created.UID
}

// deleteNamespace deletes a namespace in the application's control plane, and waits until it is gone.
func (s *selfService) deleteNamespace(name string) {
	eventually(s.t, "the namespace to be deleted", func(ctx context.Context) error {
		err := s.shop.CoreV1().Namespaces().Delete(ctx, name, metav1.DeleteOptions{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
}
