package delegation

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=get;list;watch;create;patch;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs/status,verbs=patch

// restoreJobs reconciles the RestoreJobs of Kubernetes applications, and cleans up their delegates.
type restoreJobs struct{ *Controllers }

// requesterOf returns the key of the job that a delegate works for. It reports false for a job that is not a delegate:
// a delegate names its requester in an annotation, and its own name derives from that annotation.
func requesterOf(delegate client.Object) (requester client.ObjectKey, isDelegate bool) {
	namespace, name, annotated := strings.Cut(delegate.GetAnnotations()[backupsv1alpha1.AnnotationRequester], "/")
	requester = client.ObjectKey{Namespace: namespace, Name: name}
	isDelegate = annotated && delegate.GetName() == backupsv1alpha1.DelegateName(requester.String())
	return requester, isDelegate
}

// requestedBy reports whether a delegate or a reference was created for this job, and not for an earlier job of the
// same name.
func requestedBy(created, job client.Object) bool {
	return created.GetAnnotations()[backupsv1alpha1.AnnotationRequesterUID] == string(job.GetUID())
}

// delegateKeys returns where a job's delegate can be: in the ancestor's namespace, or in the job's own. If the ancestor
// cannot be read, it returns the key in the job's namespace together with the error.
//
// The delegate's name does not depend on the job's UID. A job that a GitOps tool has recreated therefore gets a
// delegate of the same name, which the etcd's history of restores refuses to run again.
func (c *Controllers) delegateKeys(ctx context.Context, job client.Object) ([]client.ObjectKey, error) {
	name := backupsv1alpha1.DelegateName(client.ObjectKeyFromObject(job).String())
	ancestor, err := c.ancestorOf(ctx, job.GetNamespace())

	var keys []client.ObjectKey
	if ancestor != "" && ancestor != job.GetNamespace() {
		keys = append(keys, client.ObjectKey{Namespace: ancestor, Name: name})
	}
	keys = append(keys, client.ObjectKey{Namespace: job.GetNamespace(), Name: name})
	return keys, err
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

// referenceOf returns the Backup that a job restores, or nil if that Backup is missing or is not a reference.
func (r *restoreJobs) referenceOf(
	ctx context.Context, job *backupsv1alpha1.RestoreJob,
) (*backupsv1alpha1.Backup, error) {
	key := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}
	if !backupsv1alpha1.PossibleName(key.Name) {
		return nil, nil
	}

	// The cached labels identify the Backup of an etcd, which saves a request to the API server.
	cached := apis.Metadata(backupKind)
	isCached := r.Metadata.Get(ctx, key, cached) == nil
	if isCached && !hasSourceNamespace(cached) {
		return nil, nil
	}

	backup := &backupsv1alpha1.Backup{}
	if err := r.Reader.Get(ctx, key, backup); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	if !backupstrategy.IsReference(backup) {
		return nil, nil
	}
	return backup, nil
}

// isNew reports whether a job restores a reference, and no controller has claimed the job yet.
func (r *restoreJobs) isNew(ctx context.Context, job *backupsv1alpha1.RestoreJob) (bool, error) {
	if job.IsDelegated() || cozystack.RestoreJobOwner(job) != cozystack.Unclaimed {
		return false, nil
	}
	reference, err := r.referenceOf(ctx, job)
	if err != nil {
		return false, err
	}
	return reference != nil, nil
}

// Started returns a job if the Cozystack guard has to check it before it gets a delegate, and nil otherwise.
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

// Reconcile implements reconcile.Reconciler. It is called for requesters, for delegates, and for unrelated RestoreJobs.
func (r *restoreJobs) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	job := &backupsv1alpha1.RestoreJob{}
	if err := r.Get(ctx, req.NamespacedName, job); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if requester, isDelegate := requesterOf(job); isDelegate {
		return requeue(r.cleanUpDelegate(ctx, job, requester))
	}
	if job.IsDelegated() && hasEnded(job) {
		return reconcile.Result{}, r.releaseRequester(ctx, job)
	}
	if isDeleted(job) && !awaitsResult(job) {
		return reconcile.Result{}, nil
	}

	isNew, err := r.isNew(ctx, job)
	if err != nil {
		return reconcile.Result{}, fmt.Errorf("read Backup %q: %w", job.Spec.BackupRef.Name, err)
	}
	if !isNew && !job.IsDelegated() {
		return reconcile.Result{}, nil
	}
	if err := r.claimJob(ctx, job); err != nil {
		return reconcile.Result{}, err
	}

	before := job.DeepCopy()
	current, err := r.advanceJob(ctx, job)
	// advanceJob may have added the finalizer. The status patch has to start from the new resource version.
	job.ObjectMeta.DeepCopyInto(&before.ObjectMeta)
	err = r.setJobStatus(job, restoreStatusFields(job), current, err)
	_, patchErr := status.Patch(ctx, r, before, job)
	return requeue(current.requeueAfter, errors.Join(err, patchErr))
}

