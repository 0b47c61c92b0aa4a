package delegation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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

type restoreJobs struct{ *Controllers }

func requesterOf(delegate client.Object) (key client.ObjectKey, ok bool) {
	key.Namespace, key.Name, ok = strings.Cut(delegate.GetAnnotations()[backupsv1alpha1.AnnotationRequester], "/")
	return key, ok && delegate.GetName() == backupsv1alpha1.DelegateName(key.String())
}

func requestedBy(delegate, job client.Object) bool {
	return delegate.GetAnnotations()[backupsv1alpha1.AnnotationRequesterUID] == string(job.GetUID())
}

// delegateKeys returns where a job's delegate can be. Its name does not depend on the job's UID, so the etcd's history refuses a job that
// Git has recreated.
func (c *Controllers) delegateKeys(ctx context.Context, job client.Object) ([]client.ObjectKey, error) {
	name := backupsv1alpha1.DelegateName(client.ObjectKeyFromObject(job).String())
	ancestor, err := c.ancestorOf(ctx, job.GetNamespace())
	return slices.Compact([]client.ObjectKey{
		{Namespace: cmp.Or(ancestor, job.GetNamespace()), Name: name}, {Namespace: job.GetNamespace(), Name: name},
	}), err
}

// relatedRestoreJobs returns a job, and its requester or its delegate.
func (c *Controllers) relatedRestoreJobs(ctx context.Context, o client.Object) (requests []reconcile.Request) {
	var keys []client.ObjectKey
	if requester, ok := requesterOf(o); ok {
		keys = append(keys, requester)
	} else if o.(*backupsv1alpha1.RestoreJob).IsDelegated() {
		keys, _ = c.delegateKeys(ctx, o) // without the namespace, the delegate is deleted at its own next event
	}
	for _, key := range append(keys, client.ObjectKeyFromObject(o)) {
		requests = append(requests, reconcile.Request{NamespacedName: key})
	}
	return requests
}

// referenceOf returns the Backup of a job if that is a reference, or nil.
func (r *restoreJobs) referenceOf(ctx context.Context, job *backupsv1alpha1.RestoreJob) (*backupsv1alpha1.Backup, error) {
	key, cached := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}, apis.Metadata(backupKind)
	if !backupsv1alpha1.PossibleName(key.Name) || r.Metadata.Get(ctx, key, cached) == nil && len(sourceNamespace(cached)) == 0 {
		return nil, nil
	}
	b := &backupsv1alpha1.Backup{}
	if err := r.Reader.Get(ctx, key, b); err != nil || !backupstrategy.IsReference(b) {
		return nil, client.IgnoreNotFound(err)
	}
	return b, nil
}

// isNew reports whether a job is for this controller, which has not claimed it yet.
func (r *restoreJobs) isNew(ctx context.Context, job *backupsv1alpha1.RestoreJob) (bool, error) {
	if job.IsDelegated() || cozystack.RestoreJobOwner(job) != cozystack.Unclaimed {
		return false, nil
	}
	reference, err := r.referenceOf(ctx, job)
	return reference != nil, err
}

// Started returns a job that the Cozystack guard has to check before it gets a delegate, or nil.
func (r *restoreJobs) Started(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.JobOwner) {
	job := &backupsv1alpha1.RestoreJob{}
	if err := r.Get(ctx, key, job); err != nil {
		return nil, cozystack.Unclaimed
	}
	if awaitsDelegate(job) {
		// Its status may not show the delegate yet. An uninstall waits for the result, so the guard must not hold the job.
		if delegate, _ := r.delegateOfJob(ctx, job); delegate != nil {
			return nil, cozystack.Unclaimed
		}
		return job, cozystack.Unclaimed
	}
	if isNew, err := r.isNew(ctx, job); isNew || err != nil {
		return job, cozystack.Unclaimed
	}
	return nil, cozystack.Unclaimed
}

// Reconcile implements reconcile.Reconciler.
func (r *restoreJobs) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	job := &backupsv1alpha1.RestoreJob{}
	if err := r.Get(ctx, req.NamespacedName, job); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if requester, ok := requesterOf(job); ok {
		return requeue(r.collect(ctx, job, requester))
	}
	if job.IsDelegated() && ended(job) {
		return reconcile.Result{}, r.finish(ctx, job)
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
	if err := r.claim(ctx, job); err != nil {
		return reconcile.Result{}, err
	}
	before := job.DeepCopy()
	p, err := r.step(ctx, job)
	job.ObjectMeta.DeepCopyInto(&before.ObjectMeta) // the step may have added the finalizer
	s := &job.Status
	err = r.record(job, statemachine.Status{
		Phase: (*string)(&s.Phase), StartedAt: &s.StartedAt, CompletedAt: &s.CompletedAt, Message: &s.Message, Conditions: &s.Conditions,
	}, p, err)
	_, patchErr := status.Patch(ctx, r, before, job)
	return requeue(p.recheck, errors.Join(err, patchErr))
}

// ended ignores a final phase that another client has set.
func ended(job *backupsv1alpha1.RestoreJob) bool {
	return job.Status.Phase.Terminal() && !meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionReconciling)
}

func awaitsDelegate(job *backupsv1alpha1.RestoreJob) bool {
	return !ended(job) && job.DeletionTimestamp.IsZero() && meta.IsStatusConditionFalse(job.Status.Conditions, backupsv1alpha1.ConditionDelegated)
}

