package opsrequest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func migrate(class string, edits ...func(*opsv1alpha1.EtcdOpsRequestSpec)) func(*opsv1alpha1.EtcdOpsRequest) {
	return func(r *opsv1alpha1.EtcdOpsRequest) {
		r.Spec.BackupClassName = "etcd-s3"
		r.Spec.StorageMigration = &opsv1alpha1.StorageMigrationSpec{StorageClassName: class}
		for _, edit := range edits {
			edit(&r.Spec)
		}
	}
}

// confirm waits until a request is proposed, and sets the spec.confirm that it asks for.
func confirm(t *testing.T, tenant *harness.Tenant, r *opsv1alpha1.EtcdOpsRequest) {
	t.Helper()
	confirmation := tenant.Namespace + "/" + harness.ReleaseName
	require.NoError(t, wait.PollUntilContextTimeout(t.Context(), harness.Poll, time.Minute, true,
		func(ctx context.Context) (bool, error) {
			err := tenant.Client.Get(ctx, client.ObjectKeyFromObject(r), r)
			return r.Status.Phase == opsv1alpha1.Proposed && strings.Contains(r.Status.Message, `{"spec":{"confirm":"`+confirmation+`"}}`), err
		}), "%+v", r.Status)
	t.Log(r.Status.Message)
	change := r.DeepCopy()
	change.Spec.Confirm = confirmation
	require.NoError(t, tenant.Client.Patch(t.Context(), change, client.MergeFrom(r)))
}

// startControlPlane creates a control plane on the tenant's etcd, and returns a function that reads its replicas and Pod count.
func startControlPlane(t *testing.T, tenant *harness.Tenant) func() (replicas int32, pods int) {
	t.Helper()
	tcp := stage.ControlPlane(t, tenant, "kube", "registry")
	observe := func() (int32, int) {
		list := &corev1.PodList{}
		require.NoError(t, tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(tcp), tcp))
		require.NoError(t, tenant.Client.List(t.Context(), list, client.InNamespace(tenant.Namespace)))
		pods := 0
		for _, pod := range list.Items {
			if strings.HasPrefix(pod.Name, "kube-") {
				pods++
			}
		}
		return *tcp.Spec.ControlPlane.Deployment.Replicas, pods
	}
	awaitScaledUp(t, observe)
	return observe
}

func awaitScaledUp(t *testing.T, observe func() (int32, int)) {
	t.Helper()
	require.Eventually(t, func() bool {
		replicas, pods := observe()
		return replicas == 1 && pods == 1
	}, time.Minute, harness.Poll, "the control plane is scaled up")
}

// The members move to smaller volumes of another StorageClass and keep every acknowledged key; nothing is deleted while a client writes.
// The control plane is scaled to zero during the migration and scaled up afterwards, even if the request is deleted. The controller is
// killed once after the Backup is created, and once after the RestoreJob.
func TestStorageMigration(t *testing.T) {
	controller := stage.Controller(t, platform)
	class := &storagev1.StorageClass{Name: "ops-other", Provisioner: "cozy-etcd.test/loopback"}
	require.NoError(t, platform.Client.Create(t.Context(), class))
	values := harness.Quick(3)
	values["size"] = "4Gi"
	values["quotaBackendBytes"] = "64Mi"
	tenant := newTenant(t, "ops-class", 3, values)
	c := stage.Login(t, tenant)
	stage.EnableAuthentication(t, c)
	for remedy, spec := range map[string]func(*opsv1alpha1.EtcdOpsRequest){
		`there is no StorageClass "none"; available: `: migrate("none"),
		`BackupClass "none" not found`: migrate(class.Name, func(s *opsv1alpha1.EtcdOpsRequestSpec) {
			s.BackupClassName = "none"
		}),
		`the EtcdCluster is "ops-class/etcd"`: migrate(class.Name, func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Confirm = "etcd" }),
		"etcd may grow to 67108864 bytes (quota": migrate(class.Name, func(s *opsv1alpha1.EtcdOpsRequestSpec) {
			s.StorageMigration.Size = new(resource.MustParse("32Mi"))
		}),
	} {
		r := request(t, tenant, opsv1alpha1.StorageMigration, spec)
		await(t, tenant, r, opsv1alpha1.Denied)
		require.Contains(t, r.Status.Message, remedy)
	}

	controlPlane := startControlPlane(t, tenant)
	before := mustCluster(t, tenant)
	stop := make(chan struct{})
	w := write(t, c, stop)
	r := request(t, tenant, opsv1alpha1.StorageMigration, migrate(class.Name))
	confirm(t, tenant, r)
	await(t, tenant, r, opsv1alpha1.Failed)
	require.Contains(t, r.Status.Message, "etcd was modified after the backup")
	require.Equal(t, before.UID, mustCluster(t, tenant).UID, "nothing was deleted")
	awaitScaledUp(t, controlPlane)
	close(stop)
	<-w.done

	r = request(t, tenant, opsv1alpha1.StorageMigration, migrate(class.Name))
	confirm(t, tenant, r)
	require.Eventually(t, func() bool { replicas, _ := controlPlane(); return replicas == 0 }, time.Minute, 10*time.Millisecond)
	require.NoError(t, tenant.Client.Delete(t.Context(), r))
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(r), r))
	}, 3*time.Minute, harness.Poll)
	awaitScaledUp(t, controlPlane)

	r = request(t, tenant, opsv1alpha1.StorageMigration, migrate(class.Name, func(s *opsv1alpha1.EtcdOpsRequestSpec) {
		s.StorageMigration.Size = new(resource.MustParse("2Gi"))
	}))
	confirm(t, tenant, r)
	began := time.Now()
	for _, created := range []client.Object{&backupsv1alpha1.Backup{}, &backupsv1alpha1.RestoreJob{}} {
		require.NoError(t, tenant.Await(t.Context(), backupstrategy.SnapshotName(r), created, time.Minute, func() bool { return true }))
		replicas, pods := controlPlane()
		require.Zero(t, int(replicas)+pods, "the control plane is scaled to zero")
		controller.Kill()
		controller = stage.Controller(t, platform)
	}
	await(t, tenant, r, opsv1alpha1.Successful)
	t.Logf("%s; with the controller killed twice: %s", r.Status.Message, time.Since(began).Round(time.Second))
	awaitScaledUp(t, controlPlane)
	_, err := tenant.AwaitWhole(t.Context(), 3, 2*time.Minute)
	require.NoError(t, err)
	read, err := c.Get(t.Context(), "/written/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	require.NoError(t, err)
	require.GreaterOrEqual(t, read.Count, w.acked.Load(), "an acknowledged write is lost")
	stage.RequireAuthentication(t, c)
	claims := &corev1.PersistentVolumeClaimList{}
	require.NoError(t, tenant.Client.List(t.Context(), claims, client.InNamespace(tenant.Namespace)))
	require.Len(t, claims.Items, 3)
	for _, claim := range claims.Items {
		require.Equal(t, class.Name, *claim.Spec.StorageClassName)
		require.Equal(t, "2Gi", claim.Spec.Resources.Requests.Storage().String())
	}
	again := request(t, tenant, opsv1alpha1.StorageMigration, migrate(class.Name))
	await(t, tenant, again, opsv1alpha1.Denied)
	require.Contains(t, again.Status.Message, "already")
}

