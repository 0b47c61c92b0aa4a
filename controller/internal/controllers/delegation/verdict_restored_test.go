package delegation

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// newestSource returns the source of the application's newest Backup.
func (f *verdictFixture) newestSource() string {
	f.verdict()
	reference := &backupsv1alpha1.Backup{}
	key := client.ObjectKey{Namespace: "child", Name: f.verdict().Status.NewestBackup.Name}
	require.NoError(f.t, f.direct.Get(f.t.Context(), key, reference))
	return string(sourceUID(reference))
}

func (f *verdictFixture) backupOfEtcd(name string) *backupsv1alpha1.Backup {
	source := &backupsv1alpha1.Backup{}
	require.NoError(f.t, f.direct.Get(f.t.Context(), client.ObjectKey{Namespace: "parent", Name: name}, source))
	return source
}

// restoreFrom annotates a source as a restore of the application does, an hour later.
func (f *verdictFixture) restoreFrom(name string) {
	f.now = f.now.Add(time.Hour)
	source := f.backupOfEtcd(name)
	uid := backupstrategy.ControlPlanesIn(source)[0].UID
	source.Annotations = map[string]string{"cozy-etcd.io/restored-at": fmt.Sprintf(`{%q:%q}`, uid, f.now.Format(time.RFC3339))}
	require.NoError(f.t, f.direct.Update(f.t.Context(), source))
	f.applicationsOfBackup(source)
}

func TestTheRestoredStateIsTheNewestBackupOfAnApplication(t *testing.T) {
	f := newVerdictFixture(t)
	for _, name := range []string{"monday", "tuesday", "wednesday"} {
		f.snapshot(name)
		f.verdict()
	}
	f.snapshot("half", func(_ *backupsv1alpha1.Backup, p *backupstrategy.ManifestControlPlane) { p.HalfRestored = true })
	require.Equal(t, "Healthy Overdue [Overdue]", f.summary())

	f.restoreFrom("monday")
	require.Equal(t, "monday", f.newestSource())
	require.Equal(t, "Healthy Protected []", f.summary())

	f.snapshot("after-another-restore", func(b *backupsv1alpha1.Backup, _ *backupstrategy.ManifestControlPlane) {
		b.Spec.DriverMetadata["cozy-etcd.io/after-restore-of"] = "another"
	})
	require.Equal(t, "monday", f.newestSource())
	require.Equal(t, "Healthy Protected []", f.summary())

	f.snapshot("after-its-restore", func(b *backupsv1alpha1.Backup, p *backupstrategy.ManifestControlPlane) {
		b.Spec.DriverMetadata["cozy-etcd.io/after-restore-of"] = "another," + p.UID
	})
	require.Equal(t, "after-its-restore", f.newestSource())
}

func TestASafetySnapshotIsTheNewestBackupOfAnApplicationOnlyAfterAnUndo(t *testing.T) {
	f := newVerdictFixture(t)
	f.snapshot("monday")
	f.snapshot("safety", func(b *backupsv1alpha1.Backup, _ *backupstrategy.ManifestControlPlane) {
		b.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] = "of-neighbor"
	})
	app, err := f.resolveApplication(t.Context(), prodKey.Namespace, prodKey.Name)
	require.NoError(t, err)
	reference := newReference(app, f.backupOfEtcd("safety"))
	require.NoError(t, f.direct.Create(t.Context(), reference))

	require.Equal(t, "monday", f.newestSource())
	require.True(t, backupstrategy.KindOf(reference).IsSafety())
	require.NotContains(t, fmt.Sprint(reference), "neighbor")

	f.restoreFrom("safety")
	require.Equal(t, "safety", f.newestSource())
}
