package plugin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestPoliciesThatAreNewerThanAnEtcdAreFoundWhileItServes(t *testing.T) {
	stage.Controller(t, platform)
	applyControllerDeployment(t)
	const namespace = "newer-policies"
	ctx := t.Context()
	values := harness.Quick(1)
	tenant := stage.Tenant(t, platform, namespace, time.Hour, values)
	stage.Backup(t, tenant, "b")
	before, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	administrator := admin(t, namespace)
	requireOnlyDryRuns(t, namespace)

	rule := policy.Rule{Operation: admissionv1.Create, Resource: "persistentvolumeclaims", Requires: policy.HasTeamLabel}
	rule.Enforce(t, platform.Client, namespace)
	administrator.shows(3, "check -n "+namespace, `Restores +Failed`, `MembersNotAdmitted`, `podLabels`)
	_, err = tenant.Restore(ctx, "refused", "b", nil)
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "refused", 4*time.Minute)
	require.ErrorContains(t, err, policy.Denial)
	requireMigrationDenied(t, tenant, "PersistentVolumeClaim")
	cluster, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	require.Equal(t, before.UID, cluster.UID)

	// The remedy in the message works.
	values["podLabels"] = map[string]any{"team": "a"}
	require.NoError(t, tenant.SetValues(ctx, values))
	administrator.shows(3, "check -n "+namespace, `Restores +Passed +found no obstacle to recreating 1`)
	_, err = tenant.Restore(ctx, "admitted", "b", map[string]any{"safetySnapshot": false})
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "admitted", 4*time.Minute)
	require.NoError(t, err)

	// The cluster has labels, so this policy denies none of the following migrations.
	rule = policy.Rule{
		Operation: admissionv1.Create,
		Resource:  "etcdclusters",
		Requires:  "has(object.metadata.labels)",
		Reason:    metav1.StatusReasonInvalid,
	}
	rule.Enforce(t, platform.Client, namespace)

	stage.ControlPlane(t, tenant, "kube", "registry")
	const byOthers = "!request.userInfo.username.endsWith(':etcd-controller')"
	// The policies accumulate, so each refuses a write that is tried before the previous one.
	for _, c := range []struct {
		operation admissionv1.OperationType
		resource  string
		subject   string
	}{
		{admissionv1.Create, "restorejobs", "the RestoreJob"},
		{admissionv1.Create, "backups", "the Backup"},
		{admissionv1.Update, "tenantcontrolplanes", "TenantControlPlane"},
		{admissionv1.Delete, "etcdclusters", "the deletion of the EtcdCluster"},
	} {
		rule = policy.Rule{Operation: c.operation, Resource: c.resource, Requires: byOthers}
		rule.Enforce(t, platform.Client, namespace)
		requireMigrationDenied(t, tenant, c.subject)
	}
	administrator.shows(3, "check -n "+namespace, `Restores +Failed`, `RecreateRefused`)
}

// requireMigrationDenied checks that a policy's refusal of the subject denies a migration before its confirmation.
func requireMigrationDenied(t *testing.T, tenant *harness.Tenant, subject string) {
	t.Helper()
	class := &storagev1.StorageClass{Provisioner: "cozy-etcd.test/loopback"}
	class.Name = tenant.Namespace
	require.NoError(t, client.IgnoreAlreadyExists(platform.Client.Create(t.Context(), class)))

	request := &opsv1alpha1.EtcdOpsRequest{
		Namespace: tenant.Namespace, GenerateName: "migrate-",
		Spec: opsv1alpha1.EtcdOpsRequestSpec{
			ClusterRef:       corev1.LocalObjectReference{Name: harness.ReleaseName},
			Type:             opsv1alpha1.StorageMigration,
			BackupClassName:  "etcd-s3",
			StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: class.Name},
		},
	}
	require.NoError(t, tenant.Client.Create(t.Context(), request))
	denied := func() bool { return request.Status.Phase == opsv1alpha1.Denied }
	err := tenant.Await(t.Context(), request.Name, request, 2*time.Minute, denied)
	require.NoError(t, err, "%+v", request.Status)
	require.Regexp(t, subject+".*"+policy.Denial, request.Status.Message)
}

// requireOnlyDryRuns checks that the controller may try a claim and a Service, but create neither.
func requireOnlyDryRuns(t *testing.T, namespace string) {
	t.Helper()
	config := rest.AnonymousClientConfig(platform.Config)
	config.BearerToken = platform.Token
	controller, err := client.New(config, client.Options{})
	require.NoError(t, err)

	metadata := metav1.ObjectMeta{Namespace: namespace, Name: "other"}
	service := &corev1.Service{ObjectMeta: metadata}
	service.Spec.ClusterIP = corev1.ClusterIPNone
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metadata}
	claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	for _, object := range []client.Object{service, claim} {
		require.ErrorContains(t, controller.Create(t.Context(), object), "only in dry runs")
		require.NoError(t, controller.Create(t.Context(), object, client.DryRunAll))
	}
}
