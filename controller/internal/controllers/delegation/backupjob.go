package delegation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/duration"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=get;list;watch;create;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs/status,verbs=patch

// keptFailures is how many earlier failed runs of a Plan remain when another run fails.
const keptFailures = 3

// tickSpread is how far apart the runs that several Plans have scheduled for the same time can be created. Such runs
// share a snapshot.
const tickSpread = 5 * time.Minute

// backupJobs reconciles the BackupJobs of Kubernetes applications.
type backupJobs struct{ *Controllers }

// backupJobsOfClass returns the BackupJobs of Kubernetes applications that use a BackupClass.
func (c *Controllers) backupJobsOfClass(ctx context.Context, class client.Object) []reconcile.Request {
	return enqueue.Matching(ctx, c, &backupsv1alpha1.BackupJobList{}, func(job *backupsv1alpha1.BackupJob) bool {
		usesClass := job.Spec.BackupClassName == class.GetName()
		return usesClass && backupstrategy.IsKubernetesApplication(job.Spec.ApplicationRef)
	})
}

// Started returns a job and the driver that started it. The job is nil if this controller is not responsible for it.
// The Cozystack guard calls this method too.
func (r backupJobs) Started(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.JobOwner) {
	job := &backupsv1alpha1.BackupJob{}
	if err := r.Get(ctx, key, job); err != nil {
		return nil, cozystack.Unclaimed
	}
	if !backupstrategy.IsKubernetesApplication(job.Spec.ApplicationRef) {
		return nil, cozystack.Unclaimed
	}
	// A job that this controller has claimed stays with it, even if the class changes afterwards.
	claimed := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil
	if !claimed && !r.classUsesEtcdStrategy(ctx, job.Spec.BackupClassName) {
		return nil, cozystack.Unclaimed
	}
	return job, cozystack.BackupJobOwner(job)
}

// Reconcile implements reconcile.Reconciler.
func (r backupJobs) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	before, owner := r.Started(ctx, req.NamespacedName)
	if before == nil {
		return reconcile.Result{}, nil
	}
	if owner == cozystack.Finished || owner == cozystack.OtherDriver {
		return reconcile.Result{}, nil
	}

	job := before.(*backupsv1alpha1.BackupJob).DeepCopy()
	conditions := status.Conditions{List: &job.Status.Conditions, Generation: job.Generation}
	conditions.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionTrue, backupsv1alpha1.ReasonDelegated,
		"the class backs up the application through its etcd")

	current, err := r.advanceJob(ctx, job)
	if job.Status.StartedAt == nil {
		current.expiresOnError = true
	}
	err = r.setJobStatus(job, backupStatusFields(job), current, err)
	if job.Status.Phase == backupsv1alpha1.BackupJobFailed {
		err = errors.Join(err, r.deleteEarlierFailures(ctx, job))
	}
	_, patchErr := status.Patch(ctx, r, before, job)
	return requeue(current.requeueAfter, errors.Join(err, patchErr))
}

func backupStatusFields(job *backupsv1alpha1.BackupJob) statemachine.Status {
	return statemachine.Status{
		Phase:       (*string)(&job.Status.Phase),
		StartedAt:   &job.Status.StartedAt,
		CompletedAt: &job.Status.CompletedAt,
		Message:     &job.Status.Message,
		Conditions:  &job.Status.Conditions,
	}
}

// advanceJob takes the next step of a job: it creates the delegate, waits for it, and then creates the reference.
func (r backupJobs) advanceJob(ctx context.Context, job *backupsv1alpha1.BackupJob) (progress, error) {
	existing := apis.Metadata(backupKind)
	backupExists := r.Metadata.Get(ctx, client.ObjectKeyFromObject(job), existing) == nil
	if backupExists {
		if requestedBy(existing, job) {
			return markSucceeded(job), nil
		}
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonBackupExists,
			"Backup %q already exists, and is never overwritten: create a BackupJob with another name", job.Name)
	}

	app, err := r.resolveApplication(ctx, job.Namespace, job.Spec.ApplicationRef.Name)
	if err != nil {
		return progress{}, err
	}
	delegate, notBefore, err := r.delegateFor(ctx, job, app)
	if err != nil {
		return progress{}, err
	}
	if wait := notBefore.Sub(r.Now()); wait > 0 {
		return progress{
			phase:  phasePending,
			reason: backupsv1alpha1.ReasonRateLimited,
			message: fmt.Sprintf("the descendants of %s share one snapshot in %s. The next is at %s",
				app.etcd.Namespace, duration.HumanDuration(app.snapshotInterval), notBefore.UTC().Format(time.RFC3339)),
			requeueAfter: wait,
		}, nil
	}

	found, err := r.getConfirmingMiss(ctx, client.ObjectKeyFromObject(delegate), delegate)
	if err != nil {
		return progress{}, err
	}
	if !found && !r.isPastQueueLimit(job) {
		if err := r.Create(ctx, delegate); client.IgnoreAlreadyExists(err) != nil {
			return progress{}, err
		}
	}
	return r.followDelegate(ctx, job, delegate, app)
}

