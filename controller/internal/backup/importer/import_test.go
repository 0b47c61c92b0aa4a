package importer

import (
	"context"
	"errors"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

var controlPlane = shared.ControlPlane{Name: "inventory"}

func TestMain(m *testing.M) {
	code := m.Run()
	controlPlane.Stop()
	os.Exit(code)
}

// The new Kubernetes cluster has only the class, its strategy and the tenant's namespace.
func TestImportCreatesBackupsOnce(t *testing.T) {
	ctx := t.Context()
	namespace := controlPlane.Namespace(t)
	c := controlPlane.Env(t).Client
	p := destinations()
	class := &backupsv1alpha1.BackupClass{Name: "class"}
	p.Entry.Application = backupsv1alpha1.ApplicationSelector{Kind: backupsv1alpha1.EtcdApplicationKind}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{p.Entry}
	_, err := LoadDestinations(ctx, c, class.Name)
	require.ErrorContains(t, err, "apply it first")
	require.NoError(t, c.Create(ctx, class))
	require.NoError(t, c.Create(ctx, p.Strategy))
	p, err = LoadDestinations(ctx, c, class.Name)
	require.NoError(t, err)

	m := storetest.NewMemory()
	stored(t, m, "here/"+namespace+"/etcd/one-1.db", namespace, "one")
	stored(t, m, "here/nowhere/etcd/two-1.db", "nowhere", "two")
	runImport := func(k Importer) (map[string]Outcome, []string) {
		items, err := (&Inventory{Bucket: m, Destinations: p}).Find(ctx)
		require.NoError(t, err)
		k.Client = c
		missing, err := k.CreateBackups(ctx, items)
		require.NoError(t, err)
		got := map[string]Outcome{}
		for _, i := range items {
			got[i.Backup] = i.Outcome
		}
		return got, missing
	}
	got, missing := runImport(Importer{DryRun: true})
	require.Equal(t, map[string]Outcome{"one": Found, "two": Refused}, got)
	require.Equal(t, []string{namespace + "/keys"}, missing)
	key := client.ObjectKey{Namespace: namespace, Name: "one"}
	backup := &backupsv1alpha1.Backup{}
	require.Error(t, c.Get(ctx, key, backup), "a dry run creates nothing")

	got, missing = runImport(Importer{Credentials: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("id")}})
	require.Equal(t, map[string]Outcome{"one": Imported, "two": Refused}, got)
	require.Empty(t, missing)
	require.NoError(t, c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "keys"}, &corev1.Secret{}))
	require.NoError(t, c.Get(ctx, key, backup))
	require.Equal(t, backupsv1alpha1.BackupReady, backup.Status.Phase)
	require.Equal(t, "s3://backups/here/"+namespace+"/etcd/one-1.db", backup.Status.Artifact.URI)
	require.Equal(t, backupsv1alpha1.VerificationPending, backup.Labels[backupsv1alpha1.LabelVerification], "it is verified like any other")
	require.Equal(t, 2026, backup.Spec.TakenAt.Year(), "the time is that of the data")
	require.True(t, backupsv1alpha1.IsImported(backup), "no rule may delete it")
	got, _ = runImport(Importer{})
	require.Equal(t, Present, got["one"])

	t.Log("after the store has got a new address, the Backup is of use only once the strategy declares the move")
	p.Strategy.Spec.Template.Destination.S3.Endpoint = "http://new.example"
	require.NoError(t, c.Update(ctx, p.Strategy))
	got, _ = runImport(Importer{})
	require.Equal(t, Refused, got["one"])
	p.Strategy.Annotations = map[string]string{
		backupstrategy.AnnotationMovedEndpoints: "http://store.example=http://new.example",
	}
	require.NoError(t, c.Update(ctx, p.Strategy))
	got, _ = runImport(Importer{})
	require.Equal(t, Present, got["one"])
}

// unreadableNamespaces is a fake client that is forbidden to read Namespaces, and finds no other object.
type unreadableNamespaces struct{ client.Client }

func (unreadableNamespaces) Get(_ context.Context, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	if _, ok := o.(*corev1.Namespace); ok {
		return apierrors.NewForbidden(corev1.Resource("namespaces"), key.Name, errors.New("no permission"))
	}
	return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
}

func TestAnUnreadableNamespaceIsNotReportedAsMissing(t *testing.T) {
	bucket := storetest.NewMemory()
	stored(t, bucket, "here/a/etcd/one-1.db", "a", "one")
	items, err := (&Inventory{Bucket: bucket, Destinations: destinations()}).Find(t.Context())
	require.NoError(t, err)
	imp := Importer{Client: unreadableNamespaces{}}

	_, err = imp.CreateBackups(t.Context(), items)
	require.ErrorContains(t, err, `read namespace "a"`)
	require.Equal(t, Found, items[0].Outcome)
	require.Empty(t, items[0].Problem)

	secret := &ControlPlaneSecret{}
	secret.Namespace = "a"
	secret.Outcome = Found
	err = imp.CreateSecrets(t.Context(), []*ControlPlaneSecret{secret})
	require.ErrorContains(t, err, `read namespace "a"`)
	require.Equal(t, Found, secret.Outcome)
}

func TestSnapshotsAndSegmentsAreFoundAlthoughTheirDirectoriesEndEarly(t *testing.T) {
	prefix, err := destinations().Prefix("")
	require.NoError(t, err)
	folder := prefix + "a/etcd/"
	server := httptest.NewServer(envs3.SeaweedFS{
		Keys:     []string{folder + "1.db", folder + "changelog/bases/1.base", prefix + "b/etcd/1.db"},
		Unlisted: []string{folder + "2.db", folder + "changelog/0a/1.seg"},
		PageSize: 1000,
	})
	defer server.Close()
	bucket := s3.New(s3.Config{
		Endpoint:        server.URL,
		Bucket:          "backups",
		ForcePathStyle:  true,
		AccessKeyID:     "id",
		SecretAccessKey: "secret",
	})
	inventory := &Inventory{Bucket: bucket, Destinations: destinations()}

	items, err := inventory.listBucket(t.Context())
	require.NoError(t, err)
	require.Len(t, items, 3)

	// The command recover lists all logs of an etcd at once.
	var names []string
	for entry, err := range inventory.ChangeLog(&Item{Key: folder + "1.db"}).List(t.Context(), "") {
		require.NoError(t, err)
		names = append(names, entry.Name)
	}
	require.ElementsMatch(t, []string{"0a/1.seg", "bases/1.base"}, names)
}
