package delegation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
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

// keptFailures is how many earlier failed runs of a Plan remain when another one fails.
const keptFailures = 3

// tickSpread is how far apart the runs of one tick can be created. They share a snapshot.
const tickSpread = 5 * time.Minute

type backupJobs struct{ *Controllers }

func (c *Controllers) backupJobsOfClass(ctx context.Context, class client.Object) []reconcile.Request {
	return enqueue.Matching(ctx, c, &backupsv1alpha1.BackupJobList{}, func(j *backupsv1alpha1.BackupJob) bool {
		return j.Spec.BackupClassName == class.GetName() && backupstrategy.IsKubernetesApplication(j.Spec.ApplicationRef)
	})
}

// Started returns a job and the driver that started it, or nil if it is not this controller's to run. The Cozystack guard calls it too.
func (r backupJobs) Started(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.JobOwner) {
	job := &backupsv1alpha1.BackupJob{}
	if r.Get(ctx, key, job) != nil || !backupstrategy.IsKubernetesApplication(job.Spec.ApplicationRef) ||
		meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) == nil && !r.routes(ctx, job.Spec.BackupClassName) {
		return nil, cozystack.Unclaimed
	}
	return job, cozystack.BackupJobOwner(job)
}

// Reconcile implements reconcile.Reconciler.
func (r backupJobs) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	before, owner := r.Started(ctx, req.NamespacedName)
	if before == nil || owner == cozystack.Finished || owner == cozystack.OtherDriver {
		return reconcile.Result{}, nil
	}
	job := before.(*backupsv1alpha1.BackupJob).DeepCopy()
	s := &job.Status
	status.Conditions{List: &s.Conditions, Generation: job.Generation}.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionTrue,
		backupsv1alpha1.ReasonDelegated, "the class backs up the application through its etcd")
	p, err := r.step(ctx, job)
	err = r.record(job, statemachine.Status{
		Phase: (*string)(&s.Phase), StartedAt: &s.StartedAt, CompletedAt: &s.CompletedAt, Message: &s.Message, Conditions: &s.Conditions,
	}, p, err)
	if s.Phase == backupsv1alpha1.BackupJobFailed {
		err = r.deleteEarlierFailures(ctx, job)
	}
	_, patchErr := status.Patch(ctx, r, before, job)
	return requeue(p.recheck, errors.Join(err, patchErr))
}

func (r backupJobs) step(ctx context.Context, job *backupsv1alpha1.BackupJob) (progress, error) {
	existing := apis.Metadata(backupKind)
	if r.Metadata.Get(ctx, client.ObjectKeyFromObject(job), existing) == nil {
		if existing.Annotations[backupsv1alpha1.AnnotationRequesterUID] == string(job.UID) {
			return stored(job), nil
		}
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonBackupExists,
			"Backup %q already exists, and is never overwritten: create a BackupJob with another name", job.Name)
	}
	a, err := r.resolve(ctx, job.Namespace, job.Spec.ApplicationRef.Name)
	if err != nil {
		return progress{}, err
	}
	delegate, notBefore, err := r.delegateFor(ctx, job, a)
	if wait := notBefore.Sub(r.Now()); err != nil || wait > 0 {
		return progress{pending, backupsv1alpha1.ReasonRateLimited, fmt.Sprintf("the descendants of %s share one snapshot in %s. The next is at %s",
			a.etcd.Namespace, duration.HumanDuration(a.interval), notBefore.UTC().Format(time.RFC3339)), wait}, err
	}
	found, err := r.fetch(ctx, client.ObjectKeyFromObject(delegate), delegate)
	if err == nil && !found {
		err = client.IgnoreAlreadyExists(r.Create(ctx, delegate))
	}
	if err != nil {
		return progress{}, err
	}
	return r.follow(ctx, job, delegate, a)
}

// delegateFor returns the job that takes the snapshot, and from when it may be created. A run of a Plan joins the same run of the Plan's
// delegate.
func (r backupJobs) delegateFor(
	ctx context.Context, job *backupsv1alpha1.BackupJob, a application,
) (_ *backupsv1alpha1.BackupJob, notBefore time.Time, _ error) {
	if a.shared != nil {
		return r.sharedRun(ctx, job, a)
	}
	own := &backupsv1alpha1.BackupJob{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: job.Namespace, Name: backupsv1alpha1.DelegateName(string(job.UID)),
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(job, backupsv1alpha1.GroupVersion.WithKind("BackupJob"))},
		},
		Spec: backupsv1alpha1.BackupJobSpec{ApplicationRef: a.etcdRef(), BackupClassName: job.Spec.BackupClassName},
	}
	begun := r.Get(ctx, client.ObjectKeyFromObject(own), own) == nil // before the Plan had its delegate
	if ref := job.Spec.PlanRef; ref != nil && !begun && strings.HasPrefix(job.Name, ref.Name+"-") {
		plan, err := r.delegateOf(ctx, job.Namespace, ref.Name)
		if err != nil || equality.Semantic.DeepEqual(plan.Spec.ApplicationRef, a.etcdRef()) {
			return cron.NewJob(plan, plan.Name+strings.TrimPrefix(job.Name, ref.Name)), notBefore, err
		}
	}
	return own, notBefore, nil
}

