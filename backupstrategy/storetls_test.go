package backupstrategy

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func trustWithCA(name string) Trust {
	withCA := trust()
	withCA.Strategy.Spec.Template.Destination.S3.CASecretRef = &corev1.SecretKeySelector{Name: name, Key: "ca.crt"}
	return withCA
}

func TestTheStrategyAndNotTheBackupDecidesHowTheStoreIsVerified(t *testing.T) {
	backup := cozystackBackup()
	backup.Status.UnderlyingResources = nil
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataInsecureSkipTLSVerify] = "true"
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataCASecretName] = "forged"
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataCASecretKey] = "ca.crt"

	object, err := TrustedSource(backup, trust())
	require.NoError(t, err)
	require.Zero(t, object.TLS)

	object, err = TrustedSource(backup, trustWithCA(`{{ "store" }}-ca`))
	require.NoError(t, err)
	require.Equal(t, StoreTLS{CASecretName: "store-ca", CASecretKey: "ca.crt"}, object.TLS)

	_, err = TrustedSource(backup, trustWithCA(`{{ "" }}`))
	require.ErrorContains(t, err, "caSecretRef.name")
}

func TestARecordedFolderGetsANewCAWithoutBecomingAnotherDestination(t *testing.T) {
	backup := cozystackBackup()
	object, err := TrustedSource(backup, trust())
	require.NoError(t, err)

	current, changed := MovedFolder(object.Folder(), backup.Spec.ApplicationRef, trustWithCA("store-ca"))
	require.True(t, changed)
	require.Equal(t, "store-ca", current.TLS.CASecretName)
	require.True(t, current.EqualButForSecret(object.Folder()))
}
