package recovery

import (
	"fmt"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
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
	saved, _, err := changelogstate.Get(ctx, c, "system", etcd, "etcd")
	require.NoError(c.t, err)
	saved, err = changelogstate.Save(ctx, c, saved)
	require.NoError(c.t, err)
	open := &changelogstate.Log{Head: log.Head, ClusterUID: c.etcds[etcd].lineage}
	_, err = changelogstate.SetLogs(ctx, c, deps.Uncached{Reader: c}, saved, changelogstate.Logs{Open: open})
	require.NoError(c.t, err)
}

// keepBackup creates the Backup of a record, as the controller has done before it copied the snapshot.
func (c *fakeStandby) keepBackup(etcd string, r record) {
	c.add(backupOf(etcd, r))
}

func backupOf(etcd string, r record) *backupsv1alpha1.Backup {
	facts := backupstrategy.Facts{
		ClusterUID:    r.lineage,
		Lineage:       r.lineage,
		Revision:      fmt.Sprint(r.revision),
		ControlPlanes: r.listing(etcd).Encode(),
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
	return backup
}

// backUpWithoutCopy takes a Backup with the class "manual", which is not mirrored. Only its objects survive.
func (c *fakeStandby) backUpWithoutCopy(etcd string) record {
	c.tick("back up without a copy", etcd)
	c.add(class("primary").Strategy)
	c.apply(`{apiVersion: backups.cozystack.io/v1alpha1, kind: BackupClass, metadata: {name: manual},
		spec: {strategies: [{application: {apiGroup: apps.cozystack.io, kind: Etcd},
		strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: primary}}]}}`)

	r := c.remember(etcd, fmt.Sprint("manual-", c.hour))
	key := etcd + "/etcd/" + r.backup + "-1.db"
	manifest, err := backupstrategy.NewManifest(backupOf(etcd, r), key, nil).Encode()
	require.NoError(c.t, err)
	require.NoError(c.t, c.primary.Put(c.t.Context(), key, storetest.Content([]byte("snapshot of "+r.backup))))
	require.NoError(c.t, c.primary.Put(c.t.Context(), key+backupstrategy.ManifestSuffix, storetest.Content(manifest)))
	return r
}

// keepRunning starts an etcd's control planes with the UIDs, keys and data that they have in production.
func (c *fakeStandby) keepRunning(etcd string) {
	c.installEtcds()
	cluster := c.cluster(etcd)
	c.drop(cluster)
	cluster.SetUID(types.UID(c.etcds[etcd].lineage))
	cluster.SetResourceVersion("")
	c.add(cluster)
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