// sharedRun returns the one run of an interval that all descendants share, or that of the next if it began before the job was created.
// It is named like an extra base, so it expires with the owner's scheduled Backups and displaces none.
func (r backupJobs) sharedRun(
	ctx context.Context, job *backupsv1alpha1.BackupJob, a application,
) (*backupsv1alpha1.BackupJob, time.Time, error) {
	start := job.CreationTimestamp.Truncate(a.interval)
	run := cron.NewJob(a.shared, expiry.SharedRunName(a.shared.Name, start))
	found, err := r.fetch(ctx, client.ObjectKeyFromObject(run), run)
	if age := job.CreationTimestamp.Sub(run.CreationTimestamp.Time); found && age > 0 && (job.Spec.PlanRef == nil || age > tickSpread) {
		start = start.Add(a.interval)
	}
	return cron.NewJob(a.shared, expiry.SharedRunName(a.shared.Name, start)), start, err
}

func (r backupJobs) follow(ctx context.Context, job, delegate *backupsv1alpha1.BackupJob, a application) (progress, error) {
	reason, message := cmp.Or(status.ReadyReason(delegate.Status.Conditions), backupsv1alpha1.ReasonProgressing), delegate.Status.Message
	if a.shared != nil {
		message = cmp.Or(strings.TrimSuffix(summaries[reason], ". "), "its owner, "+a.etcd.Namespace+", can see the details")
	}
	switch {
	case !delegate.Status.Phase.Terminal():
		phase := running
		if delegate.Status.StartedAt == nil { // a hand-back waits for running jobs, and lets none start
			phase = pending
		}
		return progress{phase, reason, "backing up the etcd: " + cmp.Or(message, "starting"), poll}, nil
	case delegate.Status.BackupRef == nil:
		return progress{}, fault.Terminalf(reason, "the etcd was not backed up: %s", message)
	}
	sources, err := r.sources(ctx, a)
	source := first(sources, func(b *backupsv1alpha1.Backup) bool { return b.Name == delegate.Status.BackupRef.Name })
	if source == nil {
		return progress{}, cmp.Or(err, fault.Terminalf(backupsv1alpha1.ReasonControlPlaneNotInBackup,
			"the snapshot does not record the control plane of application %q: create another BackupJob", a.Name))
	}
	if !a.canRestore(source) {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonBackupNotReady,
			"the snapshot is damaged, or application %q is half restored. Complete any unfinished restore, and create another BackupJob", a.Name)
	}
	reference := newReference(a, source)
	reference.Name, reference.Spec.PlanRef = job.Name, job.Spec.PlanRef
	reference.Annotations = map[string]string{backupsv1alpha1.AnnotationRequesterUID: string(job.UID)}
	if err := r.Create(ctx, reference); err != nil {
		return progress{running, backupsv1alpha1.ReasonProgressing, "creating the Backup", poll}, client.IgnoreAlreadyExists(err)
	}
	return stored(job), nil
}

func stored(job *backupsv1alpha1.BackupJob) progress {
	job.Status.BackupRef = &corev1.LocalObjectReference{Name: job.Name}
	return progress{phase: succeeded, reason: backupsv1alpha1.ReasonSucceeded, message: fmt.Sprintf("stored as Backup %q", job.Name)}
}

// deleteEarlierFailures bounds the failed runs of a Plan. Cozystack schedules them even while the Plan is not delegated.
func (r backupJobs) deleteEarlierFailures(ctx context.Context, job *backupsv1alpha1.BackupJob) error {
	plan, list := metav1.GetControllerOf(job), &backupsv1alpha1.BackupJobList{}
	if plan == nil || job.Spec.PlanRef == nil {
		return nil
	}
	err := r.Reader.List(ctx, list, client.InNamespace(job.Namespace))
	failures := slices.DeleteFunc(list.Items, func(j backupsv1alpha1.BackupJob) bool {
		return j.Status.Phase != backupsv1alpha1.BackupJobFailed || !metav1.IsControlledBy(&j, &metav1.ObjectMeta{UID: plan.UID})
	})
	for i := range len(failures) - keptFailures { // the names of runs sort by time
		err = errors.Join(err, r.delete(ctx, &failures[i]))
	}
	return err
}
