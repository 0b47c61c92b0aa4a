package retention

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

var keepOne = map[string]string{"retention.maxCount": "1"}

// replaceCluster deletes the EtcdCluster and creates another one, which is empty unless edit says otherwise.
func (s *fixture) replaceCluster(edit func(*unstructured.Unstructured)) {
	s.Helper()
	cluster := etcdv1alpha2.WholeCluster()
	cluster.SetNamespace(s.namespace)
	cluster.SetName("etcd")
	require.NoError(s, client.IgnoreNotFound(s.Delete(s.Context(), cluster)))
	cluster.Object["spec"] = map[string]any{"version": "3.6.11"}
	if edit != nil {
		edit(cluster)
	}
	require.NoError(s, s.Create(s.Context(), cluster))
	s.lineage = lineage.OfCluster(cluster)
}

// restored makes a cluster bootstrap from a snapshot of a lineage. Earlier releases recorded no lineage.
func restored(from string) func(*unstructured.Unstructured) {
	return func(cluster *unstructured.Unstructured) {
		_ = unstructured.SetNestedMap(cluster.Object, map[string]any{
			"endpoint": "http://s3.example", "bucket": "b", "key": "prepared.db", "credentialsSecretRef": map[string]any{"name": "creds"},
		}, "spec", "bootstrap", "restore", "source", "s3")
		lineage.Stamp(cluster, from, 0)
	}
}

// enforce advances the clock past the notice period, and returns the marked Backups.
func (s *fixture) enforce() []string {
	s.Helper()
	s.converge()
	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	return s.converge()
}

// unmanaged returns the reason and message of the condition, or "".
func (s *fixture) unmanaged() string {
	s.Helper()
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(s.plan), s.plan))
	if c := meta.FindStatusCondition(s.plan.Status.Conditions, backupsv1alpha1.ConditionUnmanagedBackups); c != nil {
		return c.Reason + ": " + c.Message
	}
	return ""
}

func (s *fixture) counted(reason string) int {
	return int(testutil.ToFloat64(metrics.UnmanagedBackups.WithLabelValues(s.namespace, "etcd", reason)))
}

func TestAnEmptyClusterDisplacesNoBackupOfAnEarlierLineage(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(1)
	earlier := s.lineage
	s.replaceCluster(func(cluster *unstructured.Unstructured) { // with the annotations of a restored cluster, as copied to Git
		restored(earlier)(cluster)
		unstructured.RemoveNestedField(cluster.Object, "spec", "bootstrap")
	})
	s.run("empty", s.now)
	require.Empty(t, s.enforce())
	require.Contains(t, s.unmanaged(), "EarlierLineage: No retention rule applies to 1 Backup")
	require.Contains(t, s.unmanaged(), "cozy-etcd.io/release-lineages="+earlier)

	s.run("later", s.now)
	require.Equal(t, []string{"empty"}, s.converge(), "the rules still apply to the current lineage")
	s.annotate(backupsv1alpha1.AnnotationReleaseLineages, "true")
	require.Equal(t, []string{"empty"}, s.converge())
	s.annotate(backupsv1alpha1.AnnotationReleaseLineages, "other, "+strings.ToUpper(lineage.Short(earlier)))
	require.Equal(t, []string{"b0", "empty"}, s.enforce())
	require.Empty(t, s.unmanaged())
}

func TestARestoredClusterContinuesItsLineage(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(2)
	data := s.lineage
	s.replaceCluster(nil)
	empty := s.lineage
	s.run("empty", s.now)
	s.replaceCluster(restored(data))
	require.Equal(t, []string{"b1"}, s.enforce())
	s.annotate(backupsv1alpha1.AnnotationReleaseLineages, empty)
	require.Equal(t, []string{"b1"}, s.enforce(), "a released lineage does not displace the current one")
	s.run("after", s.now)
	require.Equal(t, []string{"b0", "b1", "empty"}, s.converge())
}

// load creates Backups as release f25a9c6 wrote them.
func (s *fixture) load(names ...string) {
	s.Helper()
	for _, name := range names {
		raw, err := os.ReadFile("testdata/f25a9c6/" + name + ".json")
		require.NoError(s, err)
		b := &backupsv1alpha1.Backup{}
		require.NoError(s, json.Unmarshal(raw, b))
		b.Namespace = s.namespace
		s.aliases[b.Name] = name
		require.NoError(s, s.Create(s.Context(), b))
	}
}

func TestBackupsOfAnEarlierReleaseJoinARestoredCluster(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "1", "retention.othersMaxAge": "1d"})
	s.replaceCluster(restored(""))
	s.load("marked", "scheduled", "safety")
	require.NoError(t, s.r.census(t.Context(), s.namespace))
	s.replaceCluster(restored(s.lineage)) // the first restore after the upgrade
	s.backups(1)
	require.Equal(t, []string{"marked", "safety", "scheduled"}, s.enforce())
	require.Equal(t, "undo", backupstrategy.SafetyFor(s.get("safety")))
}

func TestBackupsOfAnEarlierReleaseDoNotJoinAYoungerEmptyCluster(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "1", "retention.othersMaxAge": "1d"})
	s.load("marked", "scheduled", "safety", "imported")
	s.run("of-this-cluster", s.now.Add(-day), func(r *backupstrategy.BackupRequest) { r.Facts = backupstrategy.Facts{ClusterUID: s.lineage} })
	s.backups(1)
	require.NoError(t, s.r.census(t.Context(), s.namespace))
	require.Equal(t, []string{"of-this-cluster"}, s.enforce(), "the mark of the earlier release is removed")
	require.Contains(t, s.unmanaged(), "4 of an earlier lineage")
}

