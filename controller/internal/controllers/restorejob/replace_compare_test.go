package restorejob

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// newThreeMemberRestore returns the restore "again" of three members, which takes no safety snapshot.
func newThreeMemberRestore(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	return f
}

func isThirdMember(name string) bool { return strings.HasSuffix(name, "2") }

func thirdHashDiffers(member string) (etcd.Hash, error) {
	if isThirdMember(member) {
		return etcd.Hash{Hash: 8}, nil
	}
	return etcd.Hash{Hash: 7}, nil
}

func hashTimesOut(string) (etcd.Hash, error) { return etcd.Hash{}, context.DeadlineExceeded }

// compactStartRevision lets clients write, and has the members count keys only after the revision that they started at.
func (f *fixture) compactStartRevision(keysOf func(member string) int64) {
	f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
		s.Revision += 5
		return s, nil
	}
	f.countKeys = func(member *fakeMember, revision int64) (int64, error) {
		current, err := member.Status(f.t.Context())
		if err == nil && revision < current.Revision {
			err = etcd.ErrCompacted
		}
		return keysOf(member.name), err
	}
}

func (f *fixture) requireSuccess(job, message string) {
	f.t.Helper()
	ended := f.finish(job)
	require.Equal(f.t, phaseSucceeded, ended.Status.Phase, ended.Status.Message)
	require.Contains(f.t, ended.Status.Message, message)
}

// requireDataMismatch expects the job to wait with a message, and to fail with it at the deadline.
func (f *fixture) requireDataMismatch(job, message string) {
	f.t.Helper()
	f.runUntilMessage(job, message)
	f.clockOffset = time.Hour
	ended := f.finish(job)
	require.Equal(f.t, "False/DataMismatch", condition(ended, "Ready"), ended.Status.Message)
	require.Contains(f.t, ended.Status.Message, message)
}

func TestLargeDatabaseIsCountedAndNeverHashed(t *testing.T) {
	t.Parallel()
	f := newThreeMemberRestore(t)
	f.memberStatus = func(member string, s etcd.Status) (etcd.Status, error) {
		if isThirdMember(member) {
			s.DBSize = 128<<20 + 1
		}
		return s, nil
	}
	f.requireSuccess("again",
		"The number of keys at the start is that of the snapshot. Hashes are not compared above 128 MiB")
	require.Zero(t, f.hashed.Load())
}

func TestOnlyMemberIsNeverHashed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.requireSuccess("again", "The number of keys at the start is that of the snapshot")
	require.Zero(t, f.hashed.Load())
}

func TestHashesComeLastAndTheirTimeoutLetsTheRestoreSucceed(t *testing.T) {
	t.Parallel()
	f := newThreeMemberRestore(t)
	f.hash = hashTimesOut
	f.compacting = isThirdMember
	f.runUntilMessage("again", "still compacting")
	require.Zero(t, f.hashed.Load())

	f.compacting = nil
	f.requireSuccess("again", "The hashes were not compared, because a member took too long")
	require.EqualValues(t, 3, f.hashed.Load())
}

func TestDifferingHashesAreAskedForOnceAMinuteUntilTheyAreEqual(t *testing.T) {
	t.Parallel()
	const differ = "its data differ"
	f := newThreeMemberRestore(t)
	f.hash = thirdHashDiffers
	f.runUntilMessage("again", differ)
	askedAt := f.checkpoints()[0].HashMismatch.AskedAt

	// reconcileAfter reconciles several times, with the clock set back each time, so that a slow machine changes nothing.
	reconcileAfter := func(delay time.Duration) {
		for range 3 {
			f.clockOffset = time.Until(askedAt.Add(delay))
			_, err := f.reconcileOnce("again")
			require.NoError(t, err)
		}
		require.Contains(t, f.job("again").Status.Message, differ)
	}
	f.hashed.Store(0)
	f.hash = hashTimesOut
	reconcileAfter(time.Second)
	require.Zero(t, f.hashed.Load())
	reconcileAfter(time.Minute)
	require.EqualValues(t, 3, f.hashed.Load())

	f.hash = nil
	f.clockOffset += 2 * time.Minute
	f.requireSuccess("again", "The hashes are equal")
}

func TestRollbackForgetsTheHashesOfTheFailedCluster(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.create(storeSecret("p"))
	f.setupTenant("again")
	f.hash = thirdHashDiffers
	f.runUntilMessage("again", "its data differ")

	f.hash = hashTimesOut
	f.clockOffset = 16 * time.Minute
	job := f.finish("again")
	require.Equal(t, "False/RolledBack", condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "all 3 members")
}

func TestEveryMemberMustHaveTheKeysOfTheSnapshot(t *testing.T) {
	t.Parallel()
	f := newThreeMemberRestore(t)
	f.countKeys = func(member *fakeMember, _ int64) (int64, error) {
		if isThirdMember(member.name) {
			return 6, nil
		}
		return 7, nil
	}
	f.requireDataMismatch("again", "it has 6 keys at revision")
}

func TestKeysWrittenAfterACompactionAreNoMismatch(t *testing.T) {
	t.Parallel()
	f := newThreeMemberRestore(t)
	f.compactStartRevision(func(string) int64 { return 12 })
	f.requireSuccess("again", "The number of keys is the same on all members. The hashes are equal")
}

func TestMembersAreComparedWithEachOtherAfterACompaction(t *testing.T) {
	t.Parallel()
	f := newThreeMemberRestore(t)
	f.compactStartRevision(func(member string) int64 {
		if isThirdMember(member) {
			return 11
		}
		return 12
	})
	f.requireDataMismatch("again", "it has 11 keys, but")
}

func TestKeysAreCountedAsRootAndARefusedLoginBlocksNothing(t *testing.T) {
	t.Parallel()
	for password, message := range map[string]string{
		"right": "The number of keys at the start is that of the snapshot",
		"wrong": "The number of keys was not compared",
	} {
		t.Run(password, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.certificates("s")
			f.secret("root", map[string][]byte{"username": []byte("root"), "password": []byte(password)})
			cluster := chartCluster(f.ns, true)
			spec := cluster.Object["spec"].(map[string]any)
			certificate := map[string]any{"name": "s"}
			spec["tls"] = map[string]any{
				"client": map[string]any{"serverSecretRef": certificate, "operatorClientSecretRef": certificate},
				"peer":   map[string]any{"secretRef": certificate},
			}
			spec["auth"] = map[string]any{"enabled": true, "rootCredentialsSecretRef": map[string]any{"name": "root"}}
			f.apply(cluster)
			f.ops.up()
			f.create(newBackup(), f.jobWith(`{"safetySnapshot":false}`))
			f.verified.AuthEnabled = true
			f.countKeys = func(member *fakeMember, _ int64) (int64, error) {
				if member.target.User != "root" || member.target.Password != "right" {
					return 0, rpctypes.ErrAuthFailed
				}
				return 7, nil
			}
			f.requireSuccess("again", message)
		})
	}
}
