package importer

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
)

var exported = database.ControlPlane{
	Prefix: "/c_kube/", Namespace: "c", Name: "kube", UID: "uid", KubernetesVersion: "v1.34.0",
	Time: time.Date(2026, 1, 2, 2, 0, 0, 0, time.UTC),
}

func exportedBytes(t *testing.T, cp database.ControlPlane, keys map[string]string) []byte {
	content, err := os.ReadFile(builder.ControlPlaneFile(t, cp, 900, keys))
	require.NoError(t, err)
	return content
}

func verifyBytes(t *testing.T, content []byte) (*File, error) {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, content, 0o600))
	opened, err := os.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { _ = opened.Close() })
	return VerifyFile(t.Context(), opened)
}

// edited replaces a text of the same length in a snapshot, and gives the snapshot a correct checksum again.
func edited(content []byte, from, to string) []byte {
	pages := bytes.ReplaceAll(content[:len(content)-sha256.Size], []byte(from), []byte(to))
	sum := sha256.Sum256(pages)
	return append(pages, sum[:]...)
}

func TestOnlyAnIntactFileOfOneControlPlaneIsAccepted(t *testing.T) {
	keys := map[string]string{"secrets/a": "password", "secrets/b": "password"}
	good := exportedBytes(t, exported, keys)
	timeless := exported
	timeless.Time = time.Time{}

	for want, content := range map[string][]byte{
		"is damaged":                        bytes.Replace(good, []byte("password"), []byte("passw0rd"), 1),
		"truncated":                         good[:len(good)-100],
		"continues for":                     slices.Concat(good, make([]byte, maxUnusedBytes+1<<20)),
		"of a whole etcd":                   edited(good, "controlPlane", "somethingNew"),
		"1 key outside its prefix /c_kube/": edited(good, "/c_kube/secrets/a", "/d_kube/secrets/a"),
		"1 key outside":                     edited(good, "/c_kube/secrets/a", "compact_rev_key_a"),
		"has no keys":                       exportedBytes(t, exported, nil),
		"is invalid":                        exportedBytes(t, timeless, keys),
	} {
		_, err := verifyBytes(t, content)
		require.ErrorContains(t, err, want)
	}
}

// fakeUploads has a verified file, a fake cluster with a BackupClass, and a fake bucket.
type fakeUploads struct {
	t      *testing.T
	file   *File
	client client.WithWatch
	bucket *storetest.Memory
}

func newFakeUploads(t *testing.T) *fakeUploads {
	file, err := verifyBytes(t, exportedBytes(t, exported, map[string]string{"secrets/a": "password"}))
	require.NoError(t, err)
	d := destinations()
	d.Entry.Application.Kind = backupsv1alpha1.EtcdApplicationKind
	class := &backupsv1alpha1.BackupClass{Name: "class"}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{d.Entry}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(class, d.Strategy, &corev1.Namespace{Name: "a"}).Build()
	return &fakeUploads{t: t, file: file, client: c, bucket: storetest.NewMemory()}
}

func (f *fakeUploads) run(c client.Client) error {
	upload, err := PlanUpload(f.t.Context(), c, f.file, client.ObjectKey{Namespace: "a", Name: "etcd"}, "class")
	if err != nil {
		return err
	}
	return upload.Run(f.t.Context(), f.bucket)
}

// backup returns the only Backup.
func (f *fakeUploads) backup() *backupsv1alpha1.Backup {
	list := &backupsv1alpha1.BackupList{}
	require.NoError(f.t, f.client.List(f.t.Context(), list))
	require.Len(f.t, list.Items, 1)
	list.Items[0].ResourceVersion = ""
	return &list.Items[0]
}

func TestAnUploadThatIsKilledAtAnyWriteLeavesNoObjectWithoutABackup(t *testing.T) {
	undisturbed := newFakeUploads(t)
	require.NoError(t, undisturbed.run(undisturbed.client))
	require.Equal(t, backupsv1alpha1.BackupReady, undisturbed.backup().Status.Phase)

	writes := 0
	for dead := true; dead; {
		writes++
		f := newFakeUploads(t)
		left := writes
		write := func() error {
			if left--; left < 0 {
				return faults.ErrDead
			}
			return nil
		}
		f.bucket.Fail = func(verb, _ string) error {
			if verb != "PUT" {
				return nil
			}
			return write()
		}
		err := f.run(faults.InterceptWrites(f.client, func(_ faults.Write, send func() error) error {
			if err := write(); err != nil {
				return err
			}
			return send()
		}))
		if dead = errors.Is(err, faults.ErrDead); !dead {
			require.NoError(t, err)
		}

		left = 100
		require.Equal(t, dead, f.backup().Status.Phase == backupsv1alpha1.BackupPending, "after write %d", writes)
		object, err := backupstrategy.ClaimedObject(f.backup())
		require.NoError(t, err)
		require.Subset(t, append(backupstrategy.Beside(object.Key), object.Key), f.bucket.Keys())

		require.NoError(t, f.run(f.client))
		require.Equal(t, undisturbed.backup(), f.backup(), "after write %d", writes)
		require.ElementsMatch(t, undisturbed.bucket.Keys(), f.bucket.Keys())
	}
	require.Greater(t, writes, 4)
}

