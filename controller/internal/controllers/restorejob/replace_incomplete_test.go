package restorejob

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const restartLeftToUser = "Warning ConsumersNotRestarted ConsumersRestarted: "

// newRestoreThatServes runs the restore "again" until its new cluster serves. Only the given number of its three
// members come up. The cluster has one control plane, with two API servers.
func newRestoreThatServes(t *testing.T, members int) *fakeKamaji {
	t.Helper()
	f := newFixture(t)
	f.setupTenant("again")
	k := f.dataStore()
	k.createControlPlane(f.ns+"-a", "one", 2, refersTo(f.ns))
	f.ops.members = members
	f.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
		return condition(job, "Serving") == "True/RestoredRevisionServed"
	})
	return k
}

func TestAnIncompleteRestoreRestartsTheAPIServers(t *testing.T) {
	t.Parallel()
	k := newRestoreThatServes(t, 2)
	k.clockOffset = time.Hour

	job := k.drive("again", 2, func() {
		require.NotContains(t, k.job("again").Status.Message, "is healthy")
	})

	require.Equal(t, "False/Incomplete", condition(job, "Ready"), job.Status.Message)
	require.Equal(t, 2, count(k.writes, "eviction Pod"), "%q", k.writes)
	require.Equal(t, "True/ConsumersRestarted", condition(job, "ConsumersRestarted"))
	require.Empty(t, k.checkpoints())
}

func TestAnIncompleteRestoreThatDoesNotServeLeavesTheRestartToTheUser(t *testing.T) {
	t.Parallel()
	for name, breakCluster := range map[string]func(*fakeKamaji){
		"the clients cannot read": func(k *fakeKamaji) {
			k.refuseRead = func(etcd.Target) error { return errors.New("etcdserver: permission denied") }
		},
		"only one of two voters answers": func(k *fakeKamaji) {
			silent := k.memberPods()[1].Name
			k.memberStatus = func(member string, s etcd.Status) (etcd.Status, error) {
				if member == silent {
					return etcd.Status{}, errors.New("connection refused")
				}
				return s, nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newRestoreThatServes(t, 2)
			k.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
				return contains(job, "2 of 3 members are ready, 2 of them voters")
			})
			breakCluster(k)
			k.clockOffset = time.Hour

			job := k.drive("again", 2, func() {})

			require.Equal(t, "False/Incomplete", condition(job, "Ready"), job.Status.Message)
			require.NotContains(t, k.writes, "eviction Pod")
			require.NotContains(t, job.Status.Message, "serves")
			require.Contains(t, k.drainEvents(), restartLeftToUser+"the cluster was not seen to serve its clients")
		})
	}
}

func TestAReplaceThatIsDeletedAfterTheRecreationLeavesTheRestartToTheUser(t *testing.T) {
	t.Parallel()
	k := newRestoreThatServes(t, 1)
	require.NoError(t, k.admin.Delete(t.Context(), k.job("again")))
	k.ops.members = allMembers

	require.Nil(t, k.finish("again"))

	require.NotContains(t, k.writes, "eviction Pod")
	require.Contains(t, k.drainEvents(),
		restartLeftToUser+"the RestoreJob was deleted: restart the API servers that use this etcd manually")
}

func TestAReplaceThatIsDeletedDuringTheRestartLeavesTheRestToTheUser(t *testing.T) {
	t.Parallel()
	k := newRestoreThatServes(t, allMembers)
	k.run("again", func(*backupsv1alpha1.RestoreJob) bool { return count(k.writes, "eviction Pod") > 0 })
	require.NoError(t, k.admin.Delete(t.Context(), k.job("again")))

	require.Nil(t, k.finish("again"))

	require.Equal(t, 1, count(k.writes, "eviction Pod"), "%q", k.writes)
	require.Contains(t, k.drainEvents(),
		restartLeftToUser+"the RestoreJob was deleted: restart the remaining API servers manually")
}
