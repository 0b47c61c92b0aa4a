package cluster

import (
	"context"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// A running BackupJob is deleted while the controller is down. The controller is restarted once more before it may
// delete the object.
func TestCancelledBackup(t *testing.T) {
	if setting("CREDENTIALS", "") == "" {
		t.Skip("needs CREDENTIALS")
	}
	tn := connect(t).install(t, map[string]any{"replicas": 1})
	cancelled := tn.backUp()
	tn.await(cancelled, func(p progress) bool { return p.reason == backupsv1alpha1.ReasonSnapshotRunning })

	startController := tn.stopController()
	backupJob := &backupsv1alpha1.BackupJob{}
	require.NoError(t, tn.Get(t.Context(), tn.key(cancelled.name), backupJob))
	err := tn.Get(t.Context(), tn.key(cancelled.name), &backupsv1alpha1.Backup{})
	require.True(t, apierrors.IsNotFound(err), "the job got its Backup before the controller had stopped: run again")
	require.NoError(t, tn.Delete(t.Context(), backupJob))

	snapshotKey := tn.key(backupstrategy.SnapshotName(backupJob))
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	eventually(t, "the upload", func(ctx context.Context) error {
		if err := tn.Get(ctx, snapshotKey, snapshot); err != nil {
			return err
		}
		return unless(snapshot.Status.Phase == etcdv1alpha2.SnapshotComplete, "it is %s", snapshot.Status.Phase)
	})
	destination, inS3 := backupstrategy.DestinationOf(snapshot.Spec)
	require.True(t, inS3)
	require.Equal(t, []string{snapshot.Name}, tn.storedSnapshots(destination))

	startController()
	eventually(t, "the EtcdSnapshot to be deleted", func(ctx context.Context) error {
		err := tn.Get(ctx, snapshotKey, &etcdv1alpha2.EtcdSnapshot{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})

	// The object is deleted only if a newer Backup exists. A Backup records its time in whole seconds.
	time.Sleep(time.Second)
	next := tn.backUp()
	tn.mustSucceed(next)
	backup := &backupsv1alpha1.Backup{}
	require.NoError(t, tn.Get(t.Context(), tn.key(next.name), backup))

	startController = tn.stopController()
	startController()
	eventually(t, "the object to be deleted", func(context.Context) error {
		stored := tn.storedSnapshots(destination)
		return unless(len(stored) == 1, "the bucket has %v", stored)
	})
	want := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
	require.Equal(t, []string{want}, tn.storedSnapshots(destination))
}

// stopController scales the controller to zero, and waits until its Pods are gone. The end of the test starts it too.
func (tn *tenant) stopController() (start func()) {
	tn.t.Helper()
	deployment := tn.controller()
	scale := func(replicas *int32) {
		before := deployment.DeepCopy()
		deployment.Spec.Replicas = replicas
		require.NoError(tn.t, tn.Patch(context.Background(), deployment, client.MergeFrom(before)))
	}
	replicas := *deployment.Spec.Replicas
	start = func() { scale(new(replicas)) }
	tn.t.Cleanup(start)

	scale(new(int32(0)))
	eventually(tn.t, "the controller to stop", func(ctx context.Context) error {
		pods := &corev1.PodList{}
		ofController := client.MatchingLabels(deployment.Spec.Selector.MatchLabels)
		if err := tn.List(ctx, pods, client.InNamespace(deployment.Namespace), ofController); err != nil {
			return err
		}
		return unless(len(pods.Items) == 0, "%d Pods are left", len(pods.Items))
	})
	return start
}

// storedSnapshots returns the names of the snapshots in the tenant's folder of the bucket.
func (tn *tenant) storedSnapshots(destination backupstrategy.Destination) []string {
	tn.t.Helper()
	config := s3.Config{
		Endpoint:       destination.Endpoint,
		Bucket:         destination.Bucket,
		Region:         destination.Region,
		ForcePathStyle: destination.ForcePathStyle,
	}
	var names []string
	for object, err := range openStore(config, tn.credentials()).List(tn.t.Context(), destination.Prefix) {
		require.NoError(tn.t, err)
		if name, isSnapshot := strings.CutSuffix(path.Base(object.Key), ".db"); isSnapshot {
			names = append(names, name)
		}
	}
	return names
}
