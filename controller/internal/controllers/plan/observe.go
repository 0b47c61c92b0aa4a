package plan

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/legacy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;backupclasses;backupjobs;restorejobs,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get;list;watch
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get;list;watch

func (r *Reconciler) observe(ctx context.Context, plan *backupsv1alpha1.Plan) (Observed, error) {
	delegated := status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionDelegated)
	s := Observed{
		Now: r.Now(), Deleting: !plan.DeletionTimestamp.IsZero(), Application: plan.Spec.ApplicationRef.Name, Delegated: delegated,
		Supported: backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef) || delegated.Type != "",
	}
	if s.Deleting || !s.Supported {
		return s, nil
	}
	ticks, err := parse(plan.Spec.Schedule)
	if err == nil {
		err = validateName(plan.Name, s.Now)
	}
	if err != nil {
		s.Invalid = err.Error()
		return s, nil //nolint:nilerr // an invalid schedule is observed state, not a read error
	}
	if ticks.maxDelay, err = r.maxDelay(ctx, plan); err != nil {
		return s, err
	}
	plan = plan.DeepCopy()
	plan.Status.Conditions = legacy.Runs(plan.Status.Conditions)
	handled := skipUnannounced(plan, ticks, handledUpTo(plan, s.Now), s.Now)
	s.Next, s.Due, s.Missed = ticks.After(s.Now), ticks.due(handled, s.Now), ticks.missed(handled, s.Now)
	if lost := supersededRun(plan, ticks, s.Now); lost.After(handledUpTo(plan, s.Now)) {
		s.Due, s.Missed = time.Time{}, lost
	}
	if ready := status.Find(plan.Status.Conditions, status.Ready); ready.Reason == backupsv1alpha1.ReasonRetrying {
		s.LastError = ready.Message
	}
	if !s.Due.IsZero() {
		s.Job, s.Jitter = jobName(plan.Name, s.Due), ticks.jitter(plan.UID, s.Due)
	}
	last, err := r.observeRuns(ctx, plan, &s)
	if last.After(handled) { // Cozystack's controller has been running the Plan, and writes no LastRun
		s.Missed = ticks.missed(last, s.Now)
	}
	if err != nil || s.Active != "" || delegated.Type != "" {
		return s, err // the cluster may be absent during a restore
	}
	state, err := cozystack.StateOf(ctx, r.Client, client.ObjectKey{Namespace: plan.Namespace, Name: plan.Spec.ApplicationRef.Name}, r.flux)
	s.Gone, s.ScaledToZero = state == cozystack.Gone, state == cozystack.ScaledToZero
	return s, err
}

// maxDelay returns how late a run may start, taking schedule.catchUp into account.
func (r *Reconciler) maxDelay(ctx context.Context, plan *backupsv1alpha1.Plan) (time.Duration, error) {
	class := &backupsv1alpha1.BackupClass{}
	if backupsv1alpha1.PossibleName(plan.Spec.BackupClassName) {
		if err := r.Get(ctx, client.ObjectKey{Name: plan.Spec.BackupClassName}, class); client.IgnoreNotFound(err) != nil {
			return 0, fmt.Errorf("read BackupClass %q: %w", plan.Spec.BackupClassName, err)
		}
	}
	entry, _ := backupstrategy.Resolve(class, plan.Spec.ApplicationRef) // without an entry, the defaults apply
	schedule, err := backupstrategy.ParseSchedule(entry.Parameters, plan.Annotations)
	if err != nil {
		log.FromContext(ctx).Error(err, "invalid schedule parameters; missed runs are not caught up")
	}
	return max(missedAfter, schedule.CatchUp), nil
}

// handledUpTo returns the time up to which ticks need no run: the last handled tick, or the Plan's creation.
func handledUpTo(plan *backupsv1alpha1.Plan, now time.Time) time.Time {
	last := status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionLastRun).LastTransitionTime.Time
	return later(clampFuture(plan.CreationTimestamp.Time, now), clampFuture(last, now))
}

// announcedRun returns the time of the next run that the status announces, or zero.
func announcedRun(plan *backupsv1alpha1.Plan) time.Time {
	c := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionNextRun)
	if c == nil || c.Status != metav1.ConditionTrue {
		return time.Time{}
	}
	return c.LastTransitionTime.Time
}

// clampFuture replaces a stored time in the future. It comes from a wrong clock, and would suspend the Plan until then.
func clampFuture(written, now time.Time) time.Time {
	if written.After(now.Add(missedAfter)) {
		return now.Add(-missedAfter)
	}
	return written
}

