package lineage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

var created = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)

// cluster has the UID "own". It bootstraps from a snapshot, if one is given, and is stamped with a lineage, if one is given.
func cluster(snapshot, lineage string) *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetName("etcd")
	u.SetUID("own")
	u.SetCreationTimestamp(metav1.NewTime(created))
	if snapshot != "" {
		_ = unstructured.SetNestedField(u.Object, snapshot, "spec", "bootstrap", "restore", "source", "s3", "key")
	}
	Stamp(u, lineage, 100)
	return u
}

func TestTheLineageOfALossCountsOnlyOnTheClusterThatLostData(t *testing.T) {
	lost := cluster("", "")
	const next = "5b397565-own" // Stored Backups are recognized by this value.
	require.Equal(t, next, Next(lost))
	lost.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationLineage: next})
	require.Equal(t, next, OfCluster(lost))

	copied := lost.DeepCopy()
	copied.SetUID("reinstalled")
	require.Equal(t, "reinstalled", OfCluster(copied))
	require.False(t, LostData(copied))
}

func TestAStampCountsOnlyOnTheClusterThatWasRestored(t *testing.T) {
	restored := cluster("a.db", "first")
	require.Equal(t, "first", OfCluster(restored))
	require.EqualValues(t, 100, StartRevision(restored))
	for _, other := range []*unstructured.Unstructured{cluster("", ""), cluster("b.db", "")} {
		other.SetAnnotations(restored.GetAnnotations())
		require.Equal(t, "own", OfCluster(other))
		require.Zero(t, StartRevision(other))
	}
	require.Equal(t, "own", OfCluster(cluster("", "first")))
	require.Empty(t, OfCluster(nil))
}

func TestWhichLineageABackupBelongsTo(t *testing.T) {
	fresh := cluster("", "")
	restoredBefore := cluster("a.db", "")
	restoredNow := cluster("a.db", "first")
	otherApplication := cluster("a.db", "")
	otherApplication.SetName("other")
	for name, c := range map[string]struct {
		facts   backupstrategy.Facts
		taken   time.Duration // after the creation of the cluster
		running *unstructured.Unstructured
		want    string
	}{
		"a recorded lineage never changes":         {backupstrategy.Facts{Lineage: "first"}, time.Hour, restoredBefore, "first"},
		"taken of the running cluster":             {backupstrategy.Facts{ClusterUID: "own"}, time.Hour, fresh, "own"},
		"older than an empty cluster":              {backupstrategy.Facts{ClusterUID: "old"}, -time.Hour, fresh, "old"},
		"newer, but taken of another cluster":      {backupstrategy.Facts{ClusterUID: "old"}, time.Hour, fresh, "old"},
		"before a restore by an earlier release":   {backupstrategy.Facts{ClusterUID: "old"}, -time.Hour, restoredBefore, "own"},
		"before a restore of another lineage":      {backupstrategy.Facts{ClusterUID: "old"}, -time.Hour, restoredNow, "old"},
		"before a restore of another application":  {backupstrategy.Facts{ClusterUID: "old"}, -time.Hour, otherApplication, "old"},
		"without a UID, newer than the cluster":    {backupstrategy.Facts{}, time.Hour, restoredNow, "first"},
		"without a UID, older than the cluster":    {backupstrategy.Facts{}, -time.Hour, fresh, Unknown},
		"without a UID, and no cluster is running": {backupstrategy.Facts{}, time.Hour, nil, Unknown},
	} {
		b := &backupsv1alpha1.Backup{}
		b.Spec.ApplicationRef.Name = "etcd"
		b.Spec.DriverMetadata = c.facts.Metadata()
		b.Spec.TakenAt = metav1.NewTime(created.Add(c.taken))
		require.Equal(t, c.want, OfBackup(b, c.running), name)
	}
}