func conditionsOf(job *backupsv1alpha1.RestoreJob) status.Conditions {
	return status.Conditions{List: &job.Status.Conditions, Generation: job.Generation}
}

// claim sets the condition that keeps the controller of etcds' RestoreJobs from a job, and then the label that does so for Cozystack's.
func (r *restoreJobs) claim(ctx context.Context, job *backupsv1alpha1.RestoreJob) error {
	if before := job.DeepCopy(); !job.IsDelegated() {
		conditionsOf(job).Set(backupsv1alpha1.ConditionDelegated, metav1.ConditionFalse, backupsv1alpha1.ReasonProgressing,
			"no RestoreJob of the etcd has been created")
		if _, err := status.Patch(ctx, r, before, job); err != nil {
			return err
		}
	}
	before := job.DeepCopy()
	metav1.SetMetaDataLabel(&job.ObjectMeta, backupsv1alpha1.LabelDriver, backupsv1alpha1.LabelDriverUs)
	if o, err := optionsOf(job); err == nil && !o.is("dryRun", false) && job.Annotations[backupsv1alpha1.AnnotationRunAs] == "" {
		metav1.SetMetaDataAnnotation(&job.ObjectMeta, backupsv1alpha1.AnnotationRunAs, string(job.UID))
	}
	if equality.Semantic.DeepEqual(before, job) {
		return nil
	}
	return r.Patch(ctx, job, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// delegateOfJob returns the delegate of a job, or nil. For a deleted job it confirms a cache miss, which ends that job.
func (r *restoreJobs) delegateOfJob(ctx context.Context, job *backupsv1alpha1.RestoreJob) (*backupsv1alpha1.RestoreJob, error) {
	keys, err := r.delegateKeys(ctx, job)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		delegate := &backupsv1alpha1.RestoreJob{}
		err := r.Get(ctx, key, delegate)
		if apierrors.IsNotFound(err) && isDeleted(job) {
			err = r.Reader.Get(ctx, key, delegate)
		}
		if client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("read RestoreJob %s: %w", key, err)
		}
		if err == nil && requestedBy(delegate, job) {
			return delegate, nil
		}
	}
	return nil, nil
}

func (r *restoreJobs) step(ctx context.Context, job *backupsv1alpha1.RestoreJob) (progress, error) {
	delegate, err := r.delegateOfJob(ctx, job)
	if err != nil {
		return progress{}, err
	}
	if delegate != nil {
		// A delegate gets its finalizer when it starts. An uninstall does not wait for the jobs that have not started.
		if awaitsResult(delegate) && !isDeleted(job) {
			if err := r.addFinalizer(ctx, job); err != nil {
				return progress{}, err
			}
		}
		return r.follow(ctx, job, delegate)
	}
	if meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionDelegated) {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonAborted, "%s", resultUnknown)
	}
	if isDeleted(job) {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonAborted, "%s", neverStarted)
	}
	if r.isQueued(ctx, job) {
		return progress{pending, backupsv1alpha1.ReasonWaitingForLock, "waiting for earlier RestoreJobs of this namespace", poll}, nil
	}
	return r.start(ctx, job)
}

// start creates the delegate, once the job is valid and within the limits for descendants.
func (r *restoreJobs) start(ctx context.Context, job *backupsv1alpha1.RestoreJob) (progress, error) {
	o, err := optionsOf(job)
	if err != nil {
		return progress{}, err
	}
	reference, a, err := r.applicationOf(ctx, job)
	if err != nil {
		return progress{}, err
	}
	if a.shared != nil {
		if wait, err := r.admit(ctx, a, o); wait.phase != "" || err != nil {
			return wait, err
		}
	}
	sources, err := r.sources(ctx, a)
	if err != nil {
		return progress{}, err
	}
	delegate, err := newDelegate(job, a, o, reference, sources)
	if err != nil {
		return progress{}, err
	}
	err = r.Create(ctx, delegate)
	return progress{pending, backupsv1alpha1.ReasonProgressing, "starting the restore", poll}, client.IgnoreAlreadyExists(err)
}

func (r *restoreJobs) applicationOf(ctx context.Context, job *backupsv1alpha1.RestoreJob) (*backupsv1alpha1.Backup, application, error) {
	var a application
	reference, err := r.referenceOf(ctx, job)
	switch target, original := job.Spec.TargetApplicationRef, job.Annotations[backupsv1alpha1.AnnotationRunAs]; {
	case err != nil:
	case original != "" && original != string(job.UID):
		err = fault.Terminalf(backupsv1alpha1.ReasonJobCopied,
			"this is a copy of a RestoreJob that has run already: to restore again, create one without annotation %s", backupsv1alpha1.AnnotationRunAs)
	case reference == nil:
		err = fault.Terminalf(backupsv1alpha1.ReasonBackupNotFound, "Backup %q has expired or was deleted", job.Spec.BackupRef.Name)
	case target != nil && (!backupstrategy.IsKubernetesApplication(*target) || target.Name != reference.Spec.ApplicationRef.Name):
		err = fault.Terminalf(backupsv1alpha1.ReasonTargetUnsupported,
			"Backup %q restores only application %q: leave out spec.targetApplicationRef", reference.Name, reference.Spec.ApplicationRef.Name)
	default:
		a, err = r.resolve(ctx, job.Namespace, reference.Spec.ApplicationRef.Name)
	}
	return reference, a, err
}