// skipUnannounced advances handled past the ticks that were never announced, because the schedule was different or the Plan was stalled.
// Counting them as missed would fire an alert on every edit.
func skipUnannounced(plan *backupsv1alpha1.Plan, ticks schedule, handled, now time.Time) time.Time {
	ready := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil {
		return handled
	}
	from, next := handled, announcedRun(plan)
	switch {
	case ready.Reason == backupsv1alpha1.ReasonScheduleInvalid:
		from = now // the schedule was just corrected, so its earlier ticks were never due
	case ready.Reason == backupsv1alpha1.ReasonApplicationNotFound, ready.Reason == backupsv1alpha1.ReasonEtcdNotShared:
		from = now.Add(-missedAfter)
	case next.IsZero():
	case !next.After(now):
		from = next.Add(-time.Nanosecond)
	case ready.ObservedGeneration != plan.Generation || next.Equal(ticks.After(now)):
		from = now // unless edited, a future time other than the next tick was announced with a wrong clock
	}
	return later(handled, from)
}

// supersededRun returns a run that was announced but not started before the schedule was edited, or zero. Earlier ticks of the new
// schedule do not replace it.
func supersededRun(plan *backupsv1alpha1.Plan, ticks schedule, now time.Time) time.Time {
	ready := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil || ready.ObservedGeneration == plan.Generation {
		return time.Time{}
	}
	next := announcedRun(plan)
	if next.IsZero() || now.Sub(next) < maxJitter || ticks.After(next.Add(-time.Nanosecond)).Equal(next) {
		return time.Time{}
	}
	return next
}

// isRunOf reports whether a job is a run of the Plan. Cozystack's controller may have created it, under the same name.
func isRunOf(j *backupsv1alpha1.BackupJob, plan *backupsv1alpha1.Plan) bool {
	named := j.Spec.PlanRef != nil && j.Spec.PlanRef.Name == plan.Name && j.Spec.ApplicationRef.Name == plan.Spec.ApplicationRef.Name
	return named || metav1.IsControlledBy(j, plan)
}

// observeRuns finds the job of the due tick, and any earlier run or restore in progress. If a tick was missed, it also returns the latest
// past tick that has a job.
func (r *Reconciler) observeRuns(ctx context.Context, plan *backupsv1alpha1.Plan, s *Observed) (last time.Time, err error) {
	jobs, err := r.jobs(ctx, plan.Namespace, s)
	if err != nil {
		return last, err
	}
	for i := range jobs {
		j := &jobs[i]
		if tick := tickOf(plan.Name, j.Name); tick.After(last) && !tick.After(s.Now) && isRunOf(j, plan) {
			last = tick
		}
		switch {
		case j.Name == s.Job && isRunOf(j, plan):
			s.JobExists = true
		case j.Name == s.Job:
			s.NameTaken = true
		case expiry.IsBaseName(j.Name): // it replaces no run, which waits for the lock instead
		case j.Spec.PlanRef != nil && j.Spec.PlanRef.Name == plan.Name && !j.Status.Phase.Terminal() && j.DeletionTimestamp.IsZero():
			s.Active = fmt.Sprintf("BackupJob %q", j.Name)
		}
	}
	restores, err := lock.RestoreClaims(ctx, r.Client, plan.Namespace, plan.Spec.ApplicationRef.Name)
	for _, restore := range restores {
		if restore.Started && !backupsv1alpha1.IsDelegateName(restore.Name) { // a descendant must not be able to cancel the owner's runs
			s.Active = restore.String()
		}
	}
	return last, err
}

// jobs returns the cached jobs and that of the due tick. Finished jobs are not cached, so after a missed tick it lists them all.
func (r *Reconciler) jobs(ctx context.Context, namespace string, s *Observed) ([]backupsv1alpha1.BackupJob, error) {
	var list backupsv1alpha1.BackupJobList
	reader := client.Reader(r.Client)
	if !s.Missed.IsZero() {
		reader = r.Reader
	}
	if err := reader.List(ctx, &list, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("list BackupJobs of %s: %w", namespace, err)
	}
	due := func(j backupsv1alpha1.BackupJob) bool { return j.Name == s.Job }
	if s.Job == "" || slices.ContainsFunc(list.Items, due) {
		return list.Items, nil
	}
	var job backupsv1alpha1.BackupJob
	err := r.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: s.Job}, &job)
	if apierrors.IsNotFound(err) {
		return list.Items, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look for BackupJob %q: %w", s.Job, err)
	}
	return append(list.Items, job), nil
}
