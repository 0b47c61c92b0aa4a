package cluster

import (
	"context"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// TestCancelledBackup deletes a running BackupJob while the controller is down, and then breaks the etcd. The snapshot's
// object must stay for as long as it is the only one, and be deleted after the next Backup. The subtests run one after
// the other, because each stops the controller.
func TestCancelledBackup(t *testing.T) {
	if setting("CREDENTIALS", "") == "" {
		t.Skip("needs CREDENTIALS")
	}
	cl := connect(t)
	for _, s := range states() {
		if !slices.Contains([]string{"one-member", "nospace", "node-dead", "pods-ended"}, s.name) {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			runRow(t, cl, s, []operation{{name: "cancel"}}, func(t *testing.T, _ operation, node *nodeUser) {
				c := newCell(t, cl, s, node)
				defer node.release() // before the cleanup, which needs the node
				c.cancelThenBreak()
			})
		})
	}
}

func (c *cell) cancelThenBreak() {
	c.member = c.chooseMember()
	cancelled := c.backUp()
	c.await(cancelled, func(p progress) bool { return p.reason == backupsv1alpha1.ReasonSnapshotRunning })
	startController := c.stopController()
	snapshot := c.deleteJobAndAwaitUpload(cancelled.name)
	destination, inS3 := backupstrategy.DestinationOf(snapshot.Spec)
	require.True(c.t, inS3)

	c.node.awaitBroken()
	c.state.enter(c)
	startController()
	eventually(c.t, "the EtcdSnapshot to be deleted", func(ctx context.Context) error {
		err := c.Get(ctx, c.key(snapshot.Name), &etcdv1alpha2.EtcdSnapshot{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	c.awaitWarningThatNames(destination.URI(snapshot.Name))
	require.Equal(c.t, []string{snapshot.Name}, c.storedSnapshots(destination))

	backup := &backupsv1alpha1.Backup{}
	c.t.Log(c.attempt(operation{
		name:  "backup",
		start: func(c *cell) job { return c.backUp() },
		check: func(c *cell, j job) { require.NoError(c.t, c.Get(c.t.Context(), c.key(j.name), backup)) },
	}))

	// The controller would look again after ten minutes. A restart makes it look at once.
	startController = c.stopController()
	startController()
	eventually(c.t, "the object to be deleted", func(context.Context) error {
		stored := c.storedSnapshots(destination)
		return unless(!slices.Contains(stored, snapshot.Name), "the bucket has %v", stored)
	})
	require.Contains(c.t, c.storedSnapshots(destination), backup.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName])
}

// deleteJobAndAwaitUpload deletes a running BackupJob, and returns its EtcdSnapshot once that is complete.
func (tn *tenant) deleteJobAndAwaitUpload(name string) *etcdv1alpha2.EtcdSnapshot {
	tn.t.Helper()
	backupJob := &backupsv1alpha1.BackupJob{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(name), backupJob))
	err := tn.Get(tn.t.Context(), tn.key(name), &backupsv1alpha1.Backup{})
	require.True(tn.t, apierrors.IsNotFound(err), "the job got its Backup before the controller had stopped: run again")
	require.NoError(tn.t, tn.Delete(tn.t.Context(), backupJob))

	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	eventually(tn.t, "the upload", func(ctx context.Context) error {
		if err := tn.Get(ctx, tn.key(backupstrategy.SnapshotName(backupJob)), snapshot); err != nil {
			return err
		}
		return unless(snapshot.Status.Phase == etcdv1alpha2.SnapshotComplete, "it is %s", snapshot.Status.Phase)
	})
	return snapshot
}

// awaitWarningThatNames waits for the SnapshotStored warning about an object.
func (tn *tenant) awaitWarningThatNames(uri string) {
	tn.t.Helper()
	namesObject := func(event corev1.Event) bool {
		return event.Reason == backupsv1alpha1.ReasonSnapshotStored && strings.Contains(event.Message, uri)
	}
	eventually(tn.t, "a warning that names "+uri, func(ctx context.Context) error {
		events := &corev1.EventList{}
		if err := tn.List(ctx, events, client.InNamespace(tn.namespace)); err != nil {
			return err
		}
		return unless(slices.ContainsFunc(events.Items, namesObject), "there is none")
	})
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
