package delegation

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=get;list;watch;create;patch;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs/status,verbs=patch

// restoreJobs reconciles the RestoreJobs of Kubernetes applications and cleans up their delegates, with the rules in
// restoreTable. A delegate is the RestoreJob of the etcd that does the work. The application's job is its requester.
type restoreJobs struct {
	*Controllers
	operation statemachine.Operation[*backupsv1alpha1.RestoreJob, restoreState, *restoreContext, statusSource]
}

// restoreContext is what the actions of one reconcile of a RestoreJob work on.
type restoreContext struct {
	*restoreJobs
	// job is the reconciled job, which can be a requester or a delegate.
	job *backupsv1alpha1.RestoreJob
	// view has the existing delegate of a requester.
	view delegateView
	// delegateToCreate is the delegate for a requester that has none.
	delegateToCreate *backupsv1alpha1.RestoreJob
	// rebuild is nil unless the job's Backup is of a deleted control plane.
	rebuild *rebuild
	// safetyReference is the name of the application's safety Backup, once copyResult has created it.
	safetyReference string
	// undo is the application's way to undo the restore, once copyResult has read the delegate's report.
	undo *report.Undo
}

func newRestoreJobs(c *Controllers) *restoreJobs {
	r := &restoreJobs{Controllers: c}
	r.operation = statemachine.Operation[*backupsv1alpha1.RestoreJob, restoreState, *restoreContext, statusSource]{
		Client:          c.Client,
		Now:             c.Now,
		Table:           restoreTable,
		New:             func() *backupsv1alpha1.RestoreJob { return &backupsv1alpha1.RestoreJob{} },
		Status:          restoreStatusFields,
		Observe:         r.observe,
		OnObserveError:  retryRestore,
		ObserveDeadline: func(job *backupsv1alpha1.RestoreJob, _ restoreState) time.Time { return queueEnd(job) },
		Abandon:         abandonRestore,
		OnActionError:   onRestoreActionError,
		RetryForever:    true,
		// Only the status of a job in progress is written, even after an error.
		Ended:        func(s restoreState) bool { return !s.inProgress() },
		Message:      restoreMessage,
		UpdateStatus: updateRestoreStatus,
	}
	return r
}

// Reconcile implements reconcile.Reconciler. It is called for requesters, for delegates, and for unrelated RestoreJobs.
func (r *restoreJobs) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	return r.operation.Reconcile(ctx, req)
}

// relatedRestoreJobs returns the jobs to reconcile after an event of a job: its requester or its delegate, and the job
// itself.
func (c *Controllers) relatedRestoreJobs(ctx context.Context, job client.Object) []reconcile.Request {
	var keys []client.ObjectKey
	if requester, isDelegate := requesterOf(job); isDelegate {
		keys = append(keys, requester)
	} else if job.(*backupsv1alpha1.RestoreJob).IsDelegated() {
		// If the job's namespace is gone, its ancestor is unknown. The delegate is then deleted at its own next event.
		keys, _ = c.delegateKeys(ctx, job)
	}
	keys = append(keys, client.ObjectKeyFromObject(job))

	var requests []reconcile.Request
	for _, key := range keys {
		requests = append(requests, reconcile.Request{NamespacedName: key})
	}
	return requests
}

// Started returns a job if the Cozystack guard has to check it before it gets a delegate, and nil otherwise. The guard
// holds jobs back while Cozystack's built-in driver may be running.
func (r *restoreJobs) Started(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.JobOwner) {
	job := &backupsv1alpha1.RestoreJob{}
	if err := r.Get(ctx, key, job); err != nil {
		return nil, cozystack.Unclaimed
	}
	if !r.mayGetDelegate(ctx, job) {
		return nil, cozystack.Unclaimed
	}
	return job, cozystack.Unclaimed
}

// mayGetDelegate reports whether the next reconcile of a job may create its delegate. If a read fails, it reports true.
func (r *restoreJobs) mayGetDelegate(ctx context.Context, job *backupsv1alpha1.RestoreJob) bool {
	if awaitsDelegate(job) {
		// The delegate may exist although the job's status does not show it yet. The guard must not hold such a job,
		// because an uninstall waits for its result.
		delegate, _ := r.delegateOfJob(ctx, job)
		return delegate == nil
	}
	isNew, err := r.isNew(ctx, job)
	if err != nil {
		return true
	}
	return isNew
}

func restoreStatusFields(job *backupsv1alpha1.RestoreJob) statemachine.Status {
	return statemachine.Status{
		Phase:       (*string)(&job.Status.Phase),
		Phases:      statemachine.JobPhases,
		StartedAt:   &job.Status.StartedAt,
		CompletedAt: &job.Status.CompletedAt,
		Message:     &job.Status.Message,
		Conditions:  &job.Status.Conditions,
	}
}

func conditionsOf(job *backupsv1alpha1.RestoreJob) status.Conditions {
	return status.Conditions{List: &job.Status.Conditions, Generation: job.Generation}
}

