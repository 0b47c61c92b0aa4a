package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// A staged snapshot may be gone by the time the cluster is deleted.
func TestClusterIsNotDeletedWithoutItsStagedSnapshots(t *testing.T) {
	for _, c := range []struct {
		name, reason string
		confirm      func(f *fixture, call int) error // call 0 checks the location of the planned safety snapshot
	}{
		{"the safety snapshot's location cannot be read", backupsv1alpha1.ReasonListBucketForbidden, func(f *fixture, _ int) error {
			require.Empty(f.t, f.snapshots())
			return store.Failed("HEAD s3://b/k", store.ErrForbidden, "status 403")
		}},
		{"the staged snapshot was deleted", backupsv1alpha1.ReasonObjectNotFound, func(f *fixture, call int) error {
			if call == 1 {
				f.stored.Clear()
			}
			return nil
		}},
		{"the safety snapshot was deleted", backupsv1alpha1.ReasonObjectNotFound, func(f *fixture, call int) error {
			if call == 2 {
				f.uploaded.Clear()
			}
			return nil
		}},
		{"the credentials are gone", backupsv1alpha1.ReasonCredentialsSecretInvalid, func(*fixture, int) error {
			return fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid, "Secret %q is not in this namespace", "creds")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupTenant("again")
			before := f.cluster()
			calls := 0
			f.storeHook = func(verb string) error {
				if verb != "exists" {
					return nil
				}
				calls++
				return c.confirm(f, calls-1)
			}
			job := f.finish("again")
			require.Equal(t, phaseFailed, job.Status.Phase)
			require.Equal(t, "False/"+c.reason, condition(job, "Ready"))
			require.Contains(t, job.Status.Message, "the cluster was not changed")
			require.Equal(t, before.GetUID(), f.cluster().GetUID())
			require.NotEqual(t, true, f.suspended())
		})
	}
}

// Writes between the plan and the deletion must not pass the staged revision. If the live revision comes close to it, the snapshot is
// planned and staged again before anything is deleted.
func TestSnapshotIsStagedAgainIfTheLiveRevisionCatchesUp(t *testing.T) {
	const planned = 1000 + 1_000_000 // the initial live revision plus the margin
	for _, c := range []struct {
		name   string
		live   int64 // the live revision after staging
		staged []int64
	}{
		{"far from it", planned - replace.SafeRevisionDistance, []int64{planned}},
		{"near it", planned - replace.SafeRevisionDistance + 1, []int64{planned, planned - replace.SafeRevisionDistance + 1 + 1_000_000}},
		{"past it", planned + 7, []int64{planned, planned + 7 + 1_000_000}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupWithoutSafety("again")
			before := f.cluster().GetUID()
			live := int64(1000)
			f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
				if s.Revision == 1000 {
					s.Revision = live
				}
				return s, nil
			}
			var staged []int64
			f.storeHook = func(verb string) error {
				if verb == "stage" {
					live = c.live
					staged = append(staged, f.verified.Revision+f.checkpoints()[0].Staged.Bump)
					require.Equal(t, before, f.cluster().GetUID(), "nothing is deleted yet")
				}
				return nil
			}
			job := f.finish("again")
			require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
			require.Equal(t, c.staged, staged)
			restored := &etcdv1alpha2.EtcdCluster{}
			require.NoError(t, f.admin.Get(t.Context(), client.ObjectKey{Namespace: f.ns, Name: "etcd"}, restored))
			revision, _ := f.revisions.Load(restored.Spec.Bootstrap.Restore.Source.S3.Key)
			require.Equal(t, c.staged[len(c.staged)-1], revision, "the cluster starts from the last staged snapshot")
		})
	}
}

func TestAQuorumOfAnotherLineageDoesNotKnowTheLostWrites(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.create(newRelease())
	f.apply(chartCluster(f.ns, true))
	f.ops.up()
	backup := newBackup()
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataLineage] = "lost"
	f.create(backup, newJob("again"))
	var staged int64
	f.storeHook = func(verb string) error {
		if verb == "stage" && staged == 0 {
			staged = f.verified.Revision + f.checkpoints()[0].Staged.Bump
		}
		return nil
	}
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.EqualValues(t, 1000+1_000_000_000, staged)
}
