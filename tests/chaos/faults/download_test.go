package faults

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestNothingIsDeletedBeforeADownload(t *testing.T) {
	stage.Controller(t, platform, harness.AllInJobs)
	runParallel(t, map[string]func(*testing.T){
		"the Pods are blocked from the store": podsAreBlockedFromTheStore,
		"the store refuses If-Match":          storeRefusesIfMatch,
		"the store refuses only the rollback": storeRefusesOnlyTheRollback,
		"the quota is exactly full":           quotaIsExactlyFull,
		"a quorum recovery is blocked":        quorumRecoveryIsBlocked,
		"a migration is cancelled":            migrationIsCancelled,
		"a migration is blocked":              migrationIsBlocked,
		"the policy confines the Pod":         policyConfinesTheDownloadPod,
	})
}

func everyPod(_, _ string) bool { return true }

func clusterUID(t *testing.T, tenant *harness.Tenant) types.UID {
	t.Helper()
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	return cluster.UID
}

// requireRefused runs a restore that must end with the reason, and leave the cluster. It returns the job's message.
func requireRefused(t *testing.T, tenant *harness.Tenant, name string, options map[string]any, wanted string) string {
	t.Helper()
	before := clusterUID(t, tenant)
	restore(t, tenant, name, options)
	job, err := tenant.AwaitRestore(t.Context(), name, waitTimeout)
	require.Error(t, err, "the restore was not refused")
	require.Equal(t, wanted, reason(job), job.Status.Message)
	require.Equal(t, before, clusterUID(t, tenant))
	t.Log(job.Status.Message)
	return job.Status.Message
}

func requireRestored(t *testing.T, tenant *harness.Tenant, name string, options map[string]any) string {
	t.Helper()
	restore(t, tenant, name, options)
	job, err := tenant.AwaitRestore(t.Context(), name, waitTimeout)
	require.NoError(t, err)
	return job.Status.Message
}

func podsAreBlockedFromTheStore(t *testing.T) {
	tenant, etcd, saved := backedUp(t, "blocked")
	current := write(t, etcd, "later")
	unblock := stage.Inject(t, tenant, etcdoperator.Plan{BlockStore: everyPod})

	for i, options := range []map[string]any{{"dryRun": true}, {"safetySnapshot": false}, nil} {
		message := requireRefused(t, tenant, fmt.Sprint("blocked-", i), options, backupsv1alpha1.ReasonDownloadFailed)
		require.Contains(t, message, "connection refused")
		require.Contains(t, message, "examples/cozystack/allow-etcd-to-store.yaml")
		requireKeys(t, etcd, current)
	}

	unblock()
	require.NotContains(t, requireRestored(t, tenant, "allowed", nil), "download")
	requireKeys(t, etcd, saved)
}

// refuseSecondRanges simulates SeaweedFS 3.97 to 3.99, which refuses If-Match for a large object, although the ETag is
// its own.
func refuseSecondRanges(tenant *harness.Tenant) (repair func()) {
	return store.Inject(s3.Fault{
		Match: func(r *http.Request) bool {
			isLarge := strings.HasPrefix(r.Header.Get("Range"), "bytes=5242880-")
			return isLarge && r.Header.Get("If-Match") != "" && strings.Contains(r.URL.Path, "/"+tenant.Namespace+"/")
		},
		Status: http.StatusPreconditionFailed,
		Code:   "PreconditionFailed",
	})
}

func storeRefusesOnlyTheRollback(t *testing.T) {
	tenant, etcd, saved := backedUp(t, "grown")
	for i := range 6 {
		_, err := etcd.Put(t.Context(), fmt.Sprint("/registry/large/", i), strings.Repeat("x", 1<<20))
		require.NoError(t, err)
	}

	repair := refuseSecondRanges(tenant)
	defer repair()
	require.Contains(t, requireRefused(t, tenant, "refused", nil, backupsv1alpha1.ReasonDownloadFailed), "412")

	repair()
	requireRestored(t, tenant, "repaired", nil)
	requireKeys(t, etcd, saved)
}

