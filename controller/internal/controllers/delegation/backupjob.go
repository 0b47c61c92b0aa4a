package delegation

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=get;list;watch;create;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs/status,verbs=patch

// backupJobs reconciles the BackupJobs of Kubernetes applications, with the rules in backupTable.
type backupJobs struct {
	*Controllers
	operation statemachine.Operation[*backupsv1alpha1.BackupJob, backupState, *backupContext, struct{}]
}

// backupContext is what the actions of one reconcile of a BackupJob work on.
type backupContext struct {
	*backupJobs
	job *backupsv1alpha1.BackupJob
	// delegate is the job that takes the snapshot. It may not exist yet.
	delegate *backupsv1alpha1.BackupJob
	app      application
	// source is the delegate's Backup. It is nil unless that Backup records the application's control plane.
	source *backupsv1alpha1.Backup
}

func newBackupJobs(c *Controllers) *backupJobs {
	r := &backupJobs{Controllers: c}
	r.operation = statemachine.Operation[*backupsv1alpha1.BackupJob, backupState, *backupContext, struct{}]{
		Client:          c.Client,
		Now:             c.Now,
		Table:           backupTable,
		New:             func() *backupsv1alpha1.BackupJob { return &backupsv1alpha1.BackupJob{} },
		Status:          backupStatusFields,
		Observe:         r.observe,
		OnObserveError:  retryBackup,
		ObserveDeadline: func(job *backupsv1alpha1.BackupJob, _ backupState) time.Time { return queueEnd(job) },
		Abandon:         abandonBackup,
		OnActionError:   onBackupActionError,
		RetryForever:    true,
		Message:         backupMessage,
		UpdateStatus:    updateBackupStatus,
	}
	return r
}

// Reconcile implements reconcile.Reconciler.
func (r *backupJobs) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	return r.operation.Reconcile(ctx, req)
}

// backupJobsOfClass returns the BackupJobs of Kubernetes applications that use a BackupClass.
func (c *Controllers) backupJobsOfClass(ctx context.Context, class client.Object) []reconcile.Request {
	return enqueue.Matching(ctx, c, &backupsv1alpha1.BackupJobList{}, func(job *backupsv1alpha1.BackupJob) bool {
		usesClass := job.Spec.BackupClassName == class.GetName()
		return usesClass && backupstrategy.IsKubernetesApplication(job.Spec.ApplicationRef)
	})
}

// Started returns a job and the driver that started it. The job is nil if this controller is not responsible for it.
// The caller is the Cozystack guard, which holds jobs back while Cozystack's built-in driver may be running.
func (r *backupJobs) Started(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.JobOwner) {
	job := &backupsv1alpha1.BackupJob{}
	if err := r.Get(ctx, key, job); err != nil {
		return nil, cozystack.Unclaimed
	}
	if !r.isResponsibleFor(ctx, job) {
		return nil, cozystack.Unclaimed
	}
	return job, cozystack.BackupJobOwner(job)
}

func backupStatusFields(job *backupsv1alpha1.BackupJob) statemachine.Status {
	return statemachine.Status{
		Phase:       (*string)(&job.Status.Phase),
		Phases:      statemachine.JobPhases,
		StartedAt:   &job.Status.StartedAt,
		CompletedAt: &job.Status.CompletedAt,
		Message:     &job.Status.Message,
		Conditions:  &job.Status.Conditions,
	}
}

// updateBackupStatus sets the Resolved condition, which marks the job as ours. On success it also sets backupRef.
func updateBackupStatus(
	job *backupsv1alpha1.BackupJob, _ backupState, _ *backupContext, d backupDecision, conditions status.Conditions,
) {
	conditions.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionTrue, backupsv1alpha1.ReasonDelegated,
		"the class backs up the application through its etcd")
	if d.Verb == statemachine.Succeed {
		job.Status.BackupRef = &corev1.LocalObjectReference{Name: job.Name}
	}
	startWithEnd(backupStatusFields(job), d.Verb)
}

// backupMessage keeps the error of an action out of the job's status.
func backupMessage(_ backupState, _ *backupContext, d backupDecision) string {
	if d.Err != nil {
		return retryMessage
	}
	return d.Message
}

// retryBackup reports a read error in the job's status, without the error's text.
func retryBackup(backupState, error) (backupDecision, bool) {
	return decideBackup.Wait(noTimer, backupsv1alpha1.ReasonRetrying, retryMessage), true
}

// abandonBackup fails a job if its state is still unreadable a day after its creation. It returns false if the job is
// to be retried instead: see endsOnError.
func abandonBackup(s backupState, _ *backupContext, unreadable statemachine.Unreadable) (backupDecision, bool) {
	giveUp := backupAction{Name: "GiveUp", Do: func(rc *backupContext, ctx context.Context) error {
		logFinalError(ctx, unreadable.Err)
		return rc.pruneFailures(ctx)
	}}
	return backupQueueLimitExceeded(retryMessage).WithAction(giveUp), s.endsOnError()
}

// onBackupActionError waits if the job's Backup already exists. It fails the job if the job is out of retries. For any
// other error it returns false, and the state machine retries.
func onBackupActionError(s backupState, _ *backupContext, d backupDecision, err error) (backupDecision, bool) {
	// Only the creation of the reference returns this error. The cache is behind: a later reconcile finds the Backup
	// there, and checks whether it belongs to this job.
	if apierrors.IsAlreadyExists(err) {
		wait := decideBackup.Wait(pollInterval, backupsv1alpha1.ReasonProgressing, "creating the Backup")
		return wait.Starting(), true
	}
	if s.endsOnError() {
		return backupQueueLimitExceeded(retryMessage), true
	}
	return d, false
}

func (rc *backupContext) createDelegate(ctx context.Context) error {
	return client.IgnoreAlreadyExists(rc.Create(ctx, rc.delegate))
}

// createReference creates the job's Backup. That Backup is a reference: it has no snapshot of its own, and points at
// the Backup that the delegate has stored.
func (rc *backupContext) createReference(ctx context.Context) error {
	reference := newReference(rc.app, rc.source)
	reference.Name = rc.job.Name
	reference.Annotations = map[string]string{backupsv1alpha1.AnnotationRequesterUID: string(rc.job.UID)}
	reference.Spec.PlanRef = rc.job.Spec.PlanRef
	return rc.Create(ctx, reference)
}

// pruneFailures is the action of a job that fails. It only logs its own error, which must not keep the job from
// failing. The next run that fails tries again.
func (rc *backupContext) pruneFailures(ctx context.Context) error {
	all := func(*backupsv1alpha1.BackupJob) bool { return true }
	if err := cron.DeleteEarlierFailures(ctx, rc.Common, rc.job, all); err != nil {
		log.FromContext(ctx).Error(err, "cannot delete the earlier failed runs of the Plan")
	}
	return nil
}
