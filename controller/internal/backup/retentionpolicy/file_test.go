package retentionpolicy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestABackupFromAFileNeverExpiresAndDisplacesNoOther(t *testing.T) {
	policy := backupstrategy.Retention{MaxCount: 2, OthersMaxAge: time.Hour}
	plan := reportingPlan("nightly", policy, "")
	plan.Annotations = map[string]string{backupsv1alpha1.AnnotationReleaseLineages: backupstrategy.NoLineage}
	f := Forecast{Policies: map[string]backupstrategy.Retention{"nightly": policy}, Now: now}
	f.Plans = []backupsv1alpha1.Plan{plan}
	f.Cluster = etcdv1alpha2.WholeCluster()
	f.Cluster.SetUID("running")

	want := f.Verdicts(threeNights())
	backups := threeNights()
	for name, takenAt := range map[string]time.Time{"old": now.Add(-100 * day), "new": now} {
		backups = append(backups, *builder.Backup("", name).FromFile("a", "kube").TakenAt(takenAt).Ready().Build())
		want[name] = Verdict{Reason: "imported"}
	}

	require.Equal(t, want, f.Verdicts(backups))
}