func storeRefusesIfMatch(t *testing.T) {
	tenant := stage.Application(t, platform, "conditional")
	etcd := stage.Login(t, tenant)
	for i := range 6 {
		_, err := etcd.Put(t.Context(), fmt.Sprint("/registry/large/", i), strings.Repeat("x", 1<<20))
		require.NoError(t, err)
	}
	saved := write(t, etcd, "good")
	backUp(t, tenant, "b1")
	current := write(t, etcd, "later")

	repair := refuseSecondRanges(tenant)
	defer repair()
	for i, options := range []map[string]any{{"dryRun": true}, nil} {
		message := requireRefused(t, tenant, fmt.Sprint("refused-", i), options, backupsv1alpha1.ReasonDownloadFailed)
		require.Contains(t, message, "412 for If-Match")
		requireKeys(t, etcd, current)
	}

	repair()
	requireRestored(t, tenant, "repaired", nil)
	requireKeys(t, etcd, saved)
}

// No quota controller runs, so the test writes the usage.
func quotaIsExactlyFull(t *testing.T) {
	tenant, etcd, saved := backedUp(t, "exact")
	write(t, etcd, "later")
	quota := createQuota(t, tenant.Namespace, corev1.ResourcePods, "1")
	setUsage := func(pods int) {
		usage := fmt.Appendf(nil, `{"status":{"used":{"pods":"%d"}}}`, pods)
		require.NoError(t, platform.Client.Status().Patch(t.Context(), quota, client.RawPatch(types.MergePatchType, usage)))
	}
	setUsage(1)

	options := map[string]any{"safetySnapshot": false}
	message := requireRefused(t, tenant, "full", options, backupsv1alpha1.ReasonDownloadNotChecked)
	require.Contains(t, message, "exceeded quota")
	require.Contains(t, message, "spec.options.skipDownloadCheck")

	options["skipDownloadCheck"] = true
	duringDeletion(t, tenant, "skipped", options, func(*backupsv1alpha1.RestoreJob) { setUsage(0) })
	job, err := tenant.AwaitRestore(t.Context(), "skipped", waitTimeout)
	require.NoError(t, err)
	require.Contains(t, job.Status.Message, "did not run")
	requireKeys(t, etcd, saved)
}

func createRequest(t *testing.T, tenant *harness.Tenant, spec opsv1alpha1.EtcdOpsRequestSpec) *opsv1alpha1.EtcdOpsRequest {
	t.Helper()
	spec.ClusterRef.Name = tenant.EtcdName()
	spec.BackupClassName = "etcd-s3"
	request := &opsv1alpha1.EtcdOpsRequest{
		Namespace: tenant.Namespace, GenerateName: "request-",
		Spec: spec,
	}
	require.NoError(t, platform.Client.Create(t.Context(), request))
	return request
}

func awaitRequest(t *testing.T, tenant *harness.Tenant, request *opsv1alpha1.EtcdOpsRequest, wanted opsv1alpha1.Phase) {
	t.Helper()
	ended := func() bool { return request.Status.Phase.Terminal() && len(request.Finalizers) == 0 }
	require.NoError(t, tenant.Await(t.Context(), request.Name, request, waitTimeout, ended), request.Status.Message)
	require.Equal(t, wanted, request.Status.Phase, request.Status.Message)
	t.Log(request.Status.Message)
}

func quorumRecoveryIsBlocked(t *testing.T) {
	tenant := stage.Tenant(t, platform, "survivor", time.Hour, harness.Quick(3))
	before := clusterUID(t, tenant)
	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, platform.Client.List(t.Context(), members, client.InNamespace(tenant.Namespace)))
	survivor := members.Items[0].Name

	stage.Inject(t, tenant, etcdoperator.Plan{
		BlockStore:    everyPod,
		HoldContainer: func(_, pod, container string) bool { return container == "etcd" && pod != survivor },
	})
	for _, member := range members.Items[1:] {
		require.NoError(t, platform.Operator.KillMember(tenant.Namespace, member.Name))
	}

	// A request is denied until the survivor has noticed the loss of the quorum.
	var request *opsv1alpha1.EtcdOpsRequest
	for request == nil || request.Status.Phase == opsv1alpha1.Denied {
		request = createRequest(t, tenant,
			opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.RecoverFromQuorumLoss, Member: survivor})
		ended := func() bool { return request.Status.Phase.Terminal() }
		require.NoError(t, tenant.Await(t.Context(), request.Name, request, waitTimeout, ended), request.Status.Message)
	}
	require.Equal(t, opsv1alpha1.Failed, request.Status.Phase)
	require.Contains(t, request.Status.Message, "cannot reach the store")
	require.Equal(t, before, clusterUID(t, tenant))
}

