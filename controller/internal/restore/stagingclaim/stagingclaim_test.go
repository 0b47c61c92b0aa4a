package stagingclaim

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestOnlyACompleteSnapshotGetsItsName(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, backupsv1alpha1.StagedFile)
	server := httptest.NewServer(newHandler(dir))
	defer server.Close()
	send := func(announced, content string, failure error) error {
		connection, err := net.Dial("tcp", server.Listener.Addr().String())
		require.NoError(t, err)
		defer func() { _ = connection.Close() }()
		return put(t.Context(), connection, fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(announced))), func(to io.Writer) error {
			_, err := io.WriteString(to, content)
			return errors.Join(err, failure)
		})
	}

	large := strings.Repeat("page", 1<<20)
	require.NoError(t, send(large, large, nil))
	stored, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, large, string(stored))

	require.ErrorContains(t, send("second", "other", nil), "was announced")
	require.NoFileExists(t, file, "neither the damaged snapshot nor the previous one")

	workerEnded := errors.New("the worker has ended")
	require.ErrorIs(t, send("second", "sec", workerEnded), workerEnded)
	server.Close()
	require.NoFileExists(t, file)
}

func fakeClaims(objects ...client.Object) *Claims {
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objects...).Build()
	return &Claims{Client: c, Reader: deps.Uncached{Reader: c}}
}

func boundClaim(name string, size resource.Quantity) *corev1.PersistentVolumeClaim {
	claim := &corev1.PersistentVolumeClaim{
		Namespace: "tenant", Name: name, UID: "claim", Labels: map[string]string{backupsv1alpha1.LabelStagingClaim: "job"},
	}
	claim.Status.Phase = corev1.ClaimBound
	claim.Status.Capacity = corev1.ResourceList{corev1.ResourceStorage: size}
	return claim
}

func TestAClaimHoldsASnapshotThatHasGrownALittle(t *testing.T) {
	for _, size := range []int64{1 << 20, 570 << 20, 1 << 30, 8 << 30} {
		claims := fakeClaims(boundClaim("a", Claim{SnapshotBytes: size}.Size()))
		require.NoError(t, claims.CheckHolds(t.Context(), "tenant", Claim{Name: "a", SnapshotBytes: size + size/6}))

		err := claims.CheckHolds(t.Context(), "tenant", Claim{Name: "a", SnapshotBytes: 2*size + 1<<30})
		require.ErrorContains(t, err, "too little")
		require.Equal(t, fault.Terminal, fault.ClassOf(err))
	}

	pending := boundClaim("a", resource.MustParse("1Gi"))
	pending.Status.Phase = corev1.ClaimPending
	for _, name := range []string{"a", "deleted"} {
		require.ErrorContains(t, fakeClaims(pending).CheckHolds(t.Context(), "tenant", Claim{Name: name}), "missing or not bound")
	}
}

func TestTheWriterBelongsToTheApplicationIfThatCanSelectASchedulingClass(t *testing.T) {
	for name, c := range map[string]struct{ allowed, ofTenant, claim, release string }{
		"only the tenant has a class":    {ofTenant: "a", claim: "new"},
		"the application may have one":   {allowed: "b", claim: "new", release: "etcd"},
		"the claim has its volume":       {allowed: "b", claim: "bound"},
		"the tenant's class may lack it": {allowed: "b", ofTenant: "a", claim: "bound", release: "etcd"},
	} {
		t.Run(name, func(t *testing.T) {
			claims := fakeClaims(boundClaim("bound", resource.MustParse("1Gi")), &corev1.Namespace{
				Name:        "tenant",
				Labels:      map[string]string{labelTenantClass: c.ofTenant},
				Annotations: map[string]string{annotationAllowedClasses: c.allowed},
			})
			cluster := &etcdv1alpha2.EtcdCluster{Namespace: "tenant", Name: "etcd", Labels: map[string]string{fluxv2.LabelName: "etcd"}}
			target := Target{Job: "job", Cluster: cluster, Claims: []Claim{{Name: c.claim}}}

			pod := claims.newPod(target, "key")
			require.NoError(t, claims.adoptSchedulingClass(t.Context(), pod, target))
			require.Equal(t, c.release, pod.Labels[fluxv2.LabelName])
		})
	}
}

func TestRelease(t *testing.T) {
	for name, c := range map[string]struct {
		replicas, ready int32
		restarts        int
	}{
		"three members":           {replicas: 3, ready: 3, restarts: 1},
		"a member is not ready":   {replicas: 3, ready: 2},
		"no member can be spared": {replicas: 2, ready: 2},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			cluster := &etcdv1alpha2.EtcdCluster{Namespace: "tenant", Name: "etcd", UID: "cluster"}
			cluster.Spec.Replicas = &c.replicas
			cluster.Status.ClusterID = "1"
			cluster.Status.ReadyMembers = c.ready

			used := boundClaim(backupsv1alpha1.StagingClaim("job"), resource.MustParse("1Gi"))
			used.Spec.VolumeName = "volume"
			volume := &corev1.PersistentVolume{Name: "volume", Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": "csi"}}
			volume.Spec.ClaimRef = &corev1.ObjectReference{UID: used.UID}
			volume.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
			unused := boundClaim(backupsv1alpha1.RollbackClaim("job"), resource.MustParse("1Gi"))
			writer := &corev1.Pod{Namespace: "tenant", Name: podName("job")}

			member := &etcdv1alpha2.EtcdMember{Namespace: "tenant", Name: "etcd-a"}
			member.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(cluster, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))}
			member.Spec.Restore = &etcdv1alpha2.RestoreSpec{}
			member.Spec.Restore.Source.PVC = &etcdv1alpha2.PVCLocation{ClaimName: used.Name}
			pod := &corev1.Pod{Namespace: "tenant", Name: "etcd-a", UID: "pod", Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"}}
			pod.Spec.Volumes = []corev1.Volume{{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: used.Name}}}

			claims := fakeClaims(cluster, used, volume, unused, writer, member, pod)
			for range 2 {
				require.NoError(t, claims.Release(ctx, client.ObjectKeyFromObject(cluster), "job"))
			}

			read := func(object client.Object) error {
				return claims.Client.Get(ctx, client.ObjectKeyFromObject(object), object)
			}
			require.ErrorContains(t, read(unused), "not found")
			require.ErrorContains(t, read(writer), "not found")
			require.NoError(t, errors.Join(read(used), read(volume), read(member)))
			require.Equal(t, []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: "etcd-a", UID: "pod"}}, used.OwnerReferences)
			require.Equal(t, corev1.PersistentVolumeReclaimDelete, volume.Spec.PersistentVolumeReclaimPolicy)
			require.Nil(t, member.Spec.Restore, "its next Pod would wait for the deleted claim")
			requests := &opsv1alpha1.EtcdOpsRequestList{}
			require.NoError(t, claims.Client.List(ctx, requests))
			require.Len(t, requests.Items, c.restarts)
		})
	}
}