// delegateFor returns the job that takes the snapshot, which may not exist yet, and the earliest time at which that
// job may be created. The time is zero if there is no such limit.
func (r backupJobs) delegateFor(
	ctx context.Context, job *backupsv1alpha1.BackupJob, app application,
) (*backupsv1alpha1.BackupJob, time.Time, error) {
	if app.usesAncestorsEtcd() {
		return r.sharedRun(ctx, job, app)
	}
	delegate, err := r.delegateOnOwnEtcd(ctx, job, app)
	return delegate, time.Time{}, err
}

// delegateOnOwnEtcd returns the delegate for an etcd in the job's own namespace. A scheduled run uses the run that the
// Plan's delegate has for the same time. Any other job gets a dedicated delegate.
func (r backupJobs) delegateOnOwnEtcd(
	ctx context.Context, job *backupsv1alpha1.BackupJob, app application,
) (*backupsv1alpha1.BackupJob, error) {
	owner := metav1.NewControllerRef(job, backupsv1alpha1.GroupVersion.WithKind("BackupJob"))
	dedicated := &backupsv1alpha1.BackupJob{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:       job.Namespace,
			Name:            backupsv1alpha1.DelegateName(string(job.UID)),
			OwnerReferences: []metav1.OwnerReference{*owner},
		},
		Spec: backupsv1alpha1.BackupJobSpec{ApplicationRef: app.etcdRef(), BackupClassName: job.Spec.BackupClassName},
	}
	// A scheduled run that began before its Plan had a delegate continues with its dedicated delegate.
	dedicatedExists := r.Get(ctx, client.ObjectKeyFromObject(dedicated), dedicated) == nil
	planRef := job.Spec.PlanRef
	scheduled := planRef != nil && strings.HasPrefix(job.Name, planRef.Name+"-")
	if dedicatedExists || !scheduled {
		return dedicated, nil
	}

	etcdPlan, err := r.delegateOfPlan(ctx, job.Namespace, planRef.Name)
	if err != nil {
		return nil, err
	}
	if !equality.Semantic.DeepEqual(etcdPlan.Spec.ApplicationRef, app.etcdRef()) {
		return dedicated, nil
	}
	tickSuffix := strings.TrimPrefix(job.Name, planRef.Name)
	return cron.NewJob(etcdPlan, etcdPlan.Name+tickSuffix), nil
}

// sharedRun returns the job that takes the snapshot for all descendants, and the start of its interval. That is the
// interval in which the descendant's job was created, or the next interval if the snapshot would be too old.
//
// The shared run is named like an extra base of a change log. So its Backup expires with the owner's scheduled
// Backups, and displaces none of them.
func (r backupJobs) sharedRun(
	ctx context.Context, job *backupsv1alpha1.BackupJob, app application,
) (*backupsv1alpha1.BackupJob, time.Time, error) {
	start := job.CreationTimestamp.Truncate(app.snapshotInterval)
	run := newSharedRun(app.sharingPlan, start)
	found, err := r.getConfirmingMiss(ctx, client.ObjectKeyFromObject(run), run)
	if err != nil {
		return nil, time.Time{}, err
	}
	if found && isTooOldFor(run, job) {
		start = start.Add(app.snapshotInterval)
	}
	return newSharedRun(app.sharingPlan, start), start, nil
}

func newSharedRun(plan *backupsv1alpha1.Plan, intervalStart time.Time) *backupsv1alpha1.BackupJob {
	return cron.NewJob(plan, expiry.SharedRunName(plan.Name, intervalStart))
}

// isTooOldFor reports whether a shared run began too early to serve a job. A manual job never accepts a run that began
// before the job was created. A scheduled job accepts a run that began within tickSpread.
func isTooOldFor(run, job *backupsv1alpha1.BackupJob) bool {
	age := job.CreationTimestamp.Sub(run.CreationTimestamp.Time)
	if job.Spec.PlanRef == nil {
		return age > 0
	}
	return age > tickSpread
}

