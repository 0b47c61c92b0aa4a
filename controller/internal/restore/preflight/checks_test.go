package preflight

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func ofClass(name string) *etcdv1alpha2.EtcdCluster {
	return &etcdv1alpha2.EtcdCluster{
		Namespace: "t", Name: "etcd",
		Spec: etcdv1alpha2.EtcdClusterSpec{Storage: etcdv1alpha2.StorageSpec{StorageClassName: &name}},
	}
}

// memberClaim returns a claim of a member of cluster etcd in namespace t.
func memberClaim(class, volume string) *corev1.PersistentVolumeClaim {
	yes := true
	return &corev1.PersistentVolumeClaim{
		Namespace: "t", Name: "data-" + volume, Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "x/v1", Kind: "EtcdMember", Name: "etcd-1", UID: "m", Controller: &yes}}, Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class, VolumeName: volume}}
}

func volumeOf(
	class, name string, phase corev1.PersistentVolumePhase, policy corev1.PersistentVolumeReclaimPolicy,
) *corev1.PersistentVolume {
	return &corev1.PersistentVolume{
		Name:   name,
		Spec:   corev1.PersistentVolumeSpec{StorageClassName: class, PersistentVolumeReclaimPolicy: policy},
		Status: corev1.PersistentVolumeStatus{Phase: phase},
	}
}

func checksOf(existing ...client.Object) *Checks {
	return &Checks{Reader: deps.Uncached{Reader: fake.NewClientBuilder().WithObjects(existing...).Build()}}
}

func TestStorageClassOrAnAvailableVolumeIsEnough(t *testing.T) {
	c := fake.NewClientBuilder().Build()
	checks := &Checks{Reader: deps.Uncached{Reader: c}}
	check := func(class string, medium etcdv1alpha2.StorageMedium) error {
		cluster := ofClass(class)
		cluster.Spec.Storage.Medium = medium
		return checks.CheckStorageClass(t.Context(), cluster, false)
	}
	require.NoError(t, checks.CheckStorageClass(t.Context(), &etcdv1alpha2.EtcdCluster{}, false),
		"the API server chooses the default class")
	require.NoError(t, check("fast", "Memory"))
	require.ErrorContains(t, check("fast", ""), "recreate the class")

	volume := &corev1.PersistentVolume{Name: "fast", Spec: corev1.PersistentVolumeSpec{
		StorageClassName: "fast", AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Capacity:               corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
		PersistentVolumeSource: corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/x"}},
	}}
	require.NoError(t, c.Create(t.Context(), volume))
	require.ErrorContains(t, check("fast", ""), "nor an available volume", "not yet available")
	volume.Status.Phase = corev1.VolumeAvailable
	require.NoError(t, c.Status().Update(t.Context(), volume))
	require.NoError(t, check("fast", ""))
	require.NoError(t, c.Delete(t.Context(), volume))

	class := &storagev1.StorageClass{Name: "fast", Provisioner: "tests/none"}
	require.NoError(t, c.Create(t.Context(), class))
	require.NoError(t, check("fast", ""))
}

func TestCheckDefaultClass(t *testing.T) {
	class := func(value string) *storagev1.StorageClass {
		return &storagev1.StorageClass{
			Name: "c", Annotations: map[string]string{"storageclass.kubernetes.io/is-default-class": value},
		}
	}
	check := func(cluster *etcdv1alpha2.EtcdCluster, existing ...client.Object) error {
		return checksOf(existing...).CheckStorageClass(t.Context(), cluster, false)
	}
	none := ofClass("")
	claim := memberClaim("previous", "a")
	none.Spec.Storage.StorageClassName = nil
	require.ErrorContains(t, check(none, claim, class("false")), "no StorageClass is the default any more")
	require.NoError(t, check(none, claim, class("true")))
	require.NoError(t, check(none, claim, class("false"), volumeOf("", "v", corev1.VolumeAvailable, "")))
	require.NoError(t, check(none, class("false")), "no claim has a class")
	require.ErrorContains(t, check(ofClass("previous"), claim, class("true")), "recreate the class", "a named class has no default")

	local := class("true")
	local.Provisioner = NoProvisioner
	require.ErrorContains(t, check(none, claim, local),
		`volumes of class "c" are not provisioned dynamically, and 0 would be available where 3 are needed`)
}

// Local volumes are created manually. Those of the deleted members cannot be reused while they are retained.
func TestEnoughStaticVolumesMustBeAvailable(t *testing.T) {
	local := &storagev1.StorageClass{Name: "local", Provisioner: NoProvisioner}
	for _, class := range []string{"local", ""} {
		cluster := ofClass(class)
		two := int32(2)
		cluster.Spec.Replicas = &two
		check := func(keep bool, existing ...client.Object) error {
			return checksOf(append(existing, local)...).CheckStorageClass(t.Context(), cluster, keep)
		}
		bound := func(name string, policy corev1.PersistentVolumeReclaimPolicy) *corev1.PersistentVolume {
			return volumeOf(class, name, corev1.VolumeBound, policy)
		}
		a := memberClaim(class, "a")
		b := memberClaim(class, "b")
		free := volumeOf(class, "free", corev1.VolumeAvailable, corev1.PersistentVolumeReclaimRetain)
		retained := corev1.PersistentVolumeReclaimRetain
		recycled := corev1.PersistentVolumeReclaimDelete
		require.ErrorContains(t, check(false, a, b, bound("a", retained), bound("b", retained), free),
			"1 would be available where 2 are needed")
		require.NoError(t, check(false, a, b, bound("a", recycled), bound("b", retained), free))
		require.NoError(t, check(false, a, b, bound("a", recycled), bound("b", recycled)))
		require.ErrorContains(t, check(true, a, b, bound("a", recycled), bound("b", recycled)), "without spec.options.keepOldVolumes")
		require.ErrorContains(t, check(false, a, bound("a", recycled), bound("c", recycled)), "1 would be available",
			"the other volume is not a member's")
		require.NoError(t, check(false, free), "no member exists, and one can start")
	}
}

// An error here would make the restore retry forever while it holds the lock.
func TestUnreadableStorageClassIsNotChecked(t *testing.T) {
	checks := &Checks{Reader: deps.Uncached{Reader: forbiddenReader{}}}
	require.NoError(t, checks.CheckStorageClass(t.Context(), ofClass("fast"), false))
}

func TestUnreadableLimitsAreNotChecked(t *testing.T) {
	require.NoError(t, (&Checks{Reader: deps.Uncached{Reader: forbiddenReader{}}}).CheckNewMembers(t.Context(), &etcdv1alpha2.EtcdCluster{}, nil, 3))
}

// forbiddenReader simulates the API server for a controller with an outdated role.
type forbiddenReader struct{ client.Reader }

func (forbiddenReader) Get(_ context.Context, key client.ObjectKey, _ client.Object, _ ...client.GetOption) error {
	return apierrors.NewForbidden(storagev1.Resource("storageclasses"), key.Name, nil)
}

func (forbiddenReader) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return apierrors.NewForbidden(corev1.Resource("resourcequotas"), "", nil)
}
