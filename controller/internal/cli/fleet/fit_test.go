package fleet_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

const (
	mebibyte   = 1 << 20
	doesNotFit = "NotRestorable NotRestorable"
)

func tenantWithData(dataBytes, snapshotBytes int64) tenant {
	a := fleettest.NewTenant("a")
	a.Backup.Status.Artifact = &backupsv1alpha1.BackupArtifact{SizeBytes: snapshotBytes}
	a.Backup.Annotations = map[string]string{
		backupsv1alpha1.AnnotationDataBytes: fmt.Sprintf(`{"total":%d}`, dataBytes),
	}
	return a
}

func TestAMinorUpgradeNeedsANewBackup(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Backup.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion] = "3.6.5"
	require.Equal(t, "Protected", protectionOf(t, a), "after a patch upgrade")

	a.Cluster.Spec.Version = "3.7.1"
	require.Equal(t, doesNotFit, protectionOf(t, a))
	require.Equal(t, []string{"backup", "--wait"}, load(t, a)[0].Attention[0].Command)

	newer := addBackup(a, "newer", "running", time.Minute)
	newer.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion] = "3.7.1"
	require.Equal(t, "Protected", protectionOf(t, a))
}

func TestDataThatHasOutgrownItsVolumeIsNotProtected(t *testing.T) {
	a := tenantWithData(900*mebibyte, 1500*mebibyte)
	a.Cluster.Spec.Storage.Size = resource.MustParse("2G")
	require.Equal(t, doesNotFit, protectionOf(t, a))
	require.Contains(t, load(t, a)[0].Attention[0].Message, "raise it to 4Gi", "enough for the whole snapshot")

	unverified := addBackup(a, "unverified", "running", time.Minute)
	unverified.Status.Artifact = a.Backup.Status.Artifact
	require.Equal(t, doesNotFit, protectionOf(t, a), "a new Backup changes nothing")

	a.Cluster.Spec.Storage.Size = resource.MustParse("4Gi")
	require.Equal(t, "Protected", protectionOf(t, a))
}

func TestAQuotaIsComparedWithTheDataAndNotWithFreePages(t *testing.T) {
	a := tenantWithData(100*mebibyte, 900*mebibyte)
	a.Cluster.Spec.Options = &etcdv1alpha2.EtcdOptions{QuotaBackendBytes: new(int64(200 * mebibyte))}
	require.Equal(t, "Protected", protectionOf(t, a))

	a.Cluster.Spec.Options.QuotaBackendBytes = new(int64(64 * mebibyte))
	require.Equal(t, doesNotFit, protectionOf(t, a))
}

func TestAPasswordRotationNeedsANewBackup(t *testing.T) {
	rotation := &opsv1alpha1.EtcdOpsRequest{Namespace: "a", Name: "rotate"}
	rotation.Spec.Type = opsv1alpha1.RotateAuth
	rotation.Spec.ClusterRef.Name = "etcd"
	rotation.Status.Phase = opsv1alpha1.Denied
	rotation.Status.CompletedAt = new(timeAgo(time.Hour))
	a := fleettest.NewTenant("a")
	a.Others = append(a.Others, rotation)
	require.Equal(t, "Protected", protectionOf(t, a))

	rotation.Status.Phase = opsv1alpha1.Successful
	require.Equal(t, doesNotFit, protectionOf(t, a))

	addBackup(a, "newer", "running", time.Minute)
	require.Equal(t, "Protected", protectionOf(t, a))
}

func TestAVolumeIsComparedWithThePagesThatARestoreWrites(t *testing.T) {
	a := tenantWithData(52*mebibyte, 102*mebibyte)
	a.Cluster.Spec.Storage.Size = resource.MustParse("384Mi")
	require.Equal(t, "Protected", protectionOf(t, a), "the keys and values alone fit")

	a.Backup.Annotations[backupsv1alpha1.AnnotationDataBytes] = snapshotinfo.DataSizesAnnotation(database.Facts{
		Keys:          database.Count{Bytes: 52 * mebibyte},
		DatabaseBytes: 102 * mebibyte,
		InUseBytes:    102 * mebibyte,
	})
	require.Equal(t, doesNotFit, protectionOf(t, a))
}

func TestNoRestoreOntoAnEarlierVersionIsAdvised(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Backup.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion] = "3.5.21"
	for _, version := range []string{"3.6.11", "3.7.1"} {
		a.Cluster.Spec.Version = version
		require.NotContains(t, load(t, a)[0].Attention[0].Message, "onto 3.5")
	}
}
