package mirror_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// releasedKey is the key of the sample's snapshot in the primary store.
const releasedKey = "tenant-a/etcd/nightly.db"

var releasedDocument = sealing.Secrets{
	Kind: sealing.Kind, APIVersion: sealing.APIVersion,
	Items: []sealing.Secret{
		{Namespace: "tenant-a", Name: "prod-ca", ControlPlane: "prod", Data: map[string][]byte{"ca.key": []byte("key")}},
	},
	Release: &sealing.Release{Name: "etcd", Chart: "etcd", ChartVersion: "0.1.0", Values: []byte(`{"replicas":3}`)},
}

// releasedBucket is the sample that testdata/06dc1f48/README.md describes.
type releasedBucket struct {
	Copy    mirror.Stored
	Head    changelog.Head
	Objects map[string]struct {
		Metadata map[string]string
		Content  []byte
	}

	memory     *storetest.Memory
	mirror     mirror.Bucket
	identities []age.Identity
	manifest   backupstrategy.Manifest
}

func loadReleasedBucket(t *testing.T) releasedBucket {
	t.Helper()
	b := releasedBucket{memory: storetest.NewMemory()}
	b.mirror = mirror.Bucket{Store: b.memory, Prefix: "copies/"}
	require.NoError(t, json.Unmarshal(snapshots.ReadFile(t, "testdata/06dc1f48/bucket.json"), &b))
	for key, object := range b.Objects {
		content := storetest.Content(object.Content)
		content.Metadata = object.Metadata
		require.NoError(t, b.memory.Put(t.Context(), key, content))
	}

	var err error
	b.identities, err = sealing.Identities(bytes.NewReader(snapshots.ReadFile(t, "testdata/v1/test-identity.txt")))
	require.NoError(t, err)
	b.manifest, err = backupstrategy.ParseManifest(b.Objects[releasedKey+".json"].Content)
	require.NoError(t, err)
	return b
}

// requireReleasedSnapshot verifies a snapshot as a restore does, and asserts that it has the sample's keys.
func requireReleasedSnapshot(t *testing.T, from io.Reader, record artifact.Record, revision int64) {
	t.Helper()
	content, err := io.ReadAll(from)
	require.NoError(t, err)
	file := artifact.File{Path: filepath.Join(t.TempDir(), "snapshot.db")}
	require.NoError(t, os.WriteFile(file.Path, content, 0o600))
	file.Sums, err = artifact.HashFile(t.Context(), file.Path)
	require.NoError(t, err)
	require.NoError(t, file.Sums.Check(record))
	facts, err := file.Inspect(t.Context(), database.Options{})
	require.NoError(t, err)
	require.Equal(t, revision, facts.Revision)

	keys, err := keyspace.Open(t.Context(), file.Path, keyspace.Options{Prefix: "/prod/"})
	require.NoError(t, err)
	defer func() { require.NoError(t, keys.Close()) }()
	var values []string
	for entry, err := range keys.Range(nil, nil) {
		require.NoError(t, err)
		value, err := entry.Value()
		require.NoError(t, err)
		values = append(values, string(value))
	}
	require.Equal(t, []string{"value of a", "value of b", "value of c"}, values)
}

func TestAReleasedManifestIsReadAndWrittenUnchanged(t *testing.T) {
	b := loadReleasedBucket(t)

	written, err := b.manifest.Encode()

	require.NoError(t, err)
	require.Equal(t, string(b.Objects[releasedKey+".json"].Content), string(written))
}

func TestAReleasedRecoveryDocumentOpens(t *testing.T) {
	b := loadReleasedBucket(t)

	document, err := sealing.OpenDocument(b.Objects[releasedKey+".secrets"].Content, b.identities)

	require.NoError(t, err)
	require.Equal(t, releasedDocument, document)
}

