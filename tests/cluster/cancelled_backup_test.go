package cluster

import (
	"context"
	"path"
	"slices"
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
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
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
		if !slices.Contains([]string{"nospace", "node-dead", "pods-ended"}, s.name) {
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
	t.Run("control-plane-deleted", func(t *testing.T) { testCancelAroundADeletion(t, cl) })
}

func (c *cell) cancelThenBreak() {
	c.member = c.chooseMember()
	cancelled, destination := c.cancelBackup(func() {
		c.node.awaitBroken()
		c.state.enter(c)
	})
	c.awaitWarningThatNames(destination.URI(cancelled))
	require.Equal(c.t, []string{cancelled}, c.storedSnapshots(destination))

	backup := &backupsv1alpha1.Backup{}
	c.t.Log(c.attempt(operation{
		name:  "backup",
		start: func(c *cell) job { return c.backUp() },
		check: func(c *cell, j job) { require.NoError(c.t, c.Get(c.t.Context(), c.key(j.name), backup)) },
	}))
	c.awaitObjectDeleted(destination, cancelled)
	require.Contains(c.t, c.storedSnapshots(destination), backup.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName])
}

// testCancelAroundADeletion cancels one backup before a control plane is deleted, and one after. The next Backup
// replaces only the second snapshot.
func testCancelAroundADeletion(t *testing.T, cl *cluster) {
	cl.needKamaji(t)
	tn := cl.installLight(t, map[string]any{"replicas": 1})
	for _, name := range []string{"prod", "trial"} {
		tn.startNamedControlPlane(name).put("note", "written")
	}

	withTrial, destination := tn.cancelBackup(func() {
		eventually(t, "the control plane to be deleted", func(ctx context.Context) error {
			err := tn.Delete(ctx, &kamajiv1alpha1.TenantControlPlane{ObjectMeta: tn.meta("trial")})
			return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
		})
	})
	withoutTrial, _ := tn.cancelBackup(func() {})
	time.Sleep(time.Second) // a Backup records its time in whole seconds
	tn.mustSucceed(tn.backUp())

	tn.awaitWarningThatNames(destination.URI(withTrial))
	tn.awaitObjectDeleted(destination, withoutTrial)
	require.Contains(t, tn.storedSnapshots(destination), withTrial)
}

// cancelBackup deletes a running BackupJob while the controller is down, and calls afterUpload before it starts the
// controller again. It returns the snapshot's name and destination once the controller has deleted the EtcdSnapshot.
func (tn *tenant) cancelBackup(afterUpload func()) (string, backupstrategy.Destination) {
	tn.t.Helper()
	cancelled := tn.backUp()
	tn.await(cancelled, func(p progress) bool { return p.reason == backupsv1alpha1.ReasonSnapshotRunning })
	startController := tn.stopController()
	snapshot := tn.deleteJobAndAwaitUpload(cancelled.name)
	afterUpload()

	startController()
	eventually(tn.t, "the EtcdSnapshot to be deleted", func(ctx context.Context) error {
		err := tn.Get(ctx, tn.key(snapshot.Name), &etcdv1alpha2.EtcdSnapshot{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	destination, inS3 := backupstrategy.DestinationOf(snapshot.Spec)
	require.True(tn.t, inS3)
	return snapshot.Name, destination
}

// awaitObjectDeleted restarts the controller, which would otherwise look for the object only after ten minutes.
func (tn *tenant) awaitObjectDeleted(destination backupstrategy.Destination, snapshot string) {
	tn.t.Helper()
	startController := tn.stopController()
	startController()
	eventually(tn.t, "the object to be deleted", func(context.Context) error {
		stored := tn.storedSnapshots(destination)
		return unless(!slices.Contains(stored, snapshot), "the bucket has %v", stored)
	})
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
