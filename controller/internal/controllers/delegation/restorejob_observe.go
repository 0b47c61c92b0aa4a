package delegation

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// restoreState is the observed state of a RestoreJob. Reading stops at the first fact that decides the next step, so
// the fields after that fact stay empty.
type restoreState struct {
	jobState
	deleted bool
	// awaitsResult reports that the job has the finalizer that keeps it until the result is copied.
	awaitsResult bool

	// isDelegate reports that the job restores an etcd on behalf of an application's RestoreJob, which is called the
	// requester. Then cleanup is filled, and the fields after it stay empty.
	isDelegate bool
	cleanup    cleanupState

	// ended reports that the job is a requester that has succeeded or failed.
	ended bool
	// isRequester reports that the job restores an application's Backup. Either this controller has claimed the job, or
	// no controller has.
	isRequester bool
	// claimed reports that the job has the condition, the label and the annotation that mark it as ours.
	claimed bool

	delegate restoreDelegateState
	// hasNoDelegate reports that the search for the delegate has found none. It is false if that search has failed.
	hasNoDelegate bool
	// hadDelegate reports that the job's status shows a delegate.
	hadDelegate bool

	// queued reports that an older job of the same namespace has no delegate yet.
	queued bool
	// etcdBusy reports that the job uses another tenant's etcd, and has to wait for other work on the etcd.
	etcdBusy bool
	// otherRestore describes a restore of Cozystack's that such a job has to wait for.
	otherRestore string

	rebuild rebuildState
}

// restoreDelegateState is the observed state of a requester's delegate.
type restoreDelegateState struct {
	exists bool
	// started reports that the delegate has its finalizer, which it gets when it starts.
	started   bool
	ended     bool
	succeeded bool
	abandoned bool
	// mayHaveWritten reports that the delegate has the annotation that a restore sets before it changes anything.
	mayHaveWritten bool
	reason         string
	// progressMessage is what the application may see while the delegate runs.
	progressMessage string
}

// observe reads the state of a job. With an error, it returns what it has read so far.
func (r *restoreJobs) observe(
	ctx context.Context, job *backupsv1alpha1.RestoreJob,
) (restoreState, *restoreContext, error) {
	rc := &restoreContext{restoreJobs: r, job: job}
	s := restoreState{
		jobState:     r.observeJob(job, job.Status.Conditions),
		deleted:      isDeleted(job),
		awaitsResult: awaitsResult(job),
	}

	var err error
	if requester, isDelegate := requesterOf(job); isDelegate {
		s.isDelegate = true
		s.cleanup, err = r.observeCleanup(ctx, job, requester)
		return s, rc, err
	}

	isNew, err := r.isNew(ctx, job)
	if err != nil {
		return s, rc, fmt.Errorf("read Backup %q: %w", job.Spec.BackupRef.Name, err)
	}
	s.ended = job.IsDelegated() && hasEnded(job)
	s.isRequester = isNew || job.IsDelegated()
	s.claimed = job.IsDelegated() && hasClaimMetadata(job)
	if !s.inProgress() {
		return s, rc, nil
	}

	s.refusal, err = splitRefusal(rc.observeDelegate(ctx, &s))
	return s, rc, err
}

// observeDelegate reads the delegate of a job in progress. If the job may get one now, it prepares that delegate.
func (rc *restoreContext) observeDelegate(ctx context.Context, s *restoreState) error {
	delegate, err := rc.delegateOfJob(ctx, rc.job)
	if err != nil {
		return err
	}
	if delegate != nil {
		rc.view = newDelegateView(rc.job, delegate)
		s.delegate = restoreDelegateStateOf(rc.view)
		return rc.observeRebuildDelegate(ctx, s, delegate)
	}

	s.hasNoDelegate = true
	s.hadDelegate = meta.IsStatusConditionTrue(rc.job.Status.Conditions, backupsv1alpha1.ConditionDelegated)
	if s.hadDelegate || s.deleted {
		return nil
	}
	s.queued = rc.isQueued(ctx, rc.job)
	if s.queued {
		return nil
	}
	return rc.prepareDelegate(ctx, s)
}

