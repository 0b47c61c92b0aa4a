package restorejob

import (
	"context"
	"encoding/pem"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// certificates makes what members mount.
func (g *rig) certificates(secrets ...string) {
	g.t.Helper()
	chain, key, err := cert.GenerateSelfSignedCertKey("etcd-client."+g.ns+".svc", nil, nil)
	require.NoError(g.t, err)
	_, authority := pem.Decode(chain)
	for _, name := range secrets {
		g.secret(name, map[string][]byte{"ca.crt": authority, corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: key})
	}
}

// storageClass makes one, which all namespaces share.
func (g *rig) storageClass(name string) {
	g.t.Helper()
	require.NoError(g.t, g.admin.Create(g.t.Context(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: name}, Provisioner: "tests/none"}))
}

// Members that run have what they need, though it may be gone since; those that take their place do not.
func TestWhatNewMembersNeedIsLookedForBeforeTheDeletion(t *testing.T) {
	for _, c := range []struct {
		name, reason, message string
		value                 any
		path                  []string
	}{
		{
			"a peer certificate that is gone", backupsv1alpha1.ReasonMemberSecretInvalid, `spec.tls.peer.secretRef: no new member could start or be trusted with Secret "gone"`,
			"gone", []string{"spec", "tls", "peer", "secretRef", "name"},
		},
		{
			"a storage class that is gone", backupsv1alpha1.ReasonStorageClassNotFound, `spec.storage.storageClassName is "gone"`,
			"gone", []string{"spec", "storage", "storageClassName"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := newRig(t)
			job := newJob("again")
			job.Spec.Options.Raw = []byte(`{"safetySnapshot":false}`)
			g.create(newRelease(), newBackup(), job)
			cluster := chartCluster(g.ns, true)
			require.NoError(t, unstructured.SetNestedField(cluster.Object, c.value, c.path...))
			g.apply(cluster)
			g.ops.up()
			before := g.cluster()
			ended := g.finish("again")
			require.Equal(t, "True/"+c.reason, condition(ended, "Stalled"), ended.Status.Message)
			require.Contains(t, ended.Status.Message, c.message)
			require.Equal(t, before.GetUID(), g.cluster().GetUID())
			require.NotContains(t, g.writes, "delete EtcdCluster")
			require.Empty(t, g.records())
		})
	}
}

// withoutRight is the API server for a controller whose role is older than itself.
type withoutRight struct{ client.Reader }

func (withoutRight) Get(_ context.Context, key client.ObjectKey, _ client.Object, _ ...client.GetOption) error {
	return apierrors.NewForbidden(storagev1.Resource("storageclasses"), key.Name, nil)
}

func ofClass(name string) *etcdv1alpha2.EtcdCluster {
	return &etcdv1alpha2.EtcdCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: "t", Name: "etcd"}, Spec: etcdv1alpha2.EtcdClusterSpec{Storage: etcdv1alpha2.StorageSpec{StorageClassName: &name}},
	}
}

// An error here would keep the restore asking for ever, and the lock with it.
func TestAClassThatMayNotBeReadIsLeftToTheMembers(t *testing.T) {
	r := &Reconciler{Tools: Tools{Reader: withoutRight{}}}
	require.NoError(t, r.preflight().CheckStorageClass(t.Context(), ofClass("fast"), false))
}

func TestAClassOrAFreeVolumeOfItWillDo(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	check := func(class string, medium etcdv1alpha2.StorageMedium) error {
		cluster := ofClass(class)
		cluster.Spec.Storage.Medium = medium
		return g.reconciler().preflight().CheckStorageClass(t.Context(), cluster, false)
	}
	require.NoError(t, g.reconciler().preflight().CheckStorageClass(t.Context(), &etcdv1alpha2.EtcdCluster{}, false), "the default class is the API server's to choose")
	require.NoError(t, check(g.ns, "Memory"))
	require.ErrorContains(t, check(g.ns, ""), "create the class again")

	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: g.ns}, Spec: corev1.PersistentVolumeSpec{
		StorageClassName: g.ns, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Capacity:               corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
		PersistentVolumeSource: corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/x"}},
	}}
	require.NoError(t, g.admin.Create(t.Context(), volume))
	require.ErrorContains(t, check(g.ns, ""), "nor a free volume", "not yet available")
	volume.Status.Phase = corev1.VolumeAvailable
	require.NoError(t, g.admin.Status().Update(t.Context(), volume))
	require.NoError(t, check(g.ns, ""))
	require.NoError(t, g.admin.Delete(t.Context(), volume))

	g.storageClass(g.ns)
	require.NoError(t, check(g.ns, ""))
}

