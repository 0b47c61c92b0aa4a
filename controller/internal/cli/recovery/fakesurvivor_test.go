package recovery

import (
	"fmt"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// The methods in this file give the standby what survives if only a tenant is lost, and the cluster is production.

// saveHead records how far the writer has written an etcd's change log, if it has one.
func (c *fakeStandby) saveHead(etcd string) {
	log := c.etcds[etcd].log
	if log == nil {
		return
	}
	ctx := c.t.Context()
	saved, _, err := logstate.Get(ctx, c, "system", etcd, "etcd")
	require.NoError(c.t, err)
	saved, err = logstate.Save(ctx, c, saved)
	require.NoError(c.t, err)
	open := &logstate.Log{Head: log.Head, ClusterUID: c.etcds[etcd].lineage}
	_, err = logstate.SetLogs(ctx, c, c, saved, logstate.Logs{Open: open})
	require.NoError(c.t, err)
}

// keepBackup creates the Backup of a record, as the controller has done before it copied the snapshot.
func (c *fakeStandby) keepBackup(etcd string, r record) {
	facts := backupstrategy.Facts{
		ClusterUID:    r.lineage,
		Lineage:       r.lineage,
		Revision:      fmt.Sprint(r.revision),
		ControlPlanes: backupstrategy.EncodeControlPlanes(r.listing(etcd)),
	}
	backup := builder.Backup(etcd, r.backup).WithStrategy("primary").TakenAt(r.at).Ready().Build()
	backup.UID = types.UID(r.backup)
	backup.CreationTimestamp = metav1.NewTime(r.at)
	backup.Spec.DriverMetadata = facts.Metadata()
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataEndpoint] = "http://store.example"
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataBucket] = "primary"
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataKey] = etcd + "/etcd/"
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataCredentialsSecretName] = "keys"
	backup.Status.Artifact = &backupsv1alpha1.BackupArtifact{
		URI:       "s3://primary/" + etcd + "/etcd/" + r.backup + "-1.db",
		SizeBytes: int64(len("snapshot of " + r.backup)),
		Checksum:  r.checksum(),
	}
	c.add(backup)
}

// keepRunning starts an etcd's control planes with the UIDs, keys and data that they have in production.
func (c *fakeStandby) keepRunning(etcd string) {
	c.installEtcds()
	for name, plane := range c.etcds[etcd].planes {
		keys := map[string][]byte{"key": []byte(plane.uid), "ca.crt": []byte(certificate(plane.uid))}
		c.add(&corev1.Secret{ObjectMeta: metaOf(name.Namespace, name.Name+"-ca"), Data: keys})
		c.prefixes[etcd][schemaFor(name)] = prefixData{data: plane.data, created: 2}

		tcp := kamaji.WholeControlPlane()
		tcp.SetNamespace(name.Namespace)
		tcp.SetName(name.Name)
		tcp.SetUID(types.UID(plane.uid))
		tcp.Object["spec"] = map[string]any{"dataStore": etcd}
		c.startControlPlane(tcp)
		c.add(tcp)
	}
}