func TestNoRuleDeletesAnImportedBackupUntilItIsAdopted(t *testing.T) {
	s := newFixture(t, keepOne)
	imported := func(r *backupstrategy.BackupRequest) {
		r.Labels = map[string]string{backupsv1alpha1.LabelImported: "true"}
	}
	s.run("older", s.now.Add(-3*day), imported)
	s.run("own", s.now.Add(-2*day))
	s.run("newer", s.now.Add(-day), imported)
	require.Empty(t, s.enforce(), "an imported Backup displaces none either")
	require.Contains(t, s.unmanaged(), "NotAdopted: No retention rule applies to 2 Backups")
	adopted := s.get("older")
	delete(adopted.Labels, backupsv1alpha1.LabelImported)
	require.NoError(t, s.Update(t.Context(), adopted))
	require.Equal(t, []string{"older"}, s.enforce())
}

func TestOnlyScheduledRunsCountAgainstAPlan(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "2"})
	s.now = s.now.Add(-day)
	s.backups(2)
	s.now = s.now.Add(day)
	for _, name := range []string{"manual", "nightly-1", "nightly-x7k2p", "nightly-20261120", fmt.Sprint("nightly-", s.now.Unix())} {
		s.backup(name, "nightly", s.now.Add(-time.Hour))
	}
	require.Empty(t, s.enforce())
	s.backup(fmt.Sprintf("nightly-%d-again", s.now.Add(-5*time.Hour).Unix()/60), "nightly", s.now)
	require.Equal(t, []string{"b1"}, s.converge(), "the replacement of a damaged run counts")
}

func TestAHalfRestoredBackupDisplacesNoOther(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(1)
	s.run("half", s.now, func(r *backupstrategy.BackupRequest) {
		r.Facts.ControlPlanes = backupstrategy.ControlPlanes{{Name: "kube", HalfRestored: true}}.Encode()
	})
	require.Empty(t, s.enforce())
	s.run("repaired", s.now)
	require.Equal(t, []string{"b0", "half"}, s.converge())
}

func TestAHalfRestoredControlPlaneKeepsOnlyItsLastCompleteBackup(t *testing.T) {
	s := newFixture(t, keepOne)
	run := func(name string, daysAgo int, halfRestored bool) {
		s.run(name, s.now.AddDate(0, 0, -daysAgo), func(r *backupstrategy.BackupRequest) {
			r.Facts.ControlPlanes = backupstrategy.ControlPlanes{
				{Name: "kube", HalfRestored: halfRestored}, {Name: "neighbor"},
			}.Encode()
		})
	}
	run("older", 40, false)
	run("complete", 30, false)
	run("half-1", 20, true)
	run("half-2", 10, true)
	run("half-3", 1, true)
	require.ElementsMatch(t, []string{"older", "half-1", "half-2"}, s.enforce())
}

func TestAStateThatIsNotWholeLetsNoBackupGo(t *testing.T) {
	s := newFixture(t, keepOne)
	run := func(name string, daysAgo int, listed ...backupstrategy.ManifestControlPlane) {
		s.run(name, s.now.AddDate(0, 0, -daysAgo), func(r *backupstrategy.BackupRequest) {
			r.Facts.ControlPlanes = backupstrategy.ControlPlanes(listed).Encode()
		})
	}
	whole := backupstrategy.ManifestControlPlane{Name: "kube"}
	wiped := backupstrategy.ManifestControlPlane{Name: "kube", NotWhole: true}
	run("older", 40, whole)
	run("last-whole", 30, whole)
	run("wiped", 20, wiped)
	run("last-of-a-deleted-one", 2, wiped, backupstrategy.ManifestControlPlane{Name: "deleted", NotWhole: true})
	run("newest", 1, wiped)
	require.ElementsMatch(t, []string{"older", "wiped"}, s.enforce())
}

func TestTheBackupsOfARenamedPlanAreCounted(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(3)
	require.NoError(t, s.Delete(t.Context(), s.plan))
	require.NoError(t, s.r.census(t.Context(), s.namespace))
	require.Equal(t, 3, s.counted(backupsv1alpha1.ReasonPlanNotFound), "also while there is no Plan at all")

	s.plan = &backupsv1alpha1.Plan{ObjectMeta: s.meta("daily"), Spec: s.plan.Spec}
	require.NoError(t, s.Create(t.Context(), s.plan))
	s.run("renamed", s.now)
	pinned := s.get("b0")
	pinned.Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "false"}
	require.NoError(t, s.Update(t.Context(), pinned))
	require.Empty(t, s.enforce())
	require.Contains(t, s.unmanaged(), `PlanNotFound: No retention rule applies to 2 Backups: 2 of Plan "nightly"`)

	require.NoError(t, s.DeleteAllOf(t.Context(), &backupsv1alpha1.Backup{}, client.InNamespace(s.namespace)))
	require.NoError(t, s.r.census(t.Context(), s.namespace))
	require.Zero(t, s.counted(backupsv1alpha1.ReasonPlanNotFound))
}

func TestThePlanNamesTheFailedRestoreJobThatKeepsABackup(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(2)
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: s.meta("attempt")}
	job.Spec.BackupRef.Name = s.get("b1").Name
	require.NoError(t, s.Create(t.Context(), job))
	job.Status.Phase = backupsv1alpha1.RestoreJobFailed
	require.NoError(t, s.Status().Update(t.Context(), job))
	require.Empty(t, s.enforce())
	require.Contains(t, s.unmanaged(), `FailedRestore: No retention rule applies to 1 Backup: 1 kept for the failed RestoreJob "attempt"`)

	require.NoError(t, s.Delete(t.Context(), job))
	require.Equal(t, []string{"b1"}, s.converge())
	require.Empty(t, s.unmanaged())
}