func TestAReleasedCopyPassesItsCheckAndOpens(t *testing.T) {
	b := loadReleasedBucket(t)
	require.NoError(t, b.mirror.Check(t.Context(), b.Copy))

	m, err := b.mirror.Open(t.Context(), b.Copy.Name, "", b.identities)
	require.NoError(t, err)
	require.Equal(t, b.manifest.ControlPlanes, m.Backup.ControlPlanes)
	document, err := sealing.Decode(bytes.NewReader(m.Recovery))
	require.NoError(t, err)
	require.Equal(t, releasedDocument, document)

	snapshot := b.mirror.Read(t.Context(), m, b.identities)
	defer func() { _ = snapshot.Close() }()
	requireReleasedSnapshot(t, snapshot, artifact.Record{Checksum: b.manifest.Object.Checksum}, 4)
}

// Retention compares the summaries of old and new copies. A summary is a hash of JSON.
func TestANewCopyHasTheSummaryOfAReleasedOne(t *testing.T) {
	const summary = "cozy-etcd-summary"
	b := loadReleasedBucket(t)
	request := (&site{key: newKey(t)}).request(t, "newer", baseContent)
	request.Backup = b.manifest

	stored, err := b.mirror.Write(t.Context(), request)
	require.NoError(t, err)

	info, err := b.memory.Head(t.Context(), b.mirror.ManifestKey(stored.Name))
	require.NoError(t, err)
	require.NotEmpty(t, info.Metadata[summary])
	require.Equal(t, b.Objects[b.mirror.ManifestKey(b.Copy.Name)].Metadata[summary], info.Metadata[summary])
}

// Format 17 has added the control planes that are not whole. Do not update the literals.
func TestTheSummaryOfACopyWithIncompleteControlPlanesStaysTheSame(t *testing.T) {
	const controlPlanes = `[
		{"namespace": "a", "name": "half", "uid": "1", "halfRestored": true},
		{"namespace": "a", "name": "new", "uid": "2", "notWhole": true, "starting": true}
	]`
	b := loadReleasedBucket(t)
	request := (&site{key: newKey(t)}).request(t, "newer", baseContent)
	request.Backup = b.manifest
	request.Backup.ControlPlanes = nil
	require.NoError(t, json.Unmarshal([]byte(controlPlanes), &request.Backup.ControlPlanes))

	stored, err := b.mirror.Write(t.Context(), request)
	require.NoError(t, err)

	info, err := b.memory.Head(t.Context(), b.mirror.ManifestKey(stored.Name))
	require.NoError(t, err)
	require.Equal(t, "352ca0be35b6744d+2a1d6638cc974e8b", info.Metadata["cozy-etcd-summary"])
}

func TestAReleasedChangeLogIsReadFromTheStoreAndTheMirror(t *testing.T) {
	b := loadReleasedBucket(t)
	keys, err := b.mirror.Keys(t.Context())
	require.NoError(t, err)
	want := []changelog.Event{
		changelogtest.Put("/prod/configmaps/shop/a", strings.Repeat("changed ", 100), 2, 2),
		changelogtest.Delete("/prod/configmaps/shop/b"),
	}

	for name, archive := range map[string]changelog.Archive{
		"primary store": changelog.Beside(b.memory, releasedKey),
		"mirror":        b.mirror.ChangeLog(b.Copy.Name, b.identities),
	} {
		t.Run(name, func(t *testing.T) {
			base, err := changelog.FindBase(t.Context(), archive, keys, "tenant-a", b.manifest.Object.Checksum)
			require.NoError(t, err)
			var events []changelog.Event
			collect := func(revision changelog.Revision) error {
				for _, event := range revision.Events {
					event.Key, event.Value = bytes.Clone(event.Key), bytes.Clone(event.Value)
					events = append(events, event)
				}
				return nil
			}

			_, err = changelog.Read(t.Context(), archive, keys, "tenant-a", base, &b.Head, changelog.Target{Latest: true}, collect)

			require.NoError(t, err)
			require.Equal(t, want, events)
		})
	}
}

func TestAReleasedStagedSnapshotOpens(t *testing.T) {
	staged, err := gzip.NewReader(bytes.NewReader(snapshots.ReadFile(t, "testdata/06dc1f48/staged.db.gz")))
	require.NoError(t, err)

	requireReleasedSnapshot(t, staged, artifact.Record{}, 1004)
}
