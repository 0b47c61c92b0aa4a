package cozystack

import (
	"testing"
	"time"

	"filippo.io/age"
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

// installPackage stands in for Cozystack's operator. It installs the HelmRelease of controller.yaml with the Package's values,
// and with a key for each owner, as before the Package had a private store.
func installPackage(t *testing.T, e *cozystack.Platform) {
	t.Helper()
	ctx := t.Context()
	root, err := env.Root()
	require.NoError(t, err)
	strategy := exampleStrategy(t, e, root)
	strategy.SetAnnotations(nil)
	require.NoError(t, unstructured.SetNestedField(strategy.Object, "cozy-etcd-bucket-creds", s3Field("credentialsSecretRef", "name")...))
	require.NoError(t, e.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(strategy), client.FieldOwner("kubectl")))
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
	require.Subset(t, values["controller"], map[string]any{"defaultPlanClass": packageClass})
	const ownersKeys = "cozy-etcd-system/etcd-bucket-{namespace}"
	require.NoError(t, unstructured.SetNestedField(values, ownersKeys, "controller", "dedicatedCredentialsSource"))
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

func s3Field(path ...string) []string {
	return append([]string{"spec", "template", "destination", "s3"}, path...)
}

// exampleStrategy returns the strategy of the dedicated bucket, with the environment's store filled in.
func exampleStrategy(t *testing.T, e *cozystack.Platform, root string) *unstructured.Unstructured {
	t.Helper()
	objects, err := harness.Example(root, "cozystack", "dedicated-bucket.yaml")
	require.NoError(t, err)
	for field, value := range map[string]string{"endpoint": e.S3.Endpoint, "bucket": e.S3.Bucket} {
		require.NoError(t, unstructured.SetNestedField(objects[0].Object, value, s3Field(field)...))
	}
	return objects[0]
}

// requireSwitchesToThePrivateStore applies the example's strategy, and backs up without the owner's key.
func requireSwitchesToThePrivateStore(t *testing.T, e *cozystack.Platform, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	identity, err := age.GenerateX25519Identity() //nolint:staticcheck // X25519 keys stay valid
	require.NoError(t, err)
	require.NoError(t, e.Client.Create(ctx, &corev1.Secret{
		Namespace: "cozy-etcd-system", Name: "etcd-store",
		StringData: map[string]string{
			"AWS_ACCESS_KEY_ID": e.S3.AccessKey, "AWS_SECRET_ACCESS_KEY": e.S3.SecretKey, "identity": identity.String(),
		},
	}))
	strategy := client.ApplyConfigurationFromUnstructured(exampleStrategy(t, e, tenant.Root))
	require.NoError(t, e.Client.Apply(ctx, strategy, client.FieldOwner("kubectl")))
	require.Eventually(t, func() bool {
		switched := &strategyv1alpha1.Etcd{}
		err := e.Client.Get(ctx, client.ObjectKey{Name: "etcd-dedicated"}, switched)
		return err == nil && meta.IsStatusConditionTrue(switched.Status.Conditions, "Private")
	}, time.Minute, harness.Poll)
	require.NoError(t, e.Client.Delete(ctx, &corev1.Secret{Namespace: "cozy-etcd-system", Name: "etcd-bucket-" + tenant.Namespace}))

	job := &backupsv1alpha1.BackupJob{Namespace: tenant.Namespace, Name: "private"}
	job.Spec.BackupClassName = packageClass
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
	require.NoError(t, e.Client.Create(ctx, job))
	_, err = tenant.AwaitBackup(ctx, job.Name, time.Minute)
	require.NoError(t, err)
	backup := &backupsv1alpha1.Backup{}
	require.NoError(t, e.Client.Get(ctx, client.ObjectKeyFromObject(job), backup))
	require.Contains(t, backup.Status.Artifact.URI, ".zst.age")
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