// followDelegate reports the delegate's state, and creates the job's reference once the delegate has a Backup.
func (r backupJobs) followDelegate(
	ctx context.Context, job, delegate *backupsv1alpha1.BackupJob, app application,
) (progress, error) {
	reason := cmp.Or(status.ReadyReason(delegate.Status.Conditions), backupsv1alpha1.ReasonProgressing)
	message := delegate.Status.Message
	if app.usesAncestorsEtcd() {
		// A descendant must not see the delegate's own message.
		summary := strings.TrimSuffix(descendantSummaries[reason], ". ")
		message = cmp.Or(summary, "its owner, "+app.etcd.Namespace+", can see the details")
	}

	if !delegate.Status.Phase.Terminal() {
		// A hand-back to Cozystack's built-in driver waits for all running jobs, and lets no new job start. So a job
		// must not count as running before its delegate has started.
		phase := phaseRunning
		if delegate.Status.StartedAt == nil {
			phase = phasePending
		}
		return progress{
			phase:        phase,
			reason:       reason,
			message:      "backing up the etcd: " + cmp.Or(message, "starting"),
			requeueAfter: pollInterval,
		}, nil
	}
	if delegate.Status.BackupRef == nil {
		return progress{}, fault.Terminalf(reason, "the etcd was not backed up: %s", message)
	}
	current, err := r.createReference(ctx, job, app, delegate.Status.BackupRef.Name)
	current.expiresOnError = true
	return current, err
}

// createReference creates the job's Backup, as a reference to the Backup that the delegate has stored.
func (r backupJobs) createReference(
	ctx context.Context, job *backupsv1alpha1.BackupJob, app application, sourceName string,
) (progress, error) {
	sources, err := r.listSources(ctx, app)
	if err != nil {
		return progress{}, err
	}
	source := findBackup(sources, func(b *backupsv1alpha1.Backup) bool { return b.Name == sourceName })
	if source == nil {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonControlPlaneNotInBackup,
			"the snapshot does not record the control plane of application %q: create another BackupJob", app.Name)
	}
	if !app.canRestore(source) {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonBackupNotReady,
			"the snapshot is damaged, or application %q is half restored. "+
				"Complete any unfinished restore, and create another BackupJob",
			app.Name)
	}

	reference := newReference(app, source)
	reference.Name = job.Name
	reference.Annotations = map[string]string{backupsv1alpha1.AnnotationRequesterUID: string(job.UID)}
	reference.Spec.PlanRef = job.Spec.PlanRef
	err = r.Create(ctx, reference)
	if apierrors.IsAlreadyExists(err) {
		// The cache is behind. A later reconcile finds the Backup there, and checks whether it belongs to this job.
		return progress{
			phase:        phaseRunning,
			reason:       backupsv1alpha1.ReasonProgressing,
			message:      "creating the Backup",
			requeueAfter: pollInterval,
		}, nil
	}
	if err != nil {
		return progress{}, err
	}
	return markSucceeded(job), nil
}

// markSucceeded sets the job's backupRef, and returns its final progress.
func markSucceeded(job *backupsv1alpha1.BackupJob) progress {
	job.Status.BackupRef = &corev1.LocalObjectReference{Name: job.Name}
	return progress{
		phase:   phaseSucceeded,
		reason:  backupsv1alpha1.ReasonSucceeded,
		message: fmt.Sprintf("stored as Backup %q", job.Name),
	}
}

// deleteEarlierFailures deletes the failed runs of a job's Plan, except for the newest keptFailures. They would pile up
// otherwise, because Cozystack schedules runs even while the Plan is not delegated.
func (r backupJobs) deleteEarlierFailures(ctx context.Context, job *backupsv1alpha1.BackupJob) error {
	planOwner := metav1.GetControllerOf(job)
	if planOwner == nil || job.Spec.PlanRef == nil {
		return nil
	}
	list := &backupsv1alpha1.BackupJobList{}
	if err := r.Reader.List(ctx, list, client.InNamespace(job.Namespace)); err != nil {
		return err
	}

	plan := &metav1.ObjectMeta{UID: planOwner.UID}
	var failures []*backupsv1alpha1.BackupJob
	for i := range list.Items {
		run := &list.Items[i]
		if run.Status.Phase == backupsv1alpha1.BackupJobFailed && metav1.IsControlledBy(run, plan) {
			failures = append(failures, run)
		}
	}

	// The API server lists by name, and the names of runs sort by time. So the oldest failures come first.
	var errs []error
	for i := range len(failures) - keptFailures {
		errs = append(errs, r.deleteByUID(ctx, failures[i]))
	}
	return errors.Join(errs...)
}
