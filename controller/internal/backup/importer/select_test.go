package importer

import (
	"bytes"
	"os"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	withData = "aaaaaaaa-0000-4000-8000-000000000001"
	empty    = "eeeeeeee-0000-4000-8000-000000000002"
)

// fakeBucket is filled with snapshots in the order of their times.
type fakeBucket struct {
	*testing.T
	*storetest.Memory
	clock    time.Time
	identity *age.X25519Identity
}

func newFakeBucket(t *testing.T) *fakeBucket {
	t.Helper()
	identity, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	return &fakeBucket{T: t, Memory: storetest.NewMemory(), clock: time.Date(2026, 1, 2, 2, 0, 0, 0, time.UTC), identity: identity}
}

func (b *fakeBucket) put(key string, content []byte) {
	b.Helper()
	require.NoError(b, b.Put(b.Context(), key, storetest.Content(content)))
}

// snapshot stores one with its manifest in the folder of a namespace, and returns its key.
func (b *fakeBucket) snapshot(folder, namespace, name string, facts backupstrategy.Facts) string {
	b.Helper()
	b.clock = b.clock.Add(time.Hour)
	backup, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Namespace: namespace, Name: name, ApplicationRef: etcdApplication("etcd"), TakenAt: metav1.NewTime(b.clock), Facts: facts,
		Artifact: backupsv1alpha1.BackupArtifact{SizeBytes: 100},
	})
	require.NoError(b, err)
	key := "here/" + folder + "/etcd/" + name + ".db"
	manifest, err := backupstrategy.NewManifest(backup, key, nil).Encode()
	require.NoError(b, err)
	b.put(key, storetest.Noise(100))
	b.put(key+backupstrategy.ManifestSuffix, manifest)
	return key
}

// sealed stores a snapshot that lists control plane a/kube. Its schema and CA key are both the snapshot's name.
func (b *fakeBucket) sealed(folder, namespace, name, lineage string) string {
	b.Helper()
	controlPlanes := backupstrategy.ControlPlanes{
		{Namespace: "a", Name: "kube", DataStore: "a", DataStoreSchema: backupstrategy.Schema(name)},
	}
	key := b.snapshot(folder, namespace, name, backupstrategy.Facts{
		Lineage: lineage, ControlPlanes: controlPlanes.Encode(),
	})
	secret := sealing.Secret{Namespace: "a", Name: "kube-ca", ControlPlane: "kube", Data: map[string][]byte{"ca.key": []byte(name)}}
	text, err := sealing.SealDocument(sealing.Secrets{Items: []sealing.Secret{secret}}, []age.Recipient{b.identity.Recipient()})
	require.NoError(b, err)
	b.put(key+backupstrategy.SecretsSuffix, text)
	return key
}

// find returns the names of the Backups and the CA keys that would be imported, and the table.
func (b *fakeBucket) find(v *Inventory) (backups, keys []string, table string) {
	b.Helper()
	v.Bucket = b.Memory
	v.Destinations = destinations()
	items, err := v.Find(b.Context())
	require.NoError(b, err)
	secrets, err := v.Unseal(b.Context(), items, []age.Identity{b.identity})
	require.NoError(b, err)
	for _, item := range items {
		if item.Outcome == Found {
			backups = append(backups, item.Backup)
		}
	}
	for _, s := range secrets {
		if s.Outcome == Found {
			keys = append(keys, string(s.content.Data["ca.key"]))
		}
	}
	var out bytes.Buffer
	require.NoError(b, Report{Items: items, Skipped: v.Skipped, ControlPlaneSecrets: secrets}.Table(&out))
	return backups, keys, out.String()
}

