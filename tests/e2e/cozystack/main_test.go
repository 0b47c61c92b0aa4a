// Package cozystack follows the steps of examples/cozystack on a simulated Cozystack with its built-in backup driver, and then backs up
// and restores a tenant as its users would.
package cozystack

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/cozystack"
	"github.com/cozy-etcd/cozy-etcd/tests/env/helmcontroller"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
	"github.com/cozy-etcd/cozy-etcd/tests/env/stockdriver"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestAlongsideTheBuiltInDriver(t *testing.T) {
	servers.Need(t)
	stage.Silence()
	ctx := t.Context()
	e, err := cozystack.Start(ctx, env.Options{Name: "cozystack"})
	require.NoError(t, err)
	t.Cleanup(e.Stop)
	tenant := install(t, e)
	requireOwnerNeedsItsKey(t, tenant)
	requireBacksUp(t, tenant)
	requireOtherKindsIgnored(t, tenant)
	requireRestores(t, tenant)
	requireSwitchesToThePrivateStore(t, e, tenant)
}

// install follows the steps of the README in order.
func install(t *testing.T, e *cozystack.Platform) *harness.Tenant {
	t.Helper()
	ctx := t.Context()
	apply := func(file string) {
		root, err := env.Root()
		require.NoError(t, err)
		objects, err := harness.Example(root, "cozystack", file)
		require.NoError(t, err)
		for _, o := range objects {
			require.NoError(t, e.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(o), client.FieldOwner("kubectl")))
		}
	}
	createOperator(t, e)
	installPackage(t, e)
	p, err := harness.PrepareInstalled(ctx, e.Env)
	require.NoError(t, err)
	tenant := &harness.Tenant{Platform: p, Namespace: cozystack.Tenant}
	_, err = tenant.AwaitWhole(ctx, 3, time.Minute)
	require.NoError(t, err)
	requireBuiltInDriverServes(t, e)
	controller, err := p.StartController(ctx)
	require.NoError(t, err)
	t.Cleanup(func() {
		controller.Stop(10 * time.Second)
		if t.Failed() {
			t.Logf("the controller's log ends with:\n%s", controller.LogTail(16384))
		}
	})
	require.Equal(t, []string{cozystack.FormerService}, servicesOf(t, tenant))

	apply("tenant-chart.yaml")
	defragmentation := &batchv1.CronJob{Namespace: tenant.Namespace, Name: "etcd-defrag"}
	require.NoError(t, e.Client.Patch(ctx, defragmentation, merge(`{"metadata":{"annotations":{"helm.sh/resource-policy":"keep"}}}`)))
	namespace := &corev1.Namespace{Name: tenant.Namespace}
	require.NoError(t, e.Client.Patch(ctx, namespace, merge(`{"metadata":{"labels":{"cozy-etcd.io/tenant-chart":"enabled"}}}`)))
	hr := &fluxv2.HelmRelease{Namespace: tenant.Namespace, Name: harness.ReleaseName}
	require.Eventually(t, func() bool { // a new policy takes effect after a short delay
		touch := merge(`{"metadata":{"annotations":{"reconcile.fluxcd.io/requestedAt":"` + time.Now().String() + `"}}}`)
		return e.Client.Patch(ctx, hr, touch) == nil && hr.Spec.ChartRef.Name == "cozy-etcd-tenant"
	}, time.Minute, harness.Poll)
	require.Eventually(t, func() bool {
		err := e.Client.Get(ctx, client.ObjectKeyFromObject(hr), hr)
		return err == nil && hr.Status.ObservedGeneration == hr.Generation &&
			meta.IsStatusConditionTrue(hr.Status.Conditions, fluxv2.ConditionReady)
	}, time.Minute, harness.Poll)
	require.NoError(t, e.Client.Get(ctx, client.ObjectKeyFromObject(defragmentation), defragmentation))
	autoscaler := &metav1.PartialObjectMetadata{APIVersion: "autoscaling.k8s.io/v1", Kind: "VerticalPodAutoscaler"}
	require.NoError(t, e.Client.Get(ctx, client.ObjectKeyFromObject(hr), autoscaler), "new members keep their memory")
	return tenant
}

// createOperator creates the Deployment that package.yaml names, as Cozystack has it.
func createOperator(t *testing.T, e *cozystack.Platform) {
	t.Helper()
	labels := map[string]string{"app.kubernetes.io/name": "etcd-operator"}
	d := &appsv1.Deployment{Namespace: "cozy-etcd-operator", Name: "etcd-operator-controller-manager"}
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	d.Spec.Template.Labels = labels
	d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "manager", Image: "ghcr.io/cozystack/etcd-operator:v0.5.6"}}
	require.NoError(t, e.Namespace(t.Context(), d.Namespace))
	require.NoError(t, e.Client.Create(t.Context(), d))
	require.NoError(t, e.Client.Status().Patch(t.Context(), d, merge(`{"status":{"replicas":1,"readyReplicas":1,"availableReplicas":1}}`)))
}

