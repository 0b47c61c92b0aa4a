package backupjob

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// startEtcd replaces the members with a real etcd on an empty volume, and makes some writes.
func (s *fixture) startEtcd(writes int) etcd.NetDialer {
	s.Helper()
	server := snapshots.Start(s.T, snapshots.V36, s.TempDir()+"/data")
	for range writes {
		_, err := server.Put(s.Context(), "key", "value")
		require.NoError(s, err)
	}
	var dialer etcd.NetDialer
	require.NoError(s, dialer.Resolve.Set("*="+server.Address))
	s.r.Etcd = dialer
	return dialer
}

// backUp runs a BackupJob, and returns the lineage of its Backup. Backups of the same second are ordered by name.
func (s *fixture) backUp(name string) string {
	s.Helper()
	j := s.job(name)
	s.converge(j)
	s.complete(s.snapshot(j))
	s.converge(j)
	s.requireSucceeded(j)
	return backupstrategy.RecordedLineage(s.backup(name))
}

func (s *fixture) runningCluster() *unstructured.Unstructured {
	s.Helper()
	cluster, err := lineage.RunningCluster(s.Context(), s, s.namespace, "etcd")
	require.NoError(s, err)
	return cluster
}

func TestAnEtcdWhoseRevisionWentBackStartsANewLineage(t *testing.T) {
	s := newFixture(t)
	s.startEtcd(5)
	first := s.backUp("1-with-data")
	require.Equal(t, first, s.backUp("2-unchanged"))

	s.startEtcd(2)
	second := s.backUp("3-emptied")
	require.NotEqual(t, lineage.Short(first), lineage.Short(second))
	require.Equal(t, second, s.backUp("4-still-behind"), "one loss starts one lineage")
	exemption := retentionpolicy.Scope{Cluster: s.runningCluster()}.ExemptionOf(s.backup("2-unchanged"))
	require.Equal(t, backupsv1alpha1.ReasonEarlierLineage, exemption.Reason)

	s.startEtcd(0)
	third := s.backUp("5-emptied-again")
	require.NotContains(t, []string{first, second}, third)

	// helm upgrade --force drops the annotation. By then, the revision no longer shows either loss.
	s.startEtcd(10)
	replaced := s.runningCluster()
	replaced.SetAnnotations(nil)
	require.NoError(t, s.Update(t.Context(), replaced))
	require.Equal(t, third, s.backUp("6-overtaken"))
}

// laggingEtcd is a real etcd whose members report an old revision in their status.
type laggingEtcd struct {
	etcd.Dialer
	etcd.Reader
}

func (l laggingEtcd) Dial(target etcd.Target) (etcd.Reader, error) {
	reader, err := l.Dialer.Dial(target)
	return laggingEtcd{Reader: reader}, err
}

func (l laggingEtcd) Status(ctx context.Context) (etcd.Status, error) {
	status, err := l.Reader.Status(ctx)
	status.Revision = 2
	return status, err
}

func TestALaggingMemberStartsNoLineage(t *testing.T) {
	s := newFixture(t)
	dialer := s.startEtcd(5)
	first := s.backUp("1")
	s.r.Etcd = laggingEtcd{Dialer: dialer}
	require.Equal(t, first, s.backUp("2"))
}

// Our restores and those of Cozystack's driver create another EtcdCluster. The driver's may have a lower revision.
func TestTheBackupsOfAReplacedClusterStartNoLineage(t *testing.T) {
	s := newFixture(t)
	s.startEtcd(5)
	first := s.backUp("1")
	backup := s.backup("1")
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID] = "replaced"
	require.NoError(t, s.Update(t.Context(), backup))

	s.startEtcd(0)
	require.Equal(t, first, s.backUp("2"))
}

// recreateAt replaces the cluster with one that a restore has stamped with the lineage "restored".
func (s *fixture) recreateAt(revision int64) {
	s.Helper()
	require.NoError(s, s.Delete(s.Context(), s.runningCluster()))
	require.NoError(s, s.DeleteAllOf(s.Context(), &etcdv1alpha2.EtcdMember{}, client.InNamespace(s.namespace)))
	s.cluster("etcd", 1, func(spec *etcdv1alpha2.EtcdClusterSpec) {
		const bootstrap = `{"bootstrap":{"restore":{"source":{"s3":{"endpoint":"https://s3.example.com","bucket":"b",
			"key":"staged.db","credentialsSecretRef":{"name":"keys"}}}}}}`
		require.NoError(s, json.Unmarshal([]byte(bootstrap), spec))
	})
	cluster := s.runningCluster()
	lineage.Stamp(cluster, "restored", revision)
	require.NoError(s, s.Update(s.Context(), cluster))
}

func TestARecreatedClusterThatIsEmptiedBeforeItsFirstBackupStartsANewLineage(t *testing.T) {
	s := newFixture(t)
	s.recreateAt(1_000_000)
	s.startEtcd(2)

	afterLoss := s.backUp("1-emptied")

	require.NotEqual(t, "restored", afterLoss)
	require.True(t, lineage.LostData(s.runningCluster()))
	require.Equal(t, afterLoss, s.backUp("2-still-behind"), "one loss starts one lineage")
}

func TestARecreatedClusterThatHasItsDataKeepsItsLineage(t *testing.T) {
	const writes, revision = 5, 6
	for name, c := range map[string]struct {
		startedAt int64
		lagging   bool
	}{
		"without a write since the restore": {startedAt: revision},
		"with a lagging member":             {startedAt: revision, lagging: true},
		"without a recorded revision":       {},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			s.recreateAt(c.startedAt)
			dialer := s.startEtcd(writes)
			if c.lagging {
				s.r.Etcd = laggingEtcd{Dialer: dialer}
			}
			require.Equal(t, "restored", s.backUp("1"))
		})
	}
}

func TestASafetySnapshotDoesNotHideALoss(t *testing.T) {
	s := newFixture(t)
	s.startEtcd(5)
	first := s.backUp("1")
	s.backUp("2-safety")
	safety := s.backup("2-safety")
	safety.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] = "undelete"
	safety.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision] = "1"
	require.NoError(t, s.Update(t.Context(), safety))

	s.startEtcd(1)
	require.NotEqual(t, first, s.backUp("3"))
}

func TestABackupWaitsForTheRevisionOfARestartingEtcd(t *testing.T) {
	s := newFixture(t)
	s.backUp("1")
	s.r.Etcd = unreachableEtcd{}
	j := s.job("2")
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForQuorum, "no member reports etcd's revision")
	require.Empty(t, s.snapshot(j).UID)

	// A network policy may block only the controller, which must not end all backups.
	s.now = s.now.Add(defaultQuorumGrace + time.Minute)
	s.converge(j)
	require.NotEmpty(t, s.snapshot(j).UID)
}
