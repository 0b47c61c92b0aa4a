package plan

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;backupclasses;backupjobs;restorejobs,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get;list;watch
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get;list;watch

// observe reads the state of a Plan. It stops as soon as further facts cannot affect the decision.
func (r *Reconciler) observe(ctx context.Context, plan *backupsv1alpha1.Plan) (Observed, error) {
	delegated := status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionDelegated)
	// Package delegation sets the condition Delegated on the Plans of the Kubernetes applications that it serves.
	ofKubernetesApplication := delegated.Type != ""
	s := Observed{
		Now:         r.Now(),
		Deleting:    !plan.DeletionTimestamp.IsZero(),
		Supported:   backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef) || ofKubernetesApplication,
		Application: plan.Spec.ApplicationRef.Name,
		Delegated:   delegated,
	}
	if s.Deleting || !s.Supported {
		return s, nil
	}

	ticks, err := parseSchedule(plan.Spec.Schedule)
	if err == nil {
		err = validateName(plan.Name, s.Now)
	}
	if err != nil {
		s.Invalid = err.Error()
		return s, nil //nolint:nilerr // an invalid schedule is observed state, not a read error
	}
	ticks.maxDelay, err = r.maxDelay(ctx, plan)
	if err != nil {
		return s, err
	}

	if ready := status.Find(plan.Status.Conditions, status.Ready); ready.Reason == backupsv1alpha1.ReasonRetrying {
		s.LastError = ready.Message
	}

	handledUntil := skipUnannounced(plan, ticks, handledUpTo(plan, s.Now), s.Now)
	observeTicks(plan, ticks, handledUntil, &s)
	latestRun, err := r.observeRuns(ctx, plan, &s)
	if err != nil {
		return s, err
	}
	if latestRun.After(handledUntil) {
		// Cozystack's controller has been running the Plan. It creates jobs, but does not write LastRun.
		s.Missed = ticks.missed(latestRun, s.Now)
	}
	if err := r.observeRestores(ctx, plan, &s); err != nil {
		return s, err
	}

	// The EtcdCluster may be absent during a restore, and a Kubernetes application has none of its own.
	if s.Active != "" || ofKubernetesApplication {
		return s, nil
	}
	err = r.observeApplication(ctx, plan, &s)
	return s, err
}

// maxDelay returns how late a run may start, taking schedule.catchUp into account.
func (r *Reconciler) maxDelay(ctx context.Context, plan *backupsv1alpha1.Plan) (time.Duration, error) {
	className := plan.Spec.BackupClassName
	class := &backupsv1alpha1.BackupClass{}
	if backupsv1alpha1.PossibleName(className) {
		if err := r.Get(ctx, client.ObjectKey{Name: className}, class); client.IgnoreNotFound(err) != nil {
			return 0, fmt.Errorf("read BackupClass %q: %w", className, err)
		}
	}

	// If the class has no entry for the application, there are no parameters, and the defaults apply.
	entry, _ := backupstrategy.Resolve(class, plan.Spec.ApplicationRef)
	settings, err := backupstrategy.ParseSchedule(entry.Parameters, plan.Annotations)
	if err != nil {
		log.FromContext(ctx).Error(err, "invalid schedule parameters; missed runs are not caught up")
	}
	return max(missedAfter, settings.CatchUp), nil
}

// observeTicks finds the next, the due and the missed tick. A tick is a scheduled time. Ticks up to handledUntil need
// no run. If the schedule was edited while a run was overdue, that run counts as missed, and no tick is due.
func observeTicks(plan *backupsv1alpha1.Plan, ticks schedule, handledUntil time.Time, s *Observed) {
	s.Next = ticks.After(s.Now)
	s.Due = ticks.due(handledUntil, s.Now)
	s.Missed = ticks.missed(handledUntil, s.Now)
	if superseded := supersededRun(plan, ticks, s.Now); superseded.After(handledUpTo(plan, s.Now)) {
		s.Due = time.Time{}
		s.Missed = superseded
	}
	if !s.Due.IsZero() {
		s.Job = jobName(plan.Name, s.Due)
		s.Jitter = ticks.jitter(plan.UID, s.Due)
	}
}

// isRunOf reports whether a job is a run of the Plan. A job counts if the Plan controls it. A job also counts if it
// only names the Plan and the Plan's application, because Cozystack's controller may have created it.
func isRunOf(job *backupsv1alpha1.BackupJob, plan *backupsv1alpha1.Plan) bool {
	if metav1.IsControlledBy(job, plan) {
		return true
	}
	return refersToPlan(job, plan) && job.Spec.ApplicationRef.Name == plan.Spec.ApplicationRef.Name
}

