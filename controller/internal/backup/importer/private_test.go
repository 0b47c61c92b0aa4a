package importer

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const (
	presentUID    = "11111111-1111-1111-1111-111111111111"
	earlierUID    = "22222222-2222-2222-2222-222222222222"
	presentFolder = "here/a/etcd/~" + presentUID + "/"
	earlierFolder = "here/a/etcd/~" + earlierUID + "/"
)

func privateDestinations() Destinations {
	d := destinations()
	d.Strategy.Annotations = map[string]string{backupstrategy.AnnotationPrivateStore: "keys"}
	return d
}

// privateFixture has a real S3 server, and a fake cluster with its private class and the namespace "a".
type privateFixture struct {
	t       *testing.T
	server  *s3.Server
	client  client.Client
	options Options
	bucket  *PrivateStore
}

func newPrivateFixture(t *testing.T) *privateFixture {
	servers.Need(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	binary, err := kube.Binary(servers.Dir(), "versitygw")
	require.NoError(t, err)
	server, err := s3.Start(t.Context(), s3.Options{Dir: t.TempDir(), Binary: binary})
	require.NoError(t, err)
	t.Cleanup(server.Stop)

	d := privateDestinations()
	d.Strategy.Spec.Template.Destination.S3.Endpoint = server.Endpoint
	d.Strategy.Spec.Template.Destination.S3.ForcePathStyle = true
	d.Entry.Application.Kind = "Etcd"
	class := &backupsv1alpha1.BackupClass{Name: "class"}
	class.Spec.Strategies = append(class.Spec.Strategies, d.Entry)
	f := &privateFixture{t: t, server: server, options: Options{Class: "class", ControllerNamespace: "system"}}
	f.client = fake.NewClientBuilder().WithScheme(api.NewScheme()).
		WithObjects(class, d.Strategy, &corev1.Namespace{Name: "a", UID: presentUID}, f.newSecret()).Build()

	root, err := d.Bucket("")
	require.NoError(t, err)
	f.bucket, err = f.options.OpenPrivate(t.Context(), f.client, root, "")
	require.NoError(t, err)
	return f
}

// newSecret returns the store's Secret with a new identity.
func (f *privateFixture) newSecret() *corev1.Secret {
	identity, err := sealingtest.ClassicKey()
	require.NoError(f.t, err)
	return &corev1.Secret{Namespace: "system", Name: "keys", Data: map[string][]byte{
		"AWS_ACCESS_KEY_ID":     []byte(f.server.AccessKey),
		"AWS_SECRET_ACCESS_KEY": []byte(f.server.SecretKey),
		private.IdentityKey:     []byte(identity.String()),
	}}
}

// store writes a snapshot of noise with its manifest, and returns its key.
func (f *privateFixture) store(folder, name string) string {
	key := folder + name + ".db.zst.age"
	content := storetest.Noise(100)
	require.NoError(f.t, f.bucket.Put(f.t.Context(), key, storetest.Content(content)))
	b := builder.Backup("a", name).TakenAt(time.Unix(1e9, 0)).
		WithArtifact(backupsv1alpha1.BackupArtifact{SizeBytes: 100, Checksum: fmt.Sprintf("sha256:%x", sha256.Sum256(content))}).Build()
	description := backupstrategy.NewManifest(b, key, nil)
	description.Lineage = namespaceUIDOf(key)
	manifest, err := description.Encode()
	require.NoError(f.t, err)
	require.NoError(f.t, f.server.Put(f.t.Context(), key+backupstrategy.ManifestSuffix, manifest, nil))
	return key
}

// run imports, and returns the items by their keys.
func (f *privateFixture) run(wantErr error) map[string]*Item {
	f.t.Helper()
	report, err := f.options.Run(f.t.Context(), func() (client.Client, error) { return f.client, nil })
	require.ErrorIs(f.t, err, wantErr)
	require.Empty(f.t, report.MissingSecrets)
	items := map[string]*Item{}
	for _, item := range report.Items {
		items[item.Key] = item
	}
	return items
}

func (f *privateFixture) inherited() string {
	namespace := &corev1.Namespace{}
	require.NoError(f.t, f.client.Get(f.t.Context(), client.ObjectKey{Name: "a"}, namespace))
	return namespace.Annotations[backupstrategy.AnnotationInheritedFolders]
}

func TestOnlyASelectedLineageGetsTheFolderOfAnEarlierNamespace(t *testing.T) {
	f := newPrivateFixture(t)
	own, earlier := f.store(presentFolder, "own"), f.store(earlierFolder, "earlier")

	items := f.run(ErrRefused)
	require.Equal(t, Imported, items[own].Outcome, items[own].Problem)
	require.EqualValues(t, 100, items[own].SizeBytes)
	require.Contains(t, items[earlier].Problem, "--tenant a --lineage "+earlierUID)

	f.store("here/a/etcd/~33333333-3333-3333-3333-333333333333/", "of-another-tenant")
	f.options.Tenant = "a"
	require.Equal(t, Refused, f.run(ErrRefused)[earlier].Outcome)

	f.options.lineage = earlierUID
	f.options.DryRun = true
	require.Equal(t, Found, f.run(nil)[earlier].Outcome)
	require.Empty(t, f.inherited())

	f.options.DryRun = false
	require.Equal(t, Imported, f.run(nil)[earlier].Outcome)
	require.Equal(t, earlierUID, f.inherited())
	require.Equal(t, Present, f.run(nil)[earlier].Outcome, "a restore accepts its location")
}

func TestASnapshotThatTheSecretDoesNotDecryptGetsNoBackup(t *testing.T) {
	f := newPrivateFixture(t)
	key := f.store(presentFolder, "own")
	require.NoError(t, f.client.Update(t.Context(), f.newSecret()))
	require.Contains(t, f.run(ErrRefused)[key].Problem, private.ErrWrongIdentity.Error())
}

func TestTheKeyOfAPrivateStoreIsNeverWrittenToATenant(t *testing.T) {
	f := newPrivateFixture(t)
	t.Setenv("AWS_ACCESS_KEY_ID", f.server.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", f.server.SecretKey)
	f.options.writeCredentials = true
	_, err := f.options.Run(t.Context(), func() (client.Client, error) { return f.client, nil })
	require.ErrorContains(t, err, "leave out --write-keys")

	creds, err := EnvironmentCredentials()
	require.NoError(t, err)
	require.ErrorContains(t, (&Inventory{Private: f.bucket}).CheckShareable(creds), "those of the private store")
}

func TestAnEncryptedSnapshotWithoutManifestIsRead(t *testing.T) {
	f := newPrivateFixture(t)
	key := presentFolder + "s.db.zst.age"
	content := snapshots.ReadFile(t, snapshots.Take(t, snapshots.V36, snapshots.Plain))
	require.NoError(t, f.bucket.Put(t.Context(), key, storetest.Content(content)))

	// The members of this snapshot have no address in a namespace.
	item := f.run(ErrRefused)[key]
	require.Equal(t, "3.6", item.EtcdVersion, item.Problem)
	require.Len(t, content, int(item.SizeBytes))
}

// A tenant may know the public key of --identity, and may still have a key that writes to its prefix.
func TestOnlyTheStoresIdentityOpensTheDocumentOfAnEncryptedFolder(t *testing.T) {
	f := newPrivateFixture(t)
	key := f.store(presentFolder, "own")
	other, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	open := func(to age.Recipient) (sealing.Secrets, error) {
		sealed, err := sealing.SealDocument(sealing.Secrets{Release: &sealing.Release{Name: "etcd"}}, []age.Recipient{to})
		require.NoError(t, err)
		require.NoError(t, f.server.Put(t.Context(), key+backupstrategy.SecretsSuffix, sealed, nil))
		inventory, err := f.options.Open(t.Context(), f.client, "", nil)
		require.NoError(t, err)
		items, err := inventory.Find(t.Context())
		require.NoError(t, err)
		return inventory.Document(t.Context(), items[0], []age.Identity{other})
	}

	document, err := open(f.bucket.Keys.Recipient)
	require.NoError(t, err)
	require.Equal(t, "etcd", document.Release.Name)
	_, err = open(other.Recipient())
	require.ErrorContains(t, err, "encrypted for another key")
}

func TestAFileIsUploadedEncryptedIntoTheNamespacesFolder(t *testing.T) {
	f := newPrivateFixture(t)
	plain := exportedBytes(t, exported, map[string]string{"secrets/a": "password"})
	file, err := verifyBytes(t, plain)
	require.NoError(t, err)
	upload, err := PlanUpload(t.Context(), f.client, file, client.ObjectKey{Namespace: "a", Name: "etcd"}, "class")
	require.NoError(t, err)
	require.NoError(t, upload.Run(t.Context(), f.bucket))

	require.Equal(t, presentFolder, upload.Object.Folder().Prefix)
	stored, err := f.server.Get(t.Context(), upload.Object.Key)
	require.NoError(t, err)
	require.True(t, bytes.HasPrefix(stored, []byte("age-encryption.org/")))
	require.Equal(t, Present, f.run(nil)[upload.Object.Key].Outcome)
}

// The manifest is a sample of format 17, so do not update it.
func TestACopyFindsTheFolderOfItsSnapshot(t *testing.T) {
	description, err := backupstrategy.ParseManifest([]byte(`{"kind":"EtcdBackupManifest","apiVersion":"cozy-etcd.io/v1",
		"name":"nightly","object":{"file":"nightly-1.db.zst.age","namespaceUID":"22222222-2222-2222-2222-222222222222"}}`))
	require.NoError(t, err)
	const key = earlierFolder + "nightly-1.db.zst.age"
	require.Equal(t, description.Object, backupstrategy.NewManifest(&backupsv1alpha1.Backup{}, key, nil).Object)

	keyIn := func(class Destinations) string {
		item := &Item{Outcome: Found, mirrored: &mirrorCopy{}}
		inventory := &Inventory{Mirror: &Mirror{Mirror: &mirroring.Mirror{}}, Destinations: class}
		inventory.fillFromCopy(item, mirror.Manifest{Name: mirror.Name{Namespace: "a", Application: "etcd"}, Backup: description})
		require.Empty(t, item.Problem)
		require.True(t, item.IsForeignTo(&corev1.Namespace{UID: presentUID}), "with any class")
		return item.Object().Key
	}
	require.Equal(t, key, keyIn(privateDestinations()))
	require.Equal(t, "here/a/etcd/nightly-1.db", keyIn(destinations()))
}
