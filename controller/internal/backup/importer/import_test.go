package importer

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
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
	ctx, namespace, c := t.Context(), controlPlane.Namespace(t), controlPlane.Env(t).Client
	p := destinations()
	class := &backupsv1alpha1.BackupClass{ObjectMeta: metav1.ObjectMeta{Name: "class"}}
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
	key, backup := client.ObjectKey{Namespace: namespace, Name: "one"}, &backupsv1alpha1.Backup{}
	require.Error(t, c.Get(ctx, key, backup), "a dry run creates nothing")

	got, missing = runImport(Importer{Credentials: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("id")}})
	require.Equal(t, map[string]Outcome{"one": Imported, "two": Refused}, got)
	require.Empty(t, missing)
	require.NoError(t, c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "keys"}, &corev1.Secret{}))
	require.NoError(t, c.Get(ctx, key, backup))
	require.Equal(t, backupsv1alpha1.BackupReady, backup.Status.Phase)
	require.Equal(t, "s3://backups/here/"+namespace+"/etcd/one-1.db", backup.Status.Artifact.URI)
	require.Equal(t, backupsv1alpha1.ProofPending, backup.Labels[backupsv1alpha1.LabelProof], "it is verified like any other")
	require.Equal(t, 2026, backup.Spec.TakenAt.Year(), "the time is that of the data")
	require.True(t, backupsv1alpha1.IsImported(backup), "no rule may delete it")
	got, _ = runImport(Importer{})
	require.Equal(t, Present, got["one"])
}
