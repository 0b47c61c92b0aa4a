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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;backupclasses;backupjobs;restorejobs,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get;list;watch
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get;list;watch

func (r *Reconciler) observe(ctx context.Context, plan *backupsv1alpha1.Plan) (Observed, error) {
	s := Observed{
		Now: r.Now(), Deleting: !plan.DeletionTimestamp.IsZero(), Ours: backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef),
		Application: plan.Spec.ApplicationRef.Name,
	}
	if s.Deleting || !s.Ours {
		return s, nil
	}
	ticks, err := parse(plan.Spec.Schedule)
	if err == nil {
		err = roomForRuns(plan.Name, s.Now)
	}
	if err != nil {
		s.Schedule = err.Error()
		return s, nil //nolint:nilerr // a fact about the Plan, not a failure to observe it
	}
	if ticks.late, err = r.late(ctx, plan); err != nil {
		return s, err
	}
	handled := promisedSince(plan, ticks, handledUpTo(plan, s.Now), s.Now)
	s.Next, s.Due, s.Missed = ticks.after(s.Now), ticks.due(handled, s.Now), ticks.missed(handled, s.Now)
	if lost := overruled(plan, ticks, s.Now); lost.After(handledUpTo(plan, s.Now)) {
		s.Due, s.Missed = time.Time{}, lost
	}
	if c := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil && c.Reason == backupsv1alpha1.ReasonRetrying {
		s.Trouble = c.Message
	}
	if !s.Due.IsZero() {
		s.Job, s.Jitter = jobName(plan.Name, s.Due), ticks.jitter(plan.UID, s.Due)
	}
	last, err := r.observeRuns(ctx, plan, &s)
	if last.After(handled) { // Cozystack's controller made them until now, and has left no word of it in the Plan
		s.Missed = ticks.missed(last, s.Now)
	}
	if err != nil || s.Active != "" {
		return s, err // a restore takes the cluster away for a while
	}
	state, err := cozystack.StateOf(ctx, r.Client, client.ObjectKey{Namespace: plan.Namespace, Name: plan.Spec.ApplicationRef.Name}, r.flux)
	s.Gone, s.Parked = state == cozystack.Gone, state == cozystack.Parked
	return s, err
}

// late is how late a run may start. The class may let one be made up for that nobody could make in time.
func (r *Reconciler) late(ctx context.Context, plan *backupsv1alpha1.Plan) (time.Duration, error) {
	class, parameters := &backupsv1alpha1.BackupClass{}, map[string]string{}
	if backupsv1alpha1.PossibleName(plan.Spec.BackupClassName) {
		if err := r.Get(ctx, client.ObjectKey{Name: plan.Spec.BackupClassName}, class); client.IgnoreNotFound(err) != nil {
			return 0, fmt.Errorf("read BackupClass %q: %w", plan.Spec.BackupClassName, err)
		}
	}
	if row, err := backupstrategy.Resolve(class, plan.Spec.ApplicationRef); err == nil {
		parameters = row.Parameters
	}
	schedule, err := backupstrategy.ParseSchedule(parameters, plan.Annotations)
	if err != nil {
		log.FromContext(ctx).Error(err, "a run is not made up for")
	}
	return max(missedAfter, schedule.CatchUp), nil
}

// handledUpTo is the time up to which ticks are dealt with; those from before the plan's creation never were its own.
func handledUpTo(plan *backupsv1alpha1.Plan, now time.Time) time.Time {
	created := believable(plan.CreationTimestamp.Time, now)
	c := meta.FindStatusCondition(plan.Status.Conditions, ConditionLastRun)
	if c == nil {
		return created
	}
	last, err := parseLastRun(c.Message)
	last = believable(last, now)
	if err != nil || last.Before(created) {
		return created
	}
	return last
}

// believable is a time that was written down, unless it lies in the future. That one was written under a wrong clock, the API server's or ours: to believe it
// would stop the plan until then.
func believable(written, now time.Time) time.Time {
	if written.After(now.Add(missedAfter)) {
		return now.Add(-missedAfter)
	}
	return written
}

// promisedSince moves the time up to which ticks are dealt with over those that nobody was promised: they are of a schedule that the plan did not have then, or
// of a time in which it said that it makes no runs. To call them missed would raise an alarm for each edit. What was promised stands in Ready.
func promisedSince(plan *backupsv1alpha1.Plan, ticks schedule, handled, now time.Time) time.Time {
	ready := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil {
		return handled
	}
	from := handled
	next, err := parseNextRun(ready.Message)
	switch {
	case ready.Reason == backupsv1alpha1.ReasonScheduleInvalid:
		from = now // the correction is what wakes us: what the new schedule names from before it was never due
	case ready.Reason == backupsv1alpha1.ReasonApplicationNotFound:
		from = now.Add(-missedAfter)
	case err != nil:
	case !next.After(now):
		from = next.Add(-time.Nanosecond)
	case ready.ObservedGeneration != plan.Generation || next.Equal(ticks.after(now)): // any other was promised under a wrong clock
		from = now
	}
	if from.After(handled) {
		return from
	}
	return handled
}

// overruled is a run that was promised and not made before an edit gave the plan another schedule; zero if there is none. That schedule's own times from before
// the edit are no substitute for it.
func overruled(plan *backupsv1alpha1.Plan, ticks schedule, now time.Time) time.Time {
	ready := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil || ready.ObservedGeneration == plan.Generation {
		return time.Time{}
	}
	next, err := parseNextRun(ready.Message)
	if err != nil || now.Sub(next) < maxJitter || ticks.after(next.Add(-time.Nanosecond)).Equal(next) {
		return time.Time{}
	}
	return next
}

// runs tells whether a job is a run of the plan, whoever made it: Cozystack's controller gives the same name.
func runs(j *backupsv1alpha1.BackupJob, plan *backupsv1alpha1.Plan) bool {
	named := j.Spec.PlanRef != nil && j.Spec.PlanRef.Name == plan.Name && j.Spec.ApplicationRef.Name == plan.Spec.ApplicationRef.Name
	return named || metav1.IsControlledBy(j, plan)
}

// observeRuns looks for the job of the due tick and for runs that are under way: an earlier one of this plan, or a restore. It returns the latest tick up to now
// that has a job, where one was missed: else nobody asks for it.
func (r *Reconciler) observeRuns(ctx context.Context, plan *backupsv1alpha1.Plan, s *Observed) (last time.Time, err error) {
	jobs, err := r.jobs(ctx, plan.Namespace, s)
	if err != nil {
		return last, err
	}
	for i := range jobs {
		j := &jobs[i]
		if tick := tickOf(plan.Name, j.Name); tick.After(last) && !tick.After(s.Now) && runs(j, plan) {
			last = tick
		}
		switch {
		case j.Name == s.Job && runs(j, plan):
			s.JobExists = true
		case j.Name == s.Job:
			s.Taken = true
		case j.Spec.PlanRef != nil && j.Spec.PlanRef.Name == plan.Name && !j.Status.Phase.Terminal() && j.DeletionTimestamp.IsZero():
			s.Active = fmt.Sprintf("BackupJob %q", j.Name)
		}
	}
	restores, err := lock.RestoreClaims(ctx, r.Client, plan.Namespace, plan.Spec.ApplicationRef.Name)
	for _, restore := range restores {
		if restore.Begun {
			s.Active = restore.String()
		}
	}
	return last, err
}

// jobs are those that are under way, the one of the due tick, and all others only where a tick was missed: what is over is in no cache.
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