func TestNewestWorksPerLineageAndSkipsSafetySnapshots(t *testing.T) {
	b := newFakeBucket(t)
	b.snapshot("a", "a", "older", backupstrategy.Facts{Lineage: withData})
	b.snapshot("a", "a", "data", backupstrategy.Facts{Lineage: withData})
	b.snapshot("a", "a", "half", backupstrategy.Facts{
		Lineage: withData, ControlPlanes: `[{"namespace":"a","name":"kube","halfRestored":true}]`,
	})
	b.put(b.snapshot("a", "a", "truncated", backupstrategy.Facts{Lineage: withData}), []byte("x"))
	b.snapshot("a", "a", "undo", backupstrategy.Facts{Lineage: empty, SafetyFor: "undo"})
	backups, _, table := b.find(&Inventory{Newest: 1})
	require.Equal(t, []string{"data"}, backups)
	require.Contains(t, table, "Skipped 1 object (safety snapshot of a restore; omit --newest to import it):\n  here/a/etcd/undo.db\n")

	_, _, table = b.find(&Inventory{})
	require.Regexp(t, `(?m)^a +undo .* eeeeeeee +safety +Found$`, table)
	require.Regexp(t, `(?m)^a +half .* aaaaaaaa +half-restored +Found$`, table)

	b.snapshot("a", "a", "nightly-of-empty", backupstrategy.Facts{Lineage: empty})
	backups, _, _ = b.find(&Inventory{Newest: 1})
	require.Equal(t, []string{"data", "nightly-of-empty"}, backups)
}

func TestEverySkippedObjectHasAReason(t *testing.T) {
	b := newFakeBucket(t)
	b.sealed("a", "a", "one", withData)
	for _, name := range []string{"one.prepared-0b7a.db", "lost.db.json", "copy.db.gz", "\x1b[2J"} {
		b.put("here/a/etcd/"+name, nil)
	}
	v := &Inventory{}
	_, _, table := b.find(v)
	require.Equal(t, []Skip{
		{"here/a/etcd/\x1b[2J", "not a snapshot: the name does not end in .db"},
		{"here/a/etcd/copy.db.gz", "not a snapshot: the name does not end in .db"},
		{"here/a/etcd/lost.db.json", "its snapshot is missing"},
		{"here/a/etcd/one.prepared-0b7a.db", "staged snapshot of a restore"},
	}, v.Skipped)
	require.Contains(t, table, "\n1 snapshot: ")
	require.NotContains(t, table, "\x1b")
}

func TestAManifestInOneFolderHidesNothingOfAnotherTenant(t *testing.T) {
	b := newFakeBucket(t)
	b.sealed("a", "a", "real", withData)
	b.sealed("b", "b", "foreign", withData)
	b.sealed("b", "a", "misplaced", withData)
	b.put(b.snapshot("b", "b", "huge", backupstrategy.Facts{})+backupstrategy.ManifestSuffix, make([]byte, maxManifestBytes+1))
	backups, keys, table := b.find(&Inventory{Newest: 1})
	require.Equal(t, []string{"real", "foreign"}, backups)
	require.Equal(t, []string{"real"}, keys)
	require.Regexp(t, `(?m)^a/kube +a +real +a/etcd`, table)
	require.NotRegexp(t, `(?m)^a/kube +a +misplaced`, table)
}

func TestLineagesWithDifferentKeysNeedAChoice(t *testing.T) {
	b := newFakeBucket(t)
	b.sealed("a", "a", "real", withData)
	b.sealed("a", "a", "recreated", empty)
	_, keys, table := b.find(&Inventory{})
	require.Empty(t, keys)
	require.Contains(t, table, "--lineage aaaaaaaa")
	backups, keys, _ := b.find(&Inventory{Lineage: "aaaaaaaa"})
	require.Equal(t, []string{"real"}, backups)
	require.Equal(t, []string{"real"}, keys)
}

func TestManifestsOfAnEarlierReleaseAreImported(t *testing.T) {
	b := newFakeBucket(t)
	for _, name := range []string{"scheduled", "safety"} {
		raw, err := os.ReadFile("testdata/f25a9c6/" + name + ".db.json")
		require.NoError(t, err)
		m, err := backupstrategy.ParseManifest(raw)
		require.NoError(t, err)
		b.put("here/a/etcd/"+m.Object.File, storetest.Noise(100))
		b.put("here/a/etcd/"+m.Object.File+backupstrategy.ManifestSuffix, raw)
	}
	backups, _, table := b.find(&Inventory{})
	require.Len(t, backups, 2)
	require.Regexp(t, `(?m)^a/kube +a +a_kube +a_kube +a/etcd +0b7a1f0e$`, table, "the cluster's UID serves as the lineage")
}
