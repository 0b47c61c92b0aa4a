package verification

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

func TestASnapshotBelowItsRecordedRevisionFailsVerification(t *testing.T) {
	w := newFixture(t)
	b := w.backup("emptied", nil)
	b.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision] = "900"
	require.NoError(t, w.r.Update(t.Context(), b))
	_, err := w.reconcile(b)
	require.NoError(t, err)

	for reads := 1; reads <= 2; reads++ { // The recheck must not revive the Backup.
		w.dequeue(b)
		require.Equal(t, reads, w.reads)
		require.False(t, deletionmark.IsUsable(b), "no advice may name this Backup")
		verified := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionVerified)
		require.Equal(t, backupsv1alpha1.ReasonDataMismatch, verified.Reason)
		require.Contains(t, verified.Message, "at revision 7, but etcd was at revision 900")
		w.now = w.now.Add(time.Hour)
	}
}

func TestWhichRevisionsOfASnapshotPassVerification(t *testing.T) {
	for name, c := range map[string]struct {
		recorded    string
		facts       database.Facts
		annotations map[string]string
	}{
		"the recorded one":         {recorded: "7", facts: database.Facts{Revision: 7}},
		"a later one":              {recorded: "7", facts: database.Facts{Revision: 8}},
		"a compacted deletion":     {recorded: "7", facts: database.Facts{Revision: 5, CompactedRevision: 7}},
		"any, if none is recorded": {facts: database.Facts{Revision: 1}},
		"one that has passed before": {
			recorded: "7", facts: database.Facts{Revision: 6},
			annotations: map[string]string{backupsv1alpha1.AnnotationDataBytes: `{"total":1}`},
		},
	} {
		b := &backupsv1alpha1.Backup{}
		b.Annotations = c.annotations
		b.Spec.DriverMetadata = map[string]string{backupsv1alpha1.MetadataRevision: c.recorded}
		require.NoError(t, checkRevision(b, c.facts), name)
	}
}
