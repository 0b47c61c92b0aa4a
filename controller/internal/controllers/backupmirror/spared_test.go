package backupmirror

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestAMirrorSparesTheCopyThatAKeptBackupIsReadFrom(t *testing.T) {
	importedInto := func(namespace string) *builder.BackupBuilder {
		return builder.Backup(namespace, "b").Ready().WithLabel(backupsv1alpha1.LabelImported, "true")
	}
	pinned := func() *builder.BackupBuilder {
		return builder.Backup("a", "b").Ready().WithAnnotation(backupsv1alpha1.AnnotationRemove, "false")
	}
	for name, c := range map[string]struct {
		backup *builder.BackupBuilder
		stored metav1.ConditionStatus
		spared bool
	}{
		"imported":                     {backup: importedInto("a"), spared: true},
		"in another namespace":         {backup: importedInto("other")},
		"adopted":                      {backup: builder.Backup("a", "b").Ready()},
		"adopted and pinned":           {backup: pinned(), spared: true},
		"pinned, with its object":      {backup: pinned(), stored: metav1.ConditionTrue},
		"pinned, with its object lost": {backup: pinned(), stored: metav1.ConditionUnknown, spared: true},
		"pinned, with its object damaged": {
			backup: pinned().InPhase(backupsv1alpha1.BackupFailed),
			stored: metav1.ConditionTrue,
			spared: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			open := &mirroring.Mirror{Bucket: mirror.Bucket{Store: storetest.NewMemory()}}
			open.Retention.MaxAge = 2 * day
			oldest := nameOf("l", 0)
			oldest.Time = time.Now().UTC().Truncate(time.Second) // The store dates its objects by the real clock.
			newest := oldest
			newest.Time = oldest.Time.Add(day)
			for _, copyName := range []mirror.Name{oldest, newest} {
				for _, suffix := range []string{mirror.DataSuffix, mirror.ManifestSuffix} {
					require.NoError(t, open.Bucket.Store.Put(ctx, copyName.String()+suffix, storetest.Content([]byte("x"))))
				}
			}

			backup := c.backup.Build()
			if c.stored != "" {
				backup.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionStored, Status: c.stored}}
			}
			mirroring.SetCopy(backup, "m", mirror.Stored{Name: oldest})
			m := &mirrorv1alpha1.BackupMirror{Name: "m"}
			fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).
				WithStatusSubresource(m).WithObjects(m, backup).Build()
			clock := oldest.Time.Add(10 * day)
			readClock := func() time.Time { return clock }

			// Each listing is made by a new controller, which knows only the status.
			copiesAfter := func(d time.Duration) int {
				clock = clock.Add(d)
				r := &Reconciler{Common: depstest.New(fakeAPI, nil, readClock)}
				r.RetentionNow = readClock
				l, err := r.currentListing(ctx, m, open)
				require.NoError(t, err)
				require.NoError(t, fakeAPI.Get(ctx, client.ObjectKeyFromObject(m), m))
				return len(l.entries)
			}
			pruned := func() string { return status.Find(m.Status.Conditions, mirrorv1alpha1.ConditionPruned).Message }

			require.Equal(t, 2, copiesAfter(0))
			if c.spared {
				require.Equal(t, 2, copiesAfter(day))
				require.Contains(t, pruned(), "pinned or imported Backups: 1")

				delete(backup.Labels, backupsv1alpha1.LabelImported)
				delete(backup.Annotations, backupsv1alpha1.AnnotationRemove)
				require.NoError(t, fakeAPI.Update(ctx, backup))
				require.Equal(t, 2, copiesAfter(day))
			}
			require.Contains(t, pruned(), "deleted then: 1")
			require.Equal(t, 2, copiesAfter(retentionpolicy.NoticePeriod-time.Second))
			require.Equal(t, 1, copiesAfter(time.Second))
		})
	}
}
