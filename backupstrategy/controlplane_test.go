package backupstrategy

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func storedBackupOfControlPlane(t *testing.T) *backupsv1alpha1.Backup {
	t.Helper()
	stored, err := os.ReadFile("testdata/control-plane/backup.yaml")
	require.NoError(t, err)
	b := &backupsv1alpha1.Backup{}
	require.NoError(t, yaml.UnmarshalStrict(stored, b))
	return b
}

func TestAStoredBackupOfOneControlPlaneIsLocatedButIsNoWholeSnapshot(t *testing.T) {
	b := storedBackupOfControlPlane(t)

	object, err := RemovableSource(b, trust())
	require.NoError(t, err)
	require.Equal(t, "acme/etcd/r-1a2b3c4d.control-plane", object.Key)
	require.Equal(t, "/a_kube/", object.OnlyPrefix)

	_, err = RestoreSource(b)
	require.ErrorContains(t, err, "cannot stand in for the whole etcd")
}

// Cozystack's driver and earlier releases accept only one kind, and without it need a bucket in driverMetadata.
func TestABackupOfOneControlPlaneHasNothingThatOtherDriversRestore(t *testing.T) {
	b, err := NewBackup(BackupRequest{
		Snapshot: "s", Destination: Destination{Bucket: "b", Endpoint: "http://s3"}, Facts: Facts{OnlyPrefix: "/a_kube/"},
	})
	require.NoError(t, err)

	var underlying backupsv1alpha1.UnderlyingSnapshot
	require.NoError(t, json.Unmarshal(b.Status.UnderlyingResources.Raw, &underlying))
	require.Equal(t, "EtcdControlPlaneSnapshot", underlying.Kind)
	require.Equal(t, map[string]string{"etcd.aenix.io/backup-name": "s", "cozy-etcd.io/only-prefix": "/a_kube/"},
		b.Spec.DriverMetadata)
	require.Equal(t, "EtcdControlPlaneManifest", NewManifest(b, "s.control-plane", nil).Kind)
}

func TestAnEditedBackupOfOneControlPlaneIsNotLocated(t *testing.T) {
	dropPrefix := func(b *backupsv1alpha1.Backup) { delete(b.Spec.DriverMetadata, backupsv1alpha1.MetadataOnlyPrefix) }
	changeKind := func(b *backupsv1alpha1.Backup) {
		underlying := b.Status.UnderlyingResources
		underlying.Raw = bytes.Replace(underlying.Raw, []byte("EtcdControlPlaneSnapshot"), []byte("EtcdBackupSnapshot"), 1)
	}
	for name, edit := range map[string]func(*backupsv1alpha1.Backup){
		"without its prefix":          dropPrefix,
		"with the other kind":         changeKind,
		"with both edits":             func(b *backupsv1alpha1.Backup) { dropPrefix(b); changeKind(b) },
		"without underlyingResources": func(b *backupsv1alpha1.Backup) { b.Status.UnderlyingResources = nil },
		"with a whole snapshot": func(b *backupsv1alpha1.Backup) {
			b.Status.Artifact.URI = strings.Replace(b.Status.Artifact.URI, ControlPlaneSuffix, SnapshotSuffix, 1)
		},
	} {
		b := storedBackupOfControlPlane(t)
		edit(b)
		_, err := TrustedSource(b, trust())
		require.Error(t, err, name)
	}
}

func TestAStoredManifestOfOneControlPlaneNeedsItsKindAndItsPrefix(t *testing.T) {
	stored, err := os.ReadFile("testdata/control-plane/r-1a2b3c4d.control-plane.json")
	require.NoError(t, err)
	manifest, err := ParseManifest(stored)
	require.NoError(t, err)
	require.Equal(t, FactsOf(storedBackupOfControlPlane(t).Spec.DriverMetadata), manifest.Facts())

	_, err = ParseManifest(bytes.Replace(stored, []byte(ControlPlaneManifestKind), []byte(ManifestKind), 1))
	require.Error(t, err)
	_, err = ParseManifest(bytes.Replace(stored, []byte("onlyPrefix"), []byte("other"), 1))
	require.Error(t, err)
}

// The code of "import --file" wrote these samples of format 16. Do not edit them.
func TestAStoredBackupFromAFileIsRecognizedWithItsManifest(t *testing.T) {
	stored, err := os.ReadFile("testdata/from-file/backup.yaml")
	require.NoError(t, err)
	b := &backupsv1alpha1.Backup{}
	require.NoError(t, yaml.UnmarshalStrict(stored, b))
	require.Equal(t, FromFile, KindOf(b))
	require.Contains(t, b.Labels, backupsv1alpha1.LabelFromFile)

	const file = "import-kube-b276b402a1.control-plane"
	object, err := ClaimedObject(b)
	require.NoError(t, err)
	require.Equal(t, "here/a/etcd/"+file, object.Key)

	stored, err = os.ReadFile("testdata/from-file/" + file + ManifestSuffix)
	require.NoError(t, err)
	manifest, err := ParseManifest(stored)
	require.NoError(t, err)
	require.Equal(t, FactsOf(b.Spec.DriverMetadata), manifest.Facts())
}
