package stockdriver

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// job is what a BackupJob and a RestoreJob have in common.
type job struct {
	client.Object
	startedAt, completedAt **metav1.Time
	message                *string
	conditions             *[]metav1.Condition
	setPhase               func(string)
	failed                 string // the reason of Ready
}

const (
	running   = "Running"
	succeeded = "Succeeded"
	failed    = "Failed"
)

func backupJob(j *backupsv1alpha1.BackupJob) job {
	s := &j.Status
	return job{
		j, &s.StartedAt, &s.CompletedAt, &s.Message, &s.Conditions,
		func(p string) { s.Phase = backupsv1alpha1.BackupJobPhase(p) }, "BackupFailed",
	}
}

func restoreJob(j *backupsv1alpha1.RestoreJob) job {
	s := &j.Status
	return job{
		j, &s.StartedAt, &s.CompletedAt, &s.Message, &s.Conditions,
		func(p string) { s.Phase = backupsv1alpha1.RestoreJobPhase(p) }, "RestoreFailed",
	}
}

// These errors end a reconcile without completing the job. Any other error is retried with back-off.
type (
	waiting struct{ reason, message string }
	failure struct{ error }
)

func (w waiting) Error() string { return w.message }

var errRequeue = errors.New("requeue")

// settle writes the result of a reconcile to the job's status.
func (d *Driver) settle(ctx context.Context, j job, err error) (reconcile.Result, error) {
	var wait waiting
	var fail failure
	switch {
	case errors.As(err, &wait):
		if *j.startedAt != nil {
			j.setPhase(running)
		}
		j.ready(metav1.ConditionFalse, wait.reason, wait.message)
		err = d.client.Status().Update(ctx, j.Object)
	case errors.As(err, &fail):
		*j.message = fail.Error()
		j.ready(metav1.ConditionFalse, j.failed, fail.Error())
		return reconcile.Result{}, d.end(ctx, j, failed)
	case errors.Is(err, errRequeue):
		err = nil
	default:
		return reconcile.Result{}, err
	}
	return reconcile.Result{RequeueAfter: d.opts.Poll}, err
}

func (j job) ready(status metav1.ConditionStatus, reason, message string) {
	meta.SetStatusCondition(j.conditions, metav1.Condition{
		Type:    backupsv1alpha1.ConditionReady,
		Status:  status,
		Reason:  reason,
		Message: message,
	})
}

func (d *Driver) end(ctx context.Context, j job, phase string) error {
	now := metav1.Now()
	*j.completedAt = &now
	j.setPhase(phase)
	return d.write(ctx, j.Object, End, func() error { return d.client.Status().Update(ctx, j.Object) })
}

// begin runs first in every reconcile. It copies the credentials, checks the kind of application, and only then sets
// the start time.
func (d *Driver) begin(ctx context.Context, j job, application, strategy corev1.TypedLocalObjectReference) error {
	copyCredentials := func() error { return d.copyCredentials(ctx, j.GetNamespace()) }
	if err := d.write(ctx, j.Object, Credentials, copyCredentials); err != nil {
		return err
	}
	if backupstrategy.IsEtcdStrategy(strategy) && application.Kind != backupsv1alpha1.EtcdApplicationKind {
		return failure{errors.New("the Etcd strategy supports only the kind Etcd")}
	}
	if *j.startedAt != nil {
		return nil
	}
	before := j.DeepCopyObject().(client.Object)
	now := metav1.Now()
	*j.startedAt = &now
	if _, restore := j.Object.(*backupsv1alpha1.RestoreJob); restore {
		j.setPhase(running)
	}
	patchStatus := func() error { return d.client.Status().Patch(ctx, j.Object, client.MergeFrom(before)) }
	if err := d.write(ctx, j.Object, Begin, patchStatus); err != nil {
		return err
	}
	return errRequeue
}

// finalize adds the driver's finalizer to an object, or removes it if the object is being deleted.
func (d *Driver) finalize(ctx context.Context, o client.Object) (deleted bool, err error) {
	deleted = !o.GetDeletionTimestamp().IsZero()
	var changed bool
	if deleted {
		changed = controllerutil.RemoveFinalizer(o, backupsv1alpha1.CozystackCleanupFinalizer)
		changed = controllerutil.RemoveFinalizer(o, backupsv1alpha1.CozystackVeleroCleanupFinalizer) || changed
	} else {
		changed = controllerutil.AddFinalizer(o, backupsv1alpha1.CozystackCleanupFinalizer)
	}
	if !changed {
		return deleted, nil
	}
	return deleted, client.IgnoreNotFound(d.write(ctx, o, Finalizer, func() error { return d.client.Update(ctx, o) }))
}
