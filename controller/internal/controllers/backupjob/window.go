package backupjob

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/cron"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans,verbs=get;list;watch

// observeTurn finds the place of a Plan's run in the window over which the class spreads them, whoever made the job.
func (r *Reconciler) observeTurn(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	if o.seen.started() || !o.seen.Job.Planned || o.seen.Resolution.State != Resolved || !backupsv1alpha1.PossibleName(job.Spec.PlanRef.Name) {
		return nil
	}
	plan := &backupsv1alpha1.Plan{}
	err := r.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.PlanRef.Name}, plan)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read Plan %q: %w", job.Spec.PlanRef.Name, err)
	}
	// What is wrong with the parameters, the strategy's Ready tells: it keeps no backup from being made.
	if spread, err := backupstrategy.ParseSchedule(o.row.Parameters, plan.Annotations); err == nil {
		o.seen.Job.Turn = cron.Turn(plan, job.CreationTimestamp.Time, spread.Window)
	}
	return nil
}
