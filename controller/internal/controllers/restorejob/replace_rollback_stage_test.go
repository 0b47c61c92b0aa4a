package restorejob

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// onSafetyStaging calls a hook whenever the safety snapshot is staged. The first staging is that of the Backup.
func (f *fixture) onSafetyStaging(hook func() error) {
	stagings := 0
	f.storeHook = func(verb string) error {
		if verb != "stage" {
			return nil
		}
		stagings++
		if stagings == 1 {
			return nil
		}
		if !f.clusterRecreated() {
			return store.Failed("PUT", store.ErrForbidden, "no cluster has failed")
		}
		return hook()
	}
}

// runUntilMessage runs a job until its message has the text. The job must not end before.
func (f *fixture) runUntilMessage(name, text string) {
	f.t.Helper()
	f.run(name, func(j *backupsv1alpha1.RestoreJob) bool {
		require.False(f.t, j.Status.Phase.Terminal(), j.Status.Message)
		return contains(j, text)
	})
}

func TestSuccessfulRestoreDoesNotStageItsSafetySnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	var verbs []string
	var mu sync.Mutex
	f.storeHook = func(verb string) error {
		mu.Lock()
		defer mu.Unlock()
		verbs = append(verbs, verb)
		return nil
	}

	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
	verbs = slices.DeleteFunc(verbs, func(verb string) bool { return verb == "exists" })
	require.Equal(t, []string{"verify", "stage", "verify", "discard"}, verbs)
}

func TestRestoreKeepsNoWorkerWhileItsMembersStart(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	freed := false
	f.background.OnStop = func(types.UID) { freed = true }
	f.runUntilRecreated("again")
	require.True(t, freed)
}

func TestClusterThatRecoversDuringTheStagingIsKept(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	recovered := make(chan struct{})
	f.onSafetyStaging(func() error {
		<-recovered
		return nil
	})
	f.ops.off = true
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForMembers)
	f.clockOffset = time.Hour
	f.runUntilMessage("again", `staging Backup "again"`)

	// The first member starts. The others get time to join, although the first deadline has passed.
	f.ops.off = false
	f.ops.members = 1
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForMembers)
	close(recovered)
	f.await(func() bool { return len(f.stagedKeys()) == 2 })
	f.ops.members = allMembers

	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Empty(t, condition(job, "RolledBack"))
	require.Equal(t, 1, count(f.writes, "delete EtcdCluster"))
	require.Empty(t, f.stagedKeys())
}

func TestWrongKeyCountIsRolledBackAfterACompactionHidesIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.countKeys = func(*fakeMember, int64) (int64, error) { return 1, nil }
	f.runUntilMessage("again", `staging Backup "again"`)

	f.countKeys = func(*fakeMember, int64) (int64, error) { return 0, etcd.ErrCompacted }
	job := f.finish("again")
	require.Equal(t, "True/RolledBack", condition(job, "RolledBack"), job.Status.Message)
	require.Contains(t, job.Status.Message, "but the snapshot has 7")
}

func TestFailedStagingKeepsTheClusterAndNamesTheRestoreCommand(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		failure error
		retried bool
	}{
		"the store refuses the upload":         {store.Failed("PUT", store.ErrForbidden, "status 403"), false},
		"the store is down until the deadline": {errors.New("the store is down"), true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			f.failSeed(false)
			f.onSafetyStaging(func() error { return c.failure })
			if c.retried {
				f.runUntilMessage("again", "the last attempt failed")
				f.clockOffset = time.Hour
			}

			job := f.finish("again")
			require.Equal(t, "False/RollbackFailed", condition(job, "Ready"), job.Status.Message)
			require.Equal(t, "False/RollbackFailed", condition(job, "RolledBack"))
			require.Contains(t, job.Status.Message, "gave up on the first member")
			require.Contains(t, job.Status.Message, c.failure.Error())
			require.Contains(t, job.Status.Message, "kubectl cozy-etcd restore again -n "+f.ns+" --method Replace")
			require.Equal(t, 1, count(f.writes, "delete EtcdCluster"))
			require.Equal(t, true, f.suspended())
			f.requireFenced(true)

			f.storeHook = nil
			f.clockOffset = 0
			f.ops.seedFails = func() bool { return false }
			require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
			next := newJob("then")
			next.Spec.BackupRef.Name = "again"
			f.create(next)
			job = f.finish("then")
			require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
			require.Empty(t, f.stagedKeys())
			require.Nil(t, f.suspended())
		})
	}
}
