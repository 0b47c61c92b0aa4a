package retentionpolicy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func TestRetentionOfABackupWhoseDeletionHasBegun(t *testing.T) {
	marked := map[string]string{backupsv1alpha1.AnnotationRemove: "true", backupsv1alpha1.AnnotationRemoveBy: "nightly"}
	for name, c := range map[string]struct {
		days        int
		annotations map[string]string
		deleted     bool
	}{
		"the deletion continues":                       {days: 2, annotations: marked, deleted: true},
		"longer rules still take the mark back":        {days: 3, annotations: marked},
		"it then stays until a verification has ended": {days: 3},
	} {
		policy := backupstrategy.Retention{Daily: c.days}
		f := Forecast{Policies: map[string]backupstrategy.Retention{"nightly": policy}, Now: now,
			Plans:   []backupsv1alpha1.Plan{reportingPlan("nightly", policy, "")},
			Cluster: etcdv1alpha2.WholeCluster()}
		f.Cluster.SetUID("running")
		backups := threeNights()
		oldest := &backups[2]
		oldest.Annotations = c.annotations
		oldest.Labels = map[string]string{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationDeletionBegun}

		verdict := f.Verdicts(backups)[oldest.Name]

		require.Equal(t, c.deleted, verdict.deletes(), "%s: %s", name, verdict.Reason)
		require.Equal(t, !c.deleted && c.annotations == nil, verdict.Reason == "its deletion was cancelled; waits for a verification", name)
	}
}
