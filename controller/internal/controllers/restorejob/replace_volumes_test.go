package restorejob

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// bind gives each claim of the namespace a volume, as a provisioner does.
func (f *fixture) bind() (volumes []string) {
	f.t.Helper()
	claims := &corev1.PersistentVolumeClaimList{}
	require.NoError(f.t, f.admin.List(f.t.Context(), claims, client.InNamespace(f.ns)))
	for i := range claims.Items {
		claim := &claims.Items[i]
		pv := &corev1.PersistentVolume{
			Name: f.ns + "-" + claim.Name,
			Spec: corev1.PersistentVolumeSpec{
				Capacity:    corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
				AccessModes: claim.Spec.AccessModes, PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
				ClaimRef: &corev1.ObjectReference{
					Kind: "PersistentVolumeClaim", Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID,
				},
				PersistentVolumeSource: corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/nowhere"}},
			},
		}
		require.NoError(f.t, f.admin.Create(f.t.Context(), pv))
		claim.Spec.VolumeName = pv.Name
		require.NoError(f.t, f.admin.Update(f.t.Context(), claim))
		volumes = append(volumes, pv.Name)
	}
	return volumes
}

func (f *fixture) volume(name string) *corev1.PersistentVolume {
	f.t.Helper()
	pv := &corev1.PersistentVolume{}
	require.NoError(f.t, f.admin.Get(f.t.Context(), client.ObjectKey{Name: name}, pv))
	return pv
}

// volumeOfDeletedClaim adds a copy of a volume, which is retained for the cluster and whose claim is gone.
func (f *fixture) volumeOfDeletedClaim(model string) string {
	f.t.Helper()
	pv := &corev1.PersistentVolume{Name: f.ns + "-released", Spec: f.volume(model).Spec}
	pv.Spec.ClaimRef.UID = "deleted"
	require.NoError(f.t, f.admin.Create(f.t.Context(), pv))
	cluster, err := lineage.RunningCluster(f.t.Context(), f.admin, f.ns, f.cluster().GetName())
	require.NoError(f.t, err)
	_, err = volumes.RetainForCluster(f.t.Context(), f.admin, pv, cluster)
	require.NoError(f.t, err)
	return pv.Name
}

// volumeReader limits a sweep to the volumes of one test, since tests run in parallel.
type volumeReader struct {
	client.Reader
	ns string
}

// List implements client.Reader.
func (r volumeReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := r.Reader.List(ctx, list, opts...)
	all := list.(*corev1.PersistentVolumeList)
	all.Items = slices.DeleteFunc(all.Items, func(pv corev1.PersistentVolume) bool {
		return pv.Spec.ClaimRef.Namespace != r.ns
	})
	return err
}

func (f *fixture) sweepVolumes(late time.Duration) {
	f.t.Helper()
	now := func() time.Time { return time.Now().Add(late) }
	s := &volumes.Sweeper{Client: f.admin, Reader: deps.Uncached{Reader: volumeReader{f.admin, f.ns}}, Now: now}
	require.NoError(f.t, s.Sweep(f.t.Context()))
}

func TestOldVolumesAreRetainedUntilTheyExpire(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.setOptions("again", map[string]any{"restoreTimeoutSeconds": 900, "keepOldVolumes": "72h"})
	volumes := f.bind()
	require.Len(t, volumes, 3)
	earlier := f.volume(volumes[0]) // retained by a restore that ended before the deletion
	earlier.Labels = map[string]string{backupsv1alpha1.LabelKeptBy: "earlier"}
	earlier.Annotations = map[string]string{
		backupsv1alpha1.AnnotationKeptUntil:   time.Now().Add(time.Hour).UTC().Format(time.RFC3339),
		backupsv1alpha1.AnnotationPriorPolicy: "Delete",
		backupsv1alpha1.AnnotationKeptClaim:   string(earlier.Spec.ClaimRef.UID),
	}
	earlier.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
	require.NoError(t, f.admin.Update(t.Context(), earlier))
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	for _, name := range volumes {
		pv := f.volume(name)
		require.Equal(t, corev1.PersistentVolumeReclaimRetain, pv.Spec.PersistentVolumeReclaimPolicy)
		require.Equal(t, string(job.UID), pv.Labels[backupsv1alpha1.LabelKeptBy])
		require.Equal(t, "Delete", pv.Annotations[backupsv1alpha1.AnnotationPriorPolicy])
		until, err := time.Parse(time.RFC3339, pv.Annotations[backupsv1alpha1.AnnotationKeptUntil])
		require.NoError(t, err)
		require.WithinDuration(t, time.Now().Add(72*time.Hour), until, 5*time.Minute)
	}
	f.sweepVolumes(71 * time.Hour)
	require.NotEmpty(t, f.volume(volumes[0]).Labels, "not expired yet")

	rebound := f.volume(volumes[2])
	rebound.Spec.ClaimRef.UID = "another"
	rebound.Spec.ClaimRef.Name = "another"
	require.NoError(t, f.admin.Update(t.Context(), rebound))
	f.sweepVolumes(73 * time.Hour)
	for i, name := range volumes {
		pv := f.volume(name)
		require.Empty(t, pv.Labels)
		require.Empty(t, pv.Annotations)
		want := corev1.PersistentVolumeReclaimDelete
		if i == 2 {
			want = corev1.PersistentVolumeReclaimRetain
		}
		require.Equal(t, want, pv.Spec.PersistentVolumeReclaimPolicy, "a rebound volume only loses our labels and annotations")
	}
}