func requireBacksUp(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	objects, err := harness.Example(tenant.Root, "cozystack", "backupjob.yaml")
	require.NoError(t, err)
	objects[0].SetNamespace(tenant.Namespace)
	require.NoError(t, tenant.Client.Create(ctx, objects[0]))
	job, err := tenant.AwaitBackup(ctx, objects[0].GetName(), time.Minute)
	require.NoError(t, err)
	require.True(t, meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionSnapshotStored),
		"this controller handled the job")
	snapshots := &etcdv1alpha2.EtcdSnapshotList{}
	backups := &backupsv1alpha1.BackupList{}
	require.NoError(t, tenant.Client.List(ctx, snapshots, client.InNamespace(tenant.Namespace)))
	require.NoError(t, tenant.Client.List(ctx, backups, client.InNamespace(tenant.Namespace)))
	require.Len(t, snapshots.Items, 1)
	require.Len(t, backups.Items, 1)
	require.NotEmpty(t, backups.Items[0].Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], "the revision was read from the members")
}

// requireOtherKindsIgnored checks that only the built-in driver handles a job for another kind of application.
func requireOtherKindsIgnored(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	job := &backupsv1alpha1.BackupJob{Namespace: tenant.Namespace, Name: "orders",
		Spec: backupsv1alpha1.BackupJobSpec{
			BackupClassName: "cozy-default", ApplicationRef: corev1.TypedLocalObjectReference{Kind: "Postgres", Name: "orders"},
		}}
	require.NoError(t, tenant.Client.Create(ctx, job, client.FieldOwner("tenant")))
	job, err := tenant.AwaitBackup(ctx, job.Name, time.Minute)
	require.NoError(t, err)
	for _, entry := range job.ManagedFields {
		require.Contains(t, []string{"tenant", stockdriver.ServiceAccount}, entry.Manager)
	}
}

func requireRestores(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	c, err := tenant.DataStoreClient(ctx)
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.NoError(t, harness.Write(ctx, c, "/later", "bad", 5))
	_, err = tenant.Restore(ctx, "back", "before-upgrade", nil)
	require.NoError(t, err)
	job, err := tenant.AwaitRestore(ctx, "back", 3*time.Minute)
	require.NoError(t, err)
	require.True(t, meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionWhole), "this controller handled the job")
	got, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	require.Equal(t, []string{harness.ReleaseName}, servicesOf(t, tenant))
	now, err := c.Get(ctx, "/later")
	require.NoError(t, err)
	require.Less(t, now.Header.Revision, int64(1_000_000_000), "the revision bump is based on the revision of the replaced members")
	requireFailedUpgradeIsRetried(t, tenant)
	requireSurvivesHelmRollback(t, tenant)
}

// requireFailedUpgradeIsRetried makes an upgrade fail. With the policy of the example, Flux does not roll back.
func requireFailedUpgradeIsRetried(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	tenant.Flux.FailNext(tenant.Namespace, harness.ReleaseName, "upgrade", helmcontroller.AfterWrites, 1)
	err := tenant.Flux.ForceReconcile(t.Context(), tenant.Namespace, harness.ReleaseName)
	require.ErrorContains(t, err, "UpgradeFailed")
	require.NotContains(t, err.Error(), "Rollback")
	require.NoError(t, tenant.Flux.ForceReconcile(t.Context(), tenant.Namespace, harness.ReleaseName))
}

// restoreRemediation exempts the tenant from the policy of the example, and lets Cozystack's remediation apply again.
func restoreRemediation(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	namespace := &corev1.Namespace{Name: tenant.Namespace}
	removeLabel := merge(`{"metadata":{"labels":{"cozy-etcd.io/tenant-chart":null}}}`)
	require.NoError(t, tenant.Client.Patch(ctx, namespace, removeLabel))

	// Admission sees the namespace's labels after a short delay.
	require.Eventually(t, func() bool {
		hr := &fluxv2.HelmRelease{Namespace: tenant.Namespace, Name: harness.ReleaseName}
		err := tenant.Client.Patch(ctx, hr, merge(`{"spec":{"upgrade":{"strategy":null}}}`))
		return err == nil && hr.Spec.Upgrade.Strategy == nil
	}, time.Minute, harness.Poll)
}

// requireSurvivesHelmRollback makes the next upgrade fail. Without the policy, Cozystack's remediation rolls back to
// the previous manifest, which must not affect the restored cluster.
func requireSurvivesHelmRollback(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	restoreRemediation(t, tenant)
	restored, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	tenant.Flux.FailNext(tenant.Namespace, harness.ReleaseName, "upgrade", helmcontroller.AfterWrites, 1)
	require.ErrorContains(t, tenant.Flux.ForceReconcile(ctx, tenant.Namespace, harness.ReleaseName), "RollbackSucceeded")
	now, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	require.Equal(t, restored.UID, now.UID)
	require.Equal(t, restored.Spec, now.Spec)
}

// servicesOf returns the Services that the host names of the tenant's members belong to.
func servicesOf(t *testing.T, tenant *harness.Tenant) []string {
	t.Helper()
	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, tenant.Client.List(t.Context(), members, client.InNamespace(tenant.Namespace)))
	var services []string
	for i := range members.Items {
		services = append(services, strings.Split(members.Items[i].Host(), ".")[1])
	}
	slices.Sort(services)
	return slices.Compact(services)
}

func merge(patch string) client.Patch {
	return client.RawPatch(types.MergePatchType, []byte(patch))
}