// Neither a worker nor a Pod of the tenant reaches the store. The control plane keeps running until both do.
func migrationIsBlocked(t *testing.T) {
	class := &storagev1.StorageClass{Name: "moved", Provisioner: "cozy-etcd.test/loopback"}
	create(t, class)
	tenant := stage.Application(t, platform, "moving")
	before := clusterUID(t, tenant)
	controlPlane := stage.ControlPlane(t, tenant, "kube", "registry")
	generation := controlPlane.Generation
	migration := opsv1alpha1.EtcdOpsRequestSpec{
		Type:             opsv1alpha1.StorageMigration,
		StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: class.Name},
		Confirm:          tenant.Namespace + "/" + tenant.EtcdName(),
	}

	unblockPods := stage.Inject(t, tenant, etcdoperator.Plan{BlockStore: everyPod})
	unblockWorkers := store.Inject(s3.Fault{
		Match: func(r *http.Request) bool {
			return r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, ".worker-check")
		},
		Break: true,
	})
	defer unblockWorkers()
	request := createRequest(t, tenant, migration)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(request), request))
		require.Contains(c, request.Status.Message, "a worker cannot read from the store")
	}, waitTimeout, harness.Poll)

	unblockWorkers()
	awaitRequest(t, tenant, request, opsv1alpha1.Failed)
	require.Contains(t, request.Status.Message, "cannot reach the store")
	require.Equal(t, before, clusterUID(t, tenant))
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(controlPlane), controlPlane))
	require.Equal(t, generation, controlPlane.Generation, "the control plane was scaled down")
	stored, err := platform.S3.List(t.Context(), "example/"+tenant.Namespace+"/")
	require.NoError(t, err)
	require.Empty(t, stored, "the test objects are deleted")

	unblockPods()
	awaitRequest(t, tenant, createRequest(t, tenant, migration), opsv1alpha1.Successful)
}

// The request is deleted while the Pod of its download check does not start.
func migrationIsCancelled(t *testing.T) {
	class := &storagev1.StorageClass{Name: "unused", Provisioner: "cozy-etcd.test/loopback"}
	create(t, class)
	tenant := stage.Application(t, platform, "staying")
	controlPlane := stage.ControlPlane(t, tenant, "kube", "registry")
	generation := controlPlane.Generation

	stage.Inject(t, tenant, etcdoperator.Plan{HoldStart: everyPod})
	request := createRequest(t, tenant, opsv1alpha1.EtcdOpsRequestSpec{
		Type:             opsv1alpha1.StorageMigration,
		StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: class.Name},
		Confirm:          tenant.Namespace + "/" + tenant.EtcdName(),
	})
	checking := func() bool { return strings.Contains(request.Status.Message, "can download the snapshot") }
	require.NoError(t, tenant.Await(t.Context(), request.Name, request, waitTimeout, checking), request.Status.Message)

	require.NoError(t, platform.Client.Delete(t.Context(), request))
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(platform.Client.Get(t.Context(), client.ObjectKeyFromObject(request), request))
	}, waitTimeout, harness.Poll)

	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(controlPlane), controlPlane))
	require.Equal(t, generation, controlPlane.Generation, "the control plane was scaled down")
	pods := &corev1.PodList{}
	ofChecks := client.HasLabels{backupsv1alpha1.LabelDownloadCheck}
	require.NoError(t, platform.Client.List(t.Context(), pods, client.InNamespace(tenant.Namespace), ofChecks))
	require.Empty(t, pods.Items)
	stored, err := platform.S3.List(t.Context(), "example/"+tenant.Namespace+"/")
	require.NoError(t, err)
	require.Empty(t, stored, "the test object is deleted")
}