func mustCluster(t *testing.T, tenant *harness.Tenant) *etcdv1alpha2.EtcdCluster {
	t.Helper()
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	return cluster
}

// The members get peer certificates from another CA, which a rolling update cannot do.
func TestReconfigureTLSWithAnotherCA(t *testing.T) {
	stage.Parallel(t, platform)
	tenant := newTenant(t, "ops-tls", 3, harness.Quick(3))
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(t.Context(), c, "/registry", "good", 20))
	want, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)

	type change func(*etcdv1alpha2.TLSSpec)
	ref := func(name string) *corev1.LocalObjectReference { return &corev1.LocalObjectReference{Name: name} }
	peer := func(s *etcdv1alpha2.TLSSpec) { s.Peer.SecretRef = ref("peer-other") }
	tls := func(edit change) func(*opsv1alpha1.EtcdOpsRequest) {
		return func(r *opsv1alpha1.EtcdOpsRequest) {
			spec := mustCluster(t, tenant).Spec.TLS
			edit(spec)
			r.Spec.BackupClassName = "etcd-s3"
			r.Spec.ReconfigureTLS = &opsv1alpha1.ReconfigureTLSSpec{TLS: *spec}
		}
	}
	denied := func(remedy string, edit change) {
		r := request(t, tenant, opsv1alpha1.ReconfigureTLS, tls(edit))
		await(t, tenant, r, opsv1alpha1.Denied)
		require.Contains(t, r.Status.Message, remedy)
	}
	denied("Members reload renewed certificates automatically", func(*etcdv1alpha2.TLSSpec) {})
	denied(`with Secret "peer-other"`, peer)
	stage.Certificate(t, tenant, "peer-other", "etcd-peer", "etcd-issuer")
	stage.Certificate(t, tenant, "server-other", "etcd-server", "etcd-issuer")
	stage.Certificate(t, tenant, "server-untrusted", "etcd-server", "etcd-peer-issuer")
	stage.Certificate(t, tenant, "client-untrusted", "etcd-client", "etcd-peer-issuer")
	denied("would reject the control planes of DataStore", func(s *etcdv1alpha2.TLSSpec) {
		s.Client.ServerSecretRef = ref("server-untrusted")
		s.Client.OperatorClientSecretRef = ref("client-untrusted")
	})

	r := request(t, tenant, opsv1alpha1.ReconfigureTLS, tls(func(s *etcdv1alpha2.TLSSpec) {
		peer(s)
		s.Client.ServerSecretRef = ref("server-other")
	}))
	confirm(t, tenant, r)
	await(t, tenant, r, opsv1alpha1.Successful)
	require.Equal(t, "3/3", r.Status.Done)
	now := mustCluster(t, tenant).Spec.TLS
	require.Equal(t, []string{"peer-other", "server-other"}, []string{now.Peer.SecretRef.Name, now.Client.ServerSecretRef.Name})
	_, err = tenant.AwaitWhole(t.Context(), 3, 2*time.Minute)
	require.NoError(t, err)
	got, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	await(t, tenant, request(t, tenant, opsv1alpha1.Restart), opsv1alpha1.Successful)
}