// Claims get the default class when they are made: those of the running members have it, whatever has become of it.
func TestWithoutADefaultClassNoClusterThatHadOneIsDeleted(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	claims := &corev1.PersistentVolumeClaimList{}
	require.NoError(t, g.admin.List(t.Context(), claims, client.InNamespace(g.ns)))
	former, claim := "former", claims.Items[0].DeepCopy()
	claim.ObjectMeta = metav1.ObjectMeta{Name: "data-of-a-class", Labels: claim.Labels, OwnerReferences: claim.OwnerReferences}
	claim.Spec.StorageClassName = &former
	g.create(claim)
	before := g.cluster()
	ended := g.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonStorageClassNotFound, condition(ended, "Stalled"), ended.Status.Message)
	require.Contains(t, ended.Status.Message, `mark one as the default, as "former" was`)
	g.untouched(before)
}

// memberClaim is one of a member of cluster etcd in namespace t.
func memberClaim(class, volume string) *corev1.PersistentVolumeClaim {
	yes := true
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
		Namespace: "t", Name: "data-" + volume, Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "x/v1", Kind: "EtcdMember", Name: "etcd-1", UID: "m", Controller: &yes}},
	}, Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class, VolumeName: volume}}
}

func volumeOf(class, name string, phase corev1.PersistentVolumePhase, policy corev1.PersistentVolumeReclaimPolicy) *corev1.PersistentVolume {
	return &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PersistentVolumeSpec{StorageClassName: class, PersistentVolumeReclaimPolicy: policy},
		Status: corev1.PersistentVolumeStatus{Phase: phase},
	}
}

func readerOf(there ...client.Object) *Reconciler {
	return &Reconciler{Tools: Tools{Reader: fake.NewClientBuilder().WithObjects(there...).Build()}}
}

func TestADefaultClassWillDo(t *testing.T) {
	class := func(mark string) *storagev1.StorageClass {
		return &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "c", Annotations: map[string]string{"storageclass.kubernetes.io/is-default-class": mark}}}
	}
	check := func(cluster *etcdv1alpha2.EtcdCluster, there ...client.Object) error {
		return readerOf(there...).preflight().CheckDefaultClass(t.Context(), cluster, false)
	}
	none, claim := ofClass(""), memberClaim("former", "a")
	none.Spec.Storage.StorageClassName = nil
	require.ErrorContains(t, check(none, claim, class("false")), "no StorageClass is the default any more")
	require.NoError(t, check(none, claim, class("true")))
	require.NoError(t, check(none, claim, class("false"), volumeOf("", "v", corev1.VolumeAvailable, "")))
	require.NoError(t, check(none, class("false")), "no claim has a class")
	require.NoError(t, check(ofClass("former"), claim), "it is looked for by its name")

	local := class("true")
	local.Provisioner = preflight.NoProvisioner
	require.ErrorContains(t, check(none, claim, local), `nobody makes volumes of class "c", and 0 would be free where 3 are needed`)
}

// Volumes on nodes' own disks are made by hand. Those of the deleted members are nobody's to use as long as they are retained.
func TestVolumesThatNobodyMakesMustBeThere(t *testing.T) {
	local := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "local"}, Provisioner: preflight.NoProvisioner}
	for _, class := range []string{"local", ""} {
		cluster, two := ofClass(class), int32(2)
		cluster.Spec.Replicas = &two
		check := func(keep bool, there ...client.Object) error {
			return readerOf(append(there, local)...).preflight().CheckStorageClass(t.Context(), cluster, keep)
		}
		bound := func(name string, policy corev1.PersistentVolumeReclaimPolicy) *corev1.PersistentVolume {
			return volumeOf(class, name, corev1.VolumeBound, policy)
		}
		a, b, free := memberClaim(class, "a"), memberClaim(class, "b"), volumeOf(class, "free", corev1.VolumeAvailable, corev1.PersistentVolumeReclaimRetain)
		retained, recycled := corev1.PersistentVolumeReclaimRetain, corev1.PersistentVolumeReclaimDelete
		require.ErrorContains(t, check(false, a, b, bound("a", retained), bound("b", retained), free), "1 would be free where 2 are needed")
		require.NoError(t, check(false, a, b, bound("a", recycled), bound("b", retained), free))
		require.NoError(t, check(false, a, b, bound("a", recycled), bound("b", recycled)))
		require.ErrorContains(t, check(true, a, b, bound("a", recycled), bound("b", recycled)), "leave out spec.options.keepOldVolumes")
		require.ErrorContains(t, check(false, a, bound("a", recycled), bound("c", recycled)), "1 would be free", "the other is somebody else's")
		require.NoError(t, check(false, free), "no member is there, and one can come up")
	}
}
