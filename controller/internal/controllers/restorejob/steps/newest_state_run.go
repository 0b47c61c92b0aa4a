package steps

import (
	"context"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=get;create;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupclasses,verbs=get
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/finalizers,verbs=update

// runSeries names the runs that follow restores. There is at most one in each interval, and it waits for the start of that
// interval.
type runSeries struct {
	plan     *backupsv1alpha1.Plan
	interval time.Duration
	nameAt   func(plan string, start time.Time) string
}

// requestRun has the etcd's Plan, if there is one, take a Backup after this restore.
func (rc *Context) requestRun(ctx context.Context, scope backupstrategy.RestoreScope) error {
	series, err := rc.runSeries(ctx)
	if err != nil || series == nil {
		return err
	}
	for start := rc.Checkpoint.Outcome.At.Truncate(series.interval); ; start = start.Add(series.interval) {
		requested, err := rc.joinOrCreateRun(ctx, cron.NewJob(series.plan, series.nameAt(series.plan.Name, start)), scope)
		if err != nil || requested {
			return err
		}
	}
}

// runSeries returns the runs that serve this restore, or nil. All descendants together get one in each descendants.interval
// of the Plan that shares the etcd with them.
func (rc *Context) runSeries(ctx context.Context) (*runSeries, error) {
	plans, err := rc.plans(ctx)
	if err != nil || len(plans) == 0 {
		return nil, err
	}
	inOwnNamespace := strings.HasPrefix(rc.Checkpoint.ControlPlane, rc.Job.Namespace+"/")
	if inOwnNamespace || !backupsv1alpha1.IsDelegateName(rc.Job.Name) {
		return &runSeries{plan: &plans[0], interval: time.Minute, nameAt: retentionpolicy.RestoredRunName}, nil
	}

	for i := range plans {
		plan := &plans[i]
		class := &backupsv1alpha1.BackupClass{}
		if name := plan.Spec.BackupClassName; backupsv1alpha1.PossibleName(name) {
			if err := rc.Client.Get(ctx, client.ObjectKey{Name: name}, class); client.IgnoreNotFound(err) != nil {
				return nil, fmt.Errorf("read BackupClass %q: %w", name, err)
			}
		}
		// If the class has no entry for the etcd, only the Plan's annotations count. Invalid settings share nothing.
		entry, _ := backupstrategy.Resolve(class, plan.Spec.ApplicationRef)
		if settings, _ := backupstrategy.ParseDescendants(entry.Parameters, plan.Annotations); settings.Enabled {
			return &runSeries{plan: plan, interval: settings.Interval, nameAt: retentionpolicy.SharedRestoredRunName}, nil
		}
	}
	return nil, nil
}

// joinOrCreateRun makes a run serve a scope, and returns false if that run is over. An unfinished run has yet to take its
// snapshot, because this restore holds the lock.
func (rc *Context) joinOrCreateRun(
	ctx context.Context, run *backupsv1alpha1.BackupJob, scope backupstrategy.RestoreScope,
) (requested bool, err error) {
	const key = backupsv1alpha1.MetadataAfterRestoreOf
	// A Backup outlives its job.
	if err := rc.Uncached.Get(ctx, rc.Key(run.Name), &backupsv1alpha1.Backup{}); !apierrors.IsNotFound(err) {
		return false, err
	}

	existing := &backupsv1alpha1.BackupJob{}
	err = rc.Uncached.Get(ctx, rc.Key(run.Name), existing)
	switch {
	case apierrors.IsNotFound(err):
		metav1.SetMetaDataAnnotation(&run.ObjectMeta, key, scope.String())
		err = rc.Client.Create(ctx, run)
	case err != nil:
	case existing.Status.Phase.Terminal() || !existing.DeletionTimestamp.IsZero():
		return false, nil
	default:
		before := existing.DeepCopy()
		joined := append(backupstrategy.ParseRestoreScope(existing.Annotations[key]), scope...)
		metav1.SetMetaDataAnnotation(&existing.ObjectMeta, key, joined.String())
		err = rc.Client.Patch(ctx, existing, client.MergeFrom(before))
	}
	if err != nil {
		return false, fmt.Errorf("request BackupJob %q: %w", run.Name, err)
	}
	return true, nil
}