func (f *fixture) requireReclaimPolicy(want corev1.PersistentVolumeReclaimPolicy, volumes ...string) {
	f.t.Helper()
	for _, name := range volumes {
		require.Equal(f.t, want, f.volume(name).Spec.PersistentVolumeReclaimPolicy, name)
	}
}

func TestTheVolumesOfAFailedRestoreStayUntilARestoreSucceeds(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	f := newFixture(t)
	f.setupTenant("again")
	volumes := f.bind()
	volumes = append(volumes, f.volumeOfDeletedClaim(volumes[0]))
	f.crashMembers(2)
	f.failSeed(true)
	f.skipQuorumGrace("again")
	f.runUntilDeleted("again")
	job := f.finish("again")
	require.Equal(t, phaseFailed, job.Status.Phase, job.Status.Message)
	require.Contains(t, job.Status.Message, "kept until a later Replace has succeeded")

	f.sweepVolumes(month)
	f.requireReclaimPolicy(corev1.PersistentVolumeReclaimRetain, volumes...)

	f.ops.seedFails = nil
	f.ops.bootstrapFails = false
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	f.await(func() bool { return f.cluster() == nil })
	f.sweepVolumes(month)
	f.requireReclaimPolicy(corev1.PersistentVolumeReclaimRetain, volumes...)

	released := f.volume(volumes[0])
	released.Annotations[backupsv1alpha1.AnnotationKeptUntil] = "2001-01-01T00:00:00Z"
	require.NoError(t, f.admin.Update(t.Context(), released))
	f.sweepVolumes(0)
	f.requireReclaimPolicy(corev1.PersistentVolumeReclaimDelete, volumes[0])
	require.Empty(t, f.volume(volumes[0]).Annotations)

	f.create(newJob("then"))
	job = f.finish("then")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	f.sweepVolumes(0)
	f.requireReclaimPolicy(corev1.PersistentVolumeReclaimRetain, volumes[1:]...)

	// The volumes expire even if the etcd is uninstalled meanwhile.
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	f.await(func() bool { return f.cluster() == nil })
	f.sweepVolumes(month)
	f.requireReclaimPolicy(corev1.PersistentVolumeReclaimDelete, volumes...)
}

// A restore that stops before the deletion leaves the volumes as they were.
func TestVolumesAreReleasedIfTheClusterIsNotDeleted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.setOptions("again", map[string]any{"restoreTimeoutSeconds": 900, "keepOldVolumes": "72h"})
	volumes := f.bind()
	before := f.cluster()
	kept := 0
	f.failWrite = func(name string, o client.Object) error {
		if name != "patch PersistentVolume" || len(f.checkpoints()) == 0 || f.checkpoints()[0].Outcome != nil {
			return nil
		}
		if kept++; kept > 1 {
			return apierrors.NewInvalid(schema.GroupKind{Kind: "PersistentVolume"}, o.GetName(), nil)
		}
		return nil
	}
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonVolumesNotKept, condition(job, "Stalled"))
	require.Equal(t, 2, kept, "one was retained, and has to be released")
	for _, name := range volumes {
		pv := f.volume(name)
		require.Equal(t, corev1.PersistentVolumeReclaimDelete, pv.Spec.PersistentVolumeReclaimPolicy)
		require.Empty(t, pv.Labels)
	}
	f.requireUntouched(before)
}