func refersToPlan(job *backupsv1alpha1.BackupJob, plan *backupsv1alpha1.Plan) bool {
	return job.Spec.PlanRef != nil && job.Spec.PlanRef.Name == plan.Name
}

// blocksNextRun reports whether a job is an unfinished run of the Plan, which delays or skips its next run.
func blocksNextRun(job *backupsv1alpha1.BackupJob, plan *backupsv1alpha1.Plan, now time.Time) bool {
	switch plan.Spec.ConcurrencyPolicy {
	case backupsv1alpha1.ConcurrencyAllow:
		return false
	case backupsv1alpha1.ConcurrencyForbid:
		if now.Sub(job.CreationTimestamp.Time) >= maxHoldingAge {
			return false
		}
	}
	// The job that takes a base does not replace a scheduled run. So the scheduled run is still created, and waits for
	// the etcd's lock.
	if retentionpolicy.IsBaseName(job.Name) {
		return false
	}
	unfinished := !job.Status.Phase.Terminal() && job.DeletionTimestamp.IsZero()
	return unfinished && refersToPlan(job, plan)
}

// observeRuns finds the job of the due tick, and any earlier run that is in progress. It returns the latest past tick
// that has a job. That time is reliable only if a tick was missed, because only then are finished jobs listed.
func (r *Reconciler) observeRuns(ctx context.Context, plan *backupsv1alpha1.Plan, s *Observed) (time.Time, error) {
	jobs, err := r.listJobs(ctx, plan.Namespace, s)
	if err != nil {
		return time.Time{}, err
	}

	var latestRun time.Time
	for i := range jobs {
		job := &jobs[i]
		isRun := isRunOf(job, plan)
		tick := tickOf(plan.Name, job.Name)
		if isRun && !tick.After(s.Now) {
			latestRun = later(latestRun, tick)
		}

		hasDueName := job.Name == s.Job
		switch {
		case hasDueName && isRun:
			s.JobExists = true
		case hasDueName:
			s.NameTaken = true
		case blocksNextRun(job, plan, s.Now):
			s.Active = fmt.Sprintf("BackupJob %q", job.Name)
			s.HoldsRun = plan.Spec.ConcurrencyPolicy == backupsv1alpha1.ConcurrencyForbid
		}
	}
	return latestRun, nil
}

// listJobs returns the cached jobs of a namespace, and the job that has the due tick's name. Finished jobs are not
// cached, so after a missed tick it lists all jobs from the API server.
func (r *Reconciler) listJobs(ctx context.Context, namespace string, s *Observed) ([]backupsv1alpha1.BackupJob, error) {
	var reader client.Reader = r.Client
	if !s.Missed.IsZero() {
		reader = r.Uncached
	}
	var list backupsv1alpha1.BackupJobList
	if err := reader.List(ctx, &list, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("list BackupJobs of %s: %w", namespace, err)
	}

	hasDueName := func(job backupsv1alpha1.BackupJob) bool { return job.Name == s.Job }
	if s.Job == "" || slices.ContainsFunc(list.Items, hasDueName) {
		return list.Items, nil
	}
	var job backupsv1alpha1.BackupJob
	err := r.Uncached.Get(ctx, client.ObjectKey{Namespace: namespace, Name: s.Job}, &job)
	if apierrors.IsNotFound(err) {
		return list.Items, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look for BackupJob %q: %w", s.Job, err)
	}
	return append(list.Items, job), nil
}

// observeRestores finds a restore of the application that is in progress.
func (r *Reconciler) observeRestores(ctx context.Context, plan *backupsv1alpha1.Plan, s *Observed) error {
	// The claims are the RestoreJobs that hold or want the etcd's lock.
	restores, err := lock.RestoreClaims(ctx, r.Client, plan.Namespace, plan.Spec.ApplicationRef.Name)
	if err != nil {
		return err
	}
	for _, restore := range restores {
		// A delegate restores only one Kubernetes application on this etcd, and does not count. Otherwise another
		// tenant that uses the etcd could make this Plan skip its runs.
		if restore.Started && !backupsv1alpha1.IsDelegateName(restore.Name) {
			s.Active = restore.String()
			s.HoldsRun = false
		}
	}
	return nil
}

// observeApplication finds out whether the Plan's etcd is gone or scaled to zero.
func (r *Reconciler) observeApplication(ctx context.Context, plan *backupsv1alpha1.Plan, s *Observed) error {
	key := client.ObjectKey{Namespace: plan.Namespace, Name: plan.Spec.ApplicationRef.Name}
	state, err := cozystack.StateOf(ctx, r.Client, key, r.flux)
	if err != nil {
		return err
	}
	s.Gone = state == cozystack.Gone
	s.ScaledToZero = state == cozystack.ScaledToZero
	return nil
}