func restoreDelegateStateOf(view delegateView) restoreDelegateState {
	delegate := view.delegate
	reason := cmp.Or(status.ReadyReason(delegate.Status.Conditions), backupsv1alpha1.ReasonProgressing)
	return restoreDelegateState{
		exists:          true,
		started:         awaitsResult(delegate),
		ended:           hasEnded(delegate),
		succeeded:       hasEnded(delegate) && delegate.Status.Phase == backupsv1alpha1.RestoreJobSucceeded,
		abandoned:       isAbandoned(delegate),
		mayHaveWritten:  delegate.Annotations[backupsv1alpha1.AnnotationRunAs] != "",
		reason:          reason,
		progressMessage: view.progressMessage(reason),
	}
}

// prepareDelegate builds the delegate in memory, unless the etcd is busy. It returns a terminal error if the job is
// invalid, or exceeds the limits for descendants.
func (rc *restoreContext) prepareDelegate(ctx context.Context, s *restoreState) error {
	options, err := optionsOf(rc.job)
	if err != nil {
		return err
	}
	reference, err := rc.referenceOf(ctx, rc.job)
	if err != nil {
		return err
	}
	if err := validateRestore(rc.job, reference); err != nil {
		return err
	}
	if rc.rebuild, err = rc.findRebuild(ctx, reference); err != nil {
		return err
	}
	if rc.rebuild != nil {
		return rc.observeRebuild(ctx, s, options, reference)
	}

	app, err := rc.resolveApplication(ctx, rc.job.Namespace, reference.Spec.ApplicationRef.Name)
	if err != nil {
		return err
	}

	if app.usesAncestorsEtcd() {
		s.etcdBusy, err = rc.applyDescendantLimits(ctx, app, options)
		if err != nil {
			return err
		}
		if s.etcdBusy {
			return nil
		}
		// The delegate would wait too, but outside the queue. Any number of delegates could then pass the limits.
		if !options.isDryRun() {
			controlPlane := client.ObjectKeyFromObject(app.controlPlane).String()
			s.otherRestore, err = cozystack.RunningRestore(ctx, rc.Uncached, []string{controlPlane})
			if err != nil || s.otherRestore != "" {
				return err
			}
		}
	}

	sources, err := rc.listSources(ctx, app)
	if err != nil {
		return err
	}
	rc.delegateToCreate, err = newDelegate(rc.job, app, options, reference, sources)
	return err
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

// requesterOf returns the key of the job that a delegate works for. A job counts as a delegate only if it names its
// requester in an annotation, and its own name derives from that annotation.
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
// The delegate's name does not depend on the job's UID. So if a GitOps tool recreates a job, the new delegate has the
// same name. The etcd's history of restores lists that name, and the restore does not run again.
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
			err = r.Uncached.Get(ctx, key, delegate)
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

// referenceOf returns the Backup that a job restores, or nil if that Backup is missing or is not a reference. A
// reference is an application's Backup, which points at a Backup of the etcd.
func (r *restoreJobs) referenceOf(
	ctx context.Context, job *backupsv1alpha1.RestoreJob,
) (*backupsv1alpha1.Backup, error) {
	key := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}
	if !backupsv1alpha1.PossibleName(key.Name) {
		return nil, nil
	}

	// The cached labels identify the Backup of an etcd, which saves a request to the API server.
	cached := apis.Metadata(backupKind)
	isCached := r.Cached.Get(ctx, key, cached) == nil
	if isCached && !hasSourceNamespace(cached) {
		return nil, nil
	}

	backup := &backupsv1alpha1.Backup{}
	if err := r.Uncached.Get(ctx, key, backup); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	if !backupstrategy.KindOf(backup).IsReference() {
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
