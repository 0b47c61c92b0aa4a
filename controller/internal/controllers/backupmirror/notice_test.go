package backupmirror

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

func TestAnEditOfAMirrorDeletesCopiesOnlyAfterAnHour(t *testing.T) {
	short := mirror.Retention{MaxAge: 2 * day}
	for name, before := range map[string]mirroring.Settings{
		"a new retention":     {},
		"a shorter maxAge":    {Retention: mirror.Retention{MaxAge: 30 * day}},
		"a shorter lock":      {Retention: mirror.Retention{MaxAge: 2 * day, Lock: 30 * day}},
		"no longer read-only": {Retention: short, ReadOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			bucket := mirror.Bucket{Store: storetest.NewMemory()}
			for _, age := range []time.Duration{0, day} {
				copyName := nameOf("l", 0)
				copyName.Time = time.Now().UTC().Add(-age)
				for _, suffix := range []string{mirror.DataSuffix, mirror.ManifestSuffix} {
					content := store.Content{Body: strings.NewReader("x"), Size: 1}
					require.NoError(t, bucket.Store.Put(t.Context(), copyName.String()+suffix, content))
				}
			}
			m := &mirrorv1alpha1.BackupMirror{Name: "m"}
			builder := fake.NewClientBuilder().WithScheme(api.NewScheme())
			fakeAPI := builder.WithStatusSubresource(m).WithObjects(m).Build()
			clock := time.Now().Add(10 * day).Truncate(time.Second)
			readClock := func() time.Time { return clock }

			// Each listing is made by a new controller, which knows only the status.
			copiesAfter := func(d time.Duration, settings mirroring.Settings) int {
				clock = clock.Add(d)
				r := &Reconciler{Common: depstest.New(fakeAPI, nil, readClock)}
				r.RetentionNow = readClock
				l, err := r.currentListing(t.Context(), m, &mirroring.Mirror{Bucket: bucket, Settings: settings})
				require.NoError(t, err)
				require.NoError(t, fakeAPI.Get(t.Context(), client.ObjectKeyFromObject(m), m))
				return len(l.entries)
			}
			require.Equal(t, 2, copiesAfter(0, before))
			require.Equal(t, 2, copiesAfter(day, before))

			after := mirroring.Settings{Retention: short}
			require.Equal(t, 2, copiesAfter(0, after))
			pruned := status.Find(m.Status.Conditions, mirrorv1alpha1.ConditionPruned)
			require.Contains(t, pruned.Message, "deleted then: 1")
			require.Equal(t, 2, copiesAfter(retentionpolicy.NoticePeriod-time.Second, after))
			require.Equal(t, 1, copiesAfter(time.Second, after))
		})
	}
}
