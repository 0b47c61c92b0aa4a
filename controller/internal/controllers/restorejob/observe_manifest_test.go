package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
)

// setupDeletedCluster creates a job whose Backup has a smaller size and quota than releaseManifest, and another version.
func (f *fixture) setupDeletedCluster(job string) {
	backup := newBackup()
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterSpec] = `{"version":"3.6.10","replicas":1,
		"storage":{"size":"2Gi"},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000}}`
	f.create(backup, newJob(job))
}

func TestADeletedClusterGetsTheSettingsOfAPlainHelmRelease(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupDeletedCluster("again")
	secret := helmReleaseSecret(t, f.ns)
	secret.Labels = map[string]string{helm.LabelStatus: helm.StatusDeployed}
	f.create(secret)

	f.requireRestoredWithWarning("again", "differs from the Helm release in spec.version. ")

	cluster := f.cluster()
	require.Equal(t, "3.6.10", stringField(cluster, "spec", "version"))
	require.Equal(t, "3Gi", stringField(cluster, "spec", "storage", "size"))
	require.Equal(t, "yes", cluster.GetLabels()["chart.example/label"])
	require.Equal(t, "Automatic", cluster.GetAnnotations()["cozy-etcd.io/changes"])
	require.Equal(t, "etcd", cluster.GetAnnotations()[helm.AnnotationReleaseName])
}

func TestADeletedClusterWithoutAManifestIsRestoredWithAWarning(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupDeletedCluster("again")

	f.requireRestoredWithWarning("again", "helm get manifest etcd -n "+f.ns+" | kubectl apply -n "+f.ns+" -f -")
}

func TestADeletedClusterInGitOpsModeNeedsNoManifest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupDeletedCluster("again")
	etcd := chartCluster(f.ns, true)
	etcd.SetGroupVersionKind(gitopsv1alpha1.GroupVersion.WithKind("Etcd"))
	f.create(etcd)

	job := f.finish("again")

	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.NotContains(t, job.Status.Message, "manifest")
}
