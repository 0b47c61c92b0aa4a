package cozystack

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/cozystack"
	"github.com/cozy-etcd/cozy-etcd/tests/env/stockdriver"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const packageClass = "cozy-etcd"

// installPackage stands in for Cozystack's operator. It installs the HelmRelease of controller.yaml with the Package's values.
func installPackage(t *testing.T, e *cozystack.Platform) {
	t.Helper()
	ctx := t.Context()
	root, err := env.Root()
	require.NoError(t, err)
	provideBucket(t, e, root)
	packaged, err := harness.Example(root, "cozystack", "package.yaml")
	require.NoError(t, err)
	source := packaged[1]
	pkg := packaged[2]
	require.Equal(t, source.GetName(), pkg.GetName(), "a Package finds its source by name")
	require.Equal(t, "true", source.GetAnnotations()["operator.cozystack.io/skip-cozystack-values"], "the schema rejects those values")
	values, _, err := unstructured.NestedMap(pkg.Object, "spec", "components", "etcd-controller", "values")
	require.NoError(t, err)
	plain, err := harness.Example(root, "cozystack", "controller.yaml")
	require.NoError(t, err)
	release := plain[1]
	common, _, err := unstructured.NestedMap(release.Object, "spec", "values")
	require.NoError(t, err)
	for name := range common {
		require.Subset(t, values[name], common[name])
	}
	require.NoError(t, unstructured.SetNestedMap(release.Object, values, "spec", "values"))
	for _, o := range plain {
		require.NoError(t, e.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(o), client.FieldOwner("kubectl")))
	}
	require.Eventually(t, func() bool {
		hr := &fluxv2.HelmRelease{}
		err := e.Client.Get(ctx, client.ObjectKeyFromObject(release), hr)
		return err == nil && meta.IsStatusConditionTrue(hr.Status.Conditions, fluxv2.ConditionReady)
	}, time.Minute, harness.Poll)
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(t, e.Client.Get(ctx, client.ObjectKey{Name: packageClass}, class))
	for _, kind := range []string{"Etcd", "Kubernetes"} {
		entry, err := backupstrategy.Resolve(class, corev1.TypedLocalObjectReference{Kind: kind})
		require.NoError(t, err)
		require.NoError(t, e.Client.Get(ctx, client.ObjectKey{Name: entry.StrategyRef.Name}, &strategyv1alpha1.Etcd{}))
		log, err := backupstrategy.ParseChangeLog(entry.Parameters, nil)
		require.NoError(t, err)
		retention, err := backupstrategy.ParseRetention(entry.Parameters, nil)
		require.NoError(t, err)
		require.True(t, log.Enabled && retention.OfPlans(), kind)
		require.NotContains(t, entry.Parameters, "descendants.enabled")
	}
	require.NoError(t, e.Client.Get(ctx, client.ObjectKey{Name: packageClass + "-shared"}, class))
	require.Equal(t, "true", class.Spec.Strategies[0].Parameters["descendants.enabled"])
}

// provideBucket applies the strategy of the dedicated bucket, with the environment's store filled in.
func provideBucket(t *testing.T, e *cozystack.Platform, root string) {
	t.Helper()
	objects, err := harness.Example(root, "cozystack", "dedicated-bucket.yaml")
	require.NoError(t, err)
	for field, value := range map[string]string{"endpoint": e.S3.Endpoint, "bucket": e.S3.Bucket} {
		require.NoError(t, unstructured.SetNestedField(objects[0].Object, value, "spec", "template", "destination", "s3", field))
	}
	require.NoError(t, e.Client.Create(t.Context(), objects[0]))
}

// requireOwnerNeedsItsKey checks that a tenant is not backed up with another's key, and then gives it its own.
func requireOwnerNeedsItsKey(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	key := &corev1.Secret{
		Namespace: "cozy-etcd-system", Name: "etcd-bucket-" + tenant.Namespace,
		StringData: map[string]string{"accessKey": tenant.S3.AccessKey, "secretKey": tenant.S3.SecretKey},
	}
	job := &backupsv1alpha1.BackupJob{Namespace: tenant.Namespace, Name: "without-a-key"}
	job.Spec.BackupClassName = packageClass
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
	require.NoError(t, tenant.Client.Create(ctx, job))
	_, err := tenant.AwaitBackup(ctx, job.Name, time.Minute)
	require.ErrorContains(t, err, "create Secret cozy-etcd-system/"+key.Name)

	require.NoError(t, tenant.Client.Create(ctx, key))
}

// requireBuiltInDriverServes checks that the built-in driver starts etcd jobs while the chart is installed, but its controller does not
// run. The namespace has no etcd, so the job fails afterwards.
func requireBuiltInDriverServes(t *testing.T, e *cozystack.Platform) {
	t.Helper()
	job := &backupsv1alpha1.BackupJob{Namespace: stockdriver.SourceNamespace, Name: "before-the-takeover"}
	job.Spec.BackupClassName = packageClass
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
	require.NoError(t, e.Client.Create(t.Context(), job))
	require.Eventually(t, func() bool {
		return e.Client.Get(t.Context(), client.ObjectKeyFromObject(job), job) == nil && job.Status.StartedAt != nil
	}, time.Minute, harness.Poll)
	require.NoError(t, e.Client.Delete(t.Context(), job))
}