func restoreStatusFields(job *backupsv1alpha1.RestoreJob) statemachine.Status {
	return statemachine.Status{
		Phase:       (*string)(&job.Status.Phase),
		StartedAt:   &job.Status.StartedAt,
		CompletedAt: &job.Status.CompletedAt,
		Message:     &job.Status.Message,
		Conditions:  &job.Status.Conditions,
	}
}

// hasEnded reports whether a job has succeeded or failed. A final phase that another client has written does not count:
// the Reconciling condition is still True then.
func hasEnded(job *backupsv1alpha1.RestoreJob) bool {
	reconciling := meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionReconciling)
	return job.Status.Phase.Terminal() && !reconciling
}

// awaitsDelegate reports whether a job has been claimed, and its status shows no delegate yet.
func awaitsDelegate(job *backupsv1alpha1.RestoreJob) bool {
	if hasEnded(job) || isDeleted(job) {
		return false
	}
	return meta.IsStatusConditionFalse(job.Status.Conditions, backupsv1alpha1.ConditionDelegated)
}

func conditionsOf(job *backupsv1alpha1.RestoreJob) status.Conditions {
	return status.Conditions{List: &job.Status.Conditions, Generation: job.Generation}
}

// claimJob marks a job as ours. First it sets the Delegated condition, which makes our controller for the RestoreJobs
// of etcds skip the job. Then it sets the driver label, which makes Cozystack's controller skip it.
func (r *restoreJobs) claimJob(ctx context.Context, job *backupsv1alpha1.RestoreJob) error {
	if !job.IsDelegated() {
		before := job.DeepCopy()
		conditionsOf(job).Set(backupsv1alpha1.ConditionDelegated, metav1.ConditionFalse,
			backupsv1alpha1.ReasonProgressing, "no RestoreJob of the etcd has been created")
		if _, err := status.Patch(ctx, r, before, job); err != nil {
			return err
		}
	}

	before := job.DeepCopy()
	metav1.SetMetaDataLabel(&job.ObjectMeta, backupsv1alpha1.LabelDriver, backupsv1alpha1.LabelDriverUs)
	// A copy of the job keeps this annotation but gets another UID, which is how validateRestore recognizes it.
	if mayChangeData(job) && job.Annotations[backupsv1alpha1.AnnotationRunAs] == "" {
		metav1.SetMetaDataAnnotation(&job.ObjectMeta, backupsv1alpha1.AnnotationRunAs, string(job.UID))
	}
	if equality.Semantic.DeepEqual(before, job) {
		return nil
	}
	return r.Patch(ctx, job, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// mayChangeData reports whether a job's options are accepted, and do not ask for a dry run.
func mayChangeData(job *backupsv1alpha1.RestoreJob) bool {
	options, err := optionsOf(job)
	if err != nil {
		return false
	}
	return !options.isDryRun()
}

// delegateOfJob returns the delegate of a job, or nil. A job that is deleted or past the queue limit ends as soon as it
// has no delegate, so for such a job a cache miss is confirmed with the API server.
func (r *restoreJobs) delegateOfJob(
	ctx context.Context, job *backupsv1alpha1.RestoreJob,
) (*backupsv1alpha1.RestoreJob, error) {
	keys, err := r.delegateKeys(ctx, job)
	if err != nil {
		return nil, err
	}
	endsWithoutDelegate := isDeleted(job) || r.isPastQueueLimit(job)
	for _, key := range keys {
		delegate := &backupsv1alpha1.RestoreJob{}
		err := r.Get(ctx, key, delegate)
		if apierrors.IsNotFound(err) && endsWithoutDelegate {
			err = r.Reader.Get(ctx, key, delegate)
		}
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read RestoreJob %s: %w", key, err)
		}
		if requestedBy(delegate, job) {
			return delegate, nil
		}
	}
	return nil, nil
}

// advanceJob takes the next step of a job: it follows the delegate if there is one, and otherwise tries to create it.
func (r *restoreJobs) advanceJob(ctx context.Context, job *backupsv1alpha1.RestoreJob) (progress, error) {
	delegate, err := r.delegateOfJob(ctx, job)
	if err != nil {
		return progress{}, err
	}
	if delegate != nil {
		// The delegate gets its finalizer when it starts, and the job gets its own only then. An uninstall does not
		// wait for jobs that have not started, so their finalizers would never be removed.
		if awaitsResult(delegate) && !isDeleted(job) {
			if err := r.addFinalizer(ctx, job); err != nil {
				return progress{}, err
			}
		}
		return r.followDelegate(ctx, job, delegate)
	}

	hadDelegate := meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionDelegated)
	if hadDelegate {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonAborted, "%s", resultUnknownMessage)
	}
	if isDeleted(job) {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonAborted, "%s", neverStartedMessage)
	}
	if r.isQueued(ctx, job) {
		return waitingForLock("waiting for earlier RestoreJobs of this namespace"), nil
	}
	current, err := r.createDelegate(ctx, job)
	current.expiresOnError = true
	return current, err
}