// updateRestoreStatus sets the conditions that come from the delegate.
func updateRestoreStatus(
	job *backupsv1alpha1.RestoreJob,
	s restoreState,
	rc *restoreContext,
	d restoreDecision,
	conditions status.Conditions,
) {
	if d.Detail != fromDecision {
		conditions.Set(backupsv1alpha1.ConditionDelegated, metav1.ConditionTrue, backupsv1alpha1.ReasonDelegated,
			"to RestoreJob %s", client.ObjectKeyFromObject(rc.view.delegate))
		copyConditions(job, rc.view.delegate)
		copyReported(job, rc.view.delegate)
	}
	if rc.safetyReference != "" {
		conditions.Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionTrue,
			backupsv1alpha1.ReasonSafetySnapshotStored,
			"Backup %q holds the safety snapshot", rc.safetyReference)
	}
	setRecreated(s, d, conditions)
	startWithEnd(restoreStatusFields(job), d.Verb)

	// Another client may have written a final phase while the restore continues, and the state machine would keep that
	// phase. Clearing the field makes the state machine set the true phase again.
	if d.Starts || job.Status.StartedAt == nil {
		job.Status.Phase = ""
	}
}

// restoreMessage returns the message of a job's status. It keeps the error of an action out of it.
func restoreMessage(s restoreState, rc *restoreContext, d restoreDecision) string {
	if d.Err != nil {
		return retryMessage
	}
	message := d.Message
	if d.Detail == fromDelegateResult {
		message = rc.view.resultMessage(d.Reason, rc.view.delegate.Status.Message)
	}
	if s.rebuild.stopped && d.Verb == statemachine.Fail {
		message = text.Truncate(message, status.MaxMessage-len(staysStoppedNote)) + staysStoppedNote
	}
	return rc.undo.AppendTo(message, rc.job.Namespace, status.MaxMessage)
}

// retryRestore reports a read error in the status of a job in progress, without the error's text. For any other job
// it returns false, and the status stays as it is.
func retryRestore(s restoreState, _ error) (restoreDecision, bool) {
	return decideRestore.Wait(noTimer, backupsv1alpha1.ReasonRetrying, retryMessage), s.inProgress()
}

// abandonRestore fails a job if its state is still unreadable a day after its creation. For a job that may have a
// delegate it returns false, and the job is retried. That delegate may be writing, and the application has to get its
// result.
func abandonRestore(s restoreState, _ *restoreContext, unreadable statemachine.Unreadable) (restoreDecision, bool) {
	giveUp := restoreAction{Name: "GiveUp", Do: func(_ *restoreContext, ctx context.Context) error {
		logFinalError(ctx, unreadable.Err)
		return nil
	}}
	return restoreQueueLimitExceeded(retryMessage).WithAction(giveUp), s.isOutOfRetries() && s.hasNoDelegate
}

// claim marks a job as ours. First it sets the Delegated condition, so that our controller for etcd restores skips the
// job. Then it sets the driver label, so that Cozystack's controller skips the job too. The same patch records the
// job's UID: see needsRunAs.
func (rc *restoreContext) claim(ctx context.Context) error {
	job := rc.job
	if !job.IsDelegated() {
		before := job.DeepCopy()
		conditionsOf(job).Set(backupsv1alpha1.ConditionDelegated, metav1.ConditionFalse,
			backupsv1alpha1.ReasonProgressing, "no RestoreJob of the etcd has been created")
		if _, err := status.Patch(ctx, rc, before, job); err != nil {
			return err
		}
	}
	if hasClaimMetadata(job) {
		return nil
	}

	before := job.DeepCopy()
	metav1.SetMetaDataLabel(&job.ObjectMeta, backupsv1alpha1.LabelDriver, backupsv1alpha1.LabelDriverUs)
	if needsRunAs(job) {
		metav1.SetMetaDataAnnotation(&job.ObjectMeta, backupsv1alpha1.AnnotationRunAs, string(job.UID))
	}
	return rc.Patch(ctx, job, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// hasClaimMetadata reports whether a job has the label and the annotation that claim sets.
func hasClaimMetadata(job *backupsv1alpha1.RestoreJob) bool {
	labeled := job.Labels[backupsv1alpha1.LabelDriver] == backupsv1alpha1.LabelDriverUs
	return labeled && !needsRunAs(job)
}

// needsRunAs reports whether a job still has to record its UID in an annotation. A copy of the job keeps this
// annotation but gets another UID, which is how validateRestore recognizes it.
func needsRunAs(job *backupsv1alpha1.RestoreJob) bool {
	return job.Annotations[backupsv1alpha1.AnnotationRunAs] == "" && mayChangeData(job)
}

// mayChangeData reports whether a job's options are accepted, and do not ask for a dry run.
func mayChangeData(job *backupsv1alpha1.RestoreJob) bool {
	options, err := optionsOf(job)
	if err != nil {
		return false
	}
	return !options.isDryRun()
}

func (rc *restoreContext) createDelegate(ctx context.Context) error {
	return client.IgnoreAlreadyExists(rc.Create(ctx, rc.delegateToCreate))
}