func TestAnUploadOutlastsOtherWritersOfItsBackup(t *testing.T) {
	f := newFakeUploads(t)
	interrupted := map[backupsv1alpha1.BackupPhase]bool{}

	// Cozystack adds a finalizer to each new Backup at once.
	err := f.run(faults.InterceptWrites(f.client, func(w faults.Write, send func() error) error {
		if phase := w.Object.(*backupsv1alpha1.Backup).Status.Phase; w.Verb == "patch" && !interrupted[phase] {
			interrupted[phase] = true
			patch := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":["example.com/`+phase+`"]}}`))
			require.NoError(t, f.client.Patch(t.Context(), f.backup(), patch))
		}
		return send()
	}))

	require.NoError(t, err)
	require.Equal(t, backupsv1alpha1.BackupReady, f.backup().Status.Phase)
}

func TestASecondUploadWritesOnlyWhatDiffers(t *testing.T) {
	f := newFakeUploads(t)
	require.NoError(t, f.run(f.client))
	key := slices.Min(f.bucket.Keys())
	require.NoError(t, f.bucket.Put(t.Context(), key, storetest.Content([]byte("damaged"))))
	var written []string
	f.bucket.Fail = func(verb, key string) error {
		if verb == "PUT" {
			written = append(written, key)
		}
		return nil
	}

	require.NoError(t, f.run(f.client))
	require.NoError(t, f.run(f.client))

	require.Equal(t, []string{key}, written)
}

func TestABackupStaysPendingIfItsFileReadsBackDifferently(t *testing.T) {
	f := newFakeUploads(t)
	require.NoError(t, os.WriteFile(f.file.content.Name(), make([]byte, f.file.record.SizeBytes), 0o600))

	err := f.run(f.client)

	require.ErrorIs(t, err, ErrUnfinished)
	require.ErrorIs(t, err, errDiffers)
	require.Equal(t, backupsv1alpha1.BackupPending, f.backup().Status.Phase)
}

func TestNothingIsWrittenIfAnUploadIsKnownToFail(t *testing.T) {
	ctx := t.Context()
	for want, prepare := range map[string]func(*fakeUploads){
		"no such host": func(f *fakeUploads) {
			f.bucket.Fail = func(string, string) error { return store.Failed("GET", store.ErrUnavailable, "no such host") }
		},
		"nothing is deleted from a destination": func(f *fakeUploads) {
			strategy := destinations().Strategy
			require.NoError(t, f.client.Get(ctx, client.ObjectKeyFromObject(strategy), strategy))
			strategy.Spec.Template.Destination.S3.Key = "shared/"
			require.NoError(t, f.client.Update(ctx, strategy))
		},
		"is being deleted": func(f *fakeUploads) {
			other := newFakeUploads(t)
			require.NoError(t, other.run(other.client))
			marked := other.backup()
			marked.Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "true"}
			require.NoError(t, f.client.Create(ctx, marked))
		},
	} {
		f := newFakeUploads(t)
		prepare(f)

		require.ErrorContains(t, f.run(faults.InterceptWrites(f.client, func(faults.Write, func() error) error {
			return errors.New("an unexpected write")
		})), want)
		require.Empty(t, f.bucket.Keys())
	}
}

func TestAnImportOfTheBucketRecreatesTheBackupOfAFile(t *testing.T) {
	ctx := t.Context()
	f := newFakeUploads(t)
	require.NoError(t, f.run(f.client))
	original := f.backup()
	require.Equal(t, backupstrategy.FromFile, backupstrategy.KindOf(original))
	require.Contains(t, original.Labels, backupsv1alpha1.LabelFromFile)
	require.Equal(t, backupstrategy.Facts{
		Lineage: "none", OnlyPrefix: "/c_kube/",
		ControlPlanes: `[{"namespace":"c","name":"kube","dataStore":"","dataStoreSchema":"c_kube","uid":"uid","kubernetesVersion":"v1.34.0"}]`,
	}, backupstrategy.FactsOf(original.Spec.DriverMetadata), "it has no revision that anything could compare")

	pending := original.DeepCopy()
	pending.Status.Phase = backupsv1alpha1.BackupPending
	for _, left := range []*backupsv1alpha1.Backup{nil, pending} {
		require.NoError(t, f.client.Delete(ctx, f.backup()))
		if left != nil {
			require.NoError(t, f.client.Create(ctx, left))
		}
		inventory := &Inventory{Bucket: f.bucket, Destinations: destinations()}
		report, err := (&Options{}).findAndImport(ctx, inventory, Importer{Client: f.client})
		require.NoError(t, err)
		require.Equal(t, original, f.backup())

		var table strings.Builder
		require.NoError(t, report.Table(&table))
		require.NotContains(t, table.String(), "spec.dataStore", "a file does not record the settings")
	}

	for _, inventory := range []*Inventory{{}, {WithControlPlanes: true, Newest: 1}} {
		inventory.Bucket, inventory.Destinations = f.bucket, destinations()
		items, err := inventory.Find(ctx)
		require.NoError(t, err)
		require.Empty(t, items, "neither recover nor --newest takes it")
	}
}

func TestAnUploadResumesAReadThatIsCut(t *testing.T) {
	f := newFakeUploads(t)
	f.bucket.BreakAfter = f.file.record.SizeBytes / 3
	require.NoError(t, f.run(f.client))
	require.Equal(t, backupsv1alpha1.BackupReady, f.backup().Status.Phase)
}
