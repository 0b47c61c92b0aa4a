package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// No backup has succeeded for longer than maxAge, and the first new base has the damage.
func TestRetentionAfterAnOutage(t *testing.T) {
	const day = 24 * time.Hour
	tn := connectParallel(t).install(t, map[string]any{"replicas": 1})
	plan := &backupsv1alpha1.Plan{ObjectMeta: tn.meta("logged")}
	tn.put("note", "intact")
	older := tn.backdatedRun(plan.Name, 16*day)
	last := tn.backdatedRun(plan.Name, 15*day)

	tn.put("note", "damaged")
	tn.planWithChangeLog()
	tn.awaitVerified(tn.awaitBaseOtherThan(""))
	tn.patch(plan, fmt.Sprintf(annotationPatch, "cozy-etcd.io/retention.maxAge", "14d"))
	tn.skipNotice(plan)
	eventually(t, "the older Backup to be deleted", func(ctx context.Context) error {
		err := tn.Get(ctx, tn.key(older), &backupsv1alpha1.Backup{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})

	require.Regexp(t, last+" .*needed to go back", tn.newPlugin().mustRun("backups", "-n", tn.namespace))
	tn.mustSucceed(tn.restore(last, map[string]any{"method": "Replace"}))
	require.Equal(t, "intact", tn.get("note"))
}

// backdatedRun takes a Backup, and makes it look like an earlier run of a Plan.
func (tn *tenant) backdatedRun(plan string, age time.Duration) (name string) {
	takenAt := time.Now().Add(-age).UTC()
	name = fmt.Sprint(plan, "-", takenAt.Unix()/60)
	run := &backupsv1alpha1.BackupJob{ObjectMeta: tn.meta(name)}
	run.Spec.BackupClassName = setting("BACKUP_CLASS", "etcd-s3")
	run.Spec.ApplicationRef = corev1.TypedLocalObjectReference{
		APIGroup: new(backupsv1alpha1.DefaultApplicationGroup),
		Kind:     backupsv1alpha1.EtcdApplicationKind,
		Name:     release,
	}
	require.NoError(tn.t, tn.Create(tn.t.Context(), run))
	tn.mustSucceed(tn.backupJob(name))

	patch := fmt.Sprintf(`{"spec":{"takenAt":%q,"planRef":{"name":%q}}}`, takenAt.Format(time.RFC3339), plan)
	tn.patch(&backupsv1alpha1.Backup{ObjectMeta: tn.meta(name)}, patch)
	return name
}

// skipNotice makes the announced retention of a Plan take effect now.
func (tn *tenant) skipNotice(plan *backupsv1alpha1.Plan) {
	eventually(tn.t, "the retention to be announced", func(ctx context.Context) error {
		if err := tn.Get(ctx, tn.key(plan.Name), plan); err != nil {
			return err
		}
		policy := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetentionPolicy)
		if policy == nil {
			return fmt.Errorf("the Plan has the conditions %v", plan.Status.Conditions)
		}
		policy.LastTransitionTime = metav1.NewTime(time.Now().Add(-time.Hour))
		return tn.Status().Update(ctx, plan)
	})
	tn.patch(plan, fmt.Sprintf(annotationPatch, "example.org/reconcile", "now"))
}

func TestDeletedStrategy(t *testing.T) {
	c := connectParallel(t)
	strategy := c.copyClass(t, c.classEntry(t).Parameters["endpoint"])
	tn := c.install(t, map[string]any{"replicas": 1})
	older := tn.backUpWithClass(strategy.Name, nil)
	tn.mustSucceed(older)
	tn.awaitStored(older.name, backupsv1alpha1.ReasonSnapshotStored)
	tn.mustSucceed(tn.backUp())

	require.NoError(t, tn.Delete(t.Context(), strategy))
	tn.awaitStored(older.name, backupsv1alpha1.ReasonStrategyNotFound)

	strategy.ObjectMeta = metav1.ObjectMeta{Name: strategy.Name}
	require.NoError(t, tn.Create(t.Context(), strategy))
	tn.awaitStored(older.name, backupsv1alpha1.ReasonSnapshotStored)
}