func waitingForLock(message string) progress {
	return progress{
		phase:        phasePending,
		reason:       backupsv1alpha1.ReasonWaitingForLock,
		message:      message,
		requeueAfter: pollInterval,
	}
}

// createDelegate creates the delegate, if the job is valid and within the limits for descendants.
func (r *restoreJobs) createDelegate(ctx context.Context, job *backupsv1alpha1.RestoreJob) (progress, error) {
	options, err := optionsOf(job)
	if err != nil {
		return progress{}, err
	}
	reference, err := r.referenceOf(ctx, job)
	if err != nil {
		return progress{}, err
	}
	if err := validateRestore(job, reference); err != nil {
		return progress{}, err
	}
	app, err := r.resolveApplication(ctx, job.Namespace, reference.Spec.ApplicationRef.Name)
	if err != nil {
		return progress{}, err
	}

	if app.usesAncestorsEtcd() {
		mustWait, err := r.applyDescendantLimits(ctx, app, options)
		if err != nil {
			return progress{}, err
		}
		if mustWait {
			return waitingForLock("waiting for another operation on the etcd"), nil
		}
	}

	sources, err := r.listSources(ctx, app)
	if err != nil {
		return progress{}, err
	}
	delegate, err := newDelegate(job, app, options, reference, sources)
	if err != nil {
		return progress{}, err
	}
	if !r.isPastQueueLimit(job) {
		if err := r.Create(ctx, delegate); client.IgnoreAlreadyExists(err) != nil {
			return progress{}, err
		}
	}
	return progress{
		phase:        phasePending,
		reason:       backupsv1alpha1.ReasonProgressing,
		message:      "starting the restore",
		requeueAfter: pollInterval,
	}, nil
}

// validateRestore returns a terminal error if a job is a copy of another job, if its reference is missing (nil), or if
// its target is not the application of that reference.
func validateRestore(job *backupsv1alpha1.RestoreJob, reference *backupsv1alpha1.Backup) error {
	originalUID := job.Annotations[backupsv1alpha1.AnnotationRunAs]
	if originalUID != "" && originalUID != string(job.UID) {
		return fault.Terminalf(backupsv1alpha1.ReasonJobCopied,
			"this is a copy of a RestoreJob that has run already: to restore again, create one without annotation %s",
			backupsv1alpha1.AnnotationRunAs)
	}
	if reference == nil {
		return fault.Terminalf(backupsv1alpha1.ReasonBackupNotFound,
			"Backup %q has expired or was deleted", job.Spec.BackupRef.Name)
	}

	target := job.Spec.TargetApplicationRef
	if target == nil {
		return nil
	}
	applicationName := reference.Spec.ApplicationRef.Name
	sameApplication := backupstrategy.IsKubernetesApplication(*target) && target.Name == applicationName
	if !sameApplication {
		return fault.Terminalf(backupsv1alpha1.ReasonTargetUnsupported,
			"Backup %q restores only application %q: leave out spec.targetApplicationRef",
			reference.Name, applicationName)
	}
	return nil
}
