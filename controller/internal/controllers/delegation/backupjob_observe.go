package delegation

import (
	"cmp"
	"context"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// tickSpread is how much later than a shared snapshot a scheduled run may be created, and still use that snapshot.
// Several Plans may have the same schedule, but their runs are not created at the same instant.
const tickSpread = 5 * time.Minute

// backupState is the observed state of a BackupJob. Reading stops at the first fact that decides the next step, so the
// fields after that fact stay empty.
type backupState struct {
	jobState
	now time.Time
	// name is the name of the job, and of its Backup.
	name        string
	application string
	// owner says which driver has started the job. For a finished job it is cozystack.Finished.
	owner cozystack.JobOwner
	// responsible reports that the job backs up a Kubernetes application through its etcd.
	responsible bool

	backupExists bool
	// backupOwned reports that the existing Backup was created for this job.
	backupOwned bool

	// ancestor is the namespace of the etcd, if that etcd belongs to another tenant. The job's tenant is then called a
	// descendant.
	ancestor         string
	snapshotInterval time.Duration
	// notBefore is the earliest time to create the delegate, which is the job that takes the snapshot. It is zero if
	// there is no such limit.
	notBefore time.Time

	delegate backupDelegateState

	// sourceFound reports that the delegate's Backup records the application's control plane.
	sourceFound bool
	// sourceRestorable reports that this Backup has a complete state of the application.
	sourceRestorable bool
}

// backupDelegateState is the observed state of the job that takes the snapshot.
type backupDelegateState struct {
	exists    bool
	started   bool
	ended     bool
	hasBackup bool
	reason    string
	// message is what the application may see of the delegate's message.
	message string
}

// observe reads the state of a job. With an error, it returns what it has read so far.
func (r *backupJobs) observe(ctx context.Context, job *backupsv1alpha1.BackupJob) (backupState, *backupContext, error) {
	rc := &backupContext{backupJobs: r, job: job}
	s := backupState{
		jobState:    r.observeJob(job, job.Status.Conditions),
		now:         r.Now(),
		name:        job.Name,
		application: job.Spec.ApplicationRef.Name,
		owner:       cozystack.BackupJobOwner(job),
		responsible: r.isResponsibleFor(ctx, job),
	}
	if s.isUnrelated() || s.isFinished() || s.belongsToOtherDriver() {
		return s, rc, nil
	}

	existing := apis.Metadata(backupKind)
	s.backupExists = r.Cached.Get(ctx, client.ObjectKeyFromObject(job), existing) == nil
	if s.backupExists {
		s.backupOwned = requestedBy(existing, job)
		return s, rc, nil
	}

	var err error
	s.refusal, err = splitRefusal(rc.observeDelegate(ctx, &s))
	return s, rc, err
}

// isResponsibleFor reports whether a job backs up a Kubernetes application through its etcd.
func (r *backupJobs) isResponsibleFor(ctx context.Context, job *backupsv1alpha1.BackupJob) bool {
	if !backupstrategy.IsKubernetesApplication(job.Spec.ApplicationRef) {
		return false
	}
	// A job that this controller has claimed stays with it, even if the class changes afterwards.
	claimed := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil
	return claimed || r.classUsesEtcdStrategy(ctx, job.Spec.BackupClassName)
}

// observeDelegate finds the application's etcd, the job that takes its snapshot, and the Backup of that job.
func (rc *backupContext) observeDelegate(ctx context.Context, s *backupState) error {
	var err error
	rc.app, err = rc.resolveApplication(ctx, rc.job.Namespace, s.application)
	if err != nil {
		return err
	}
	if rc.app.usesAncestorsEtcd() {
		s.ancestor = rc.app.etcd.Namespace
		s.snapshotInterval = rc.app.snapshotInterval
	}

	rc.delegate, s.notBefore, err = rc.delegateFor(ctx, rc.job, rc.app)
	if err != nil {
		return err
	}
	if s.isRateLimited() {
		return nil
	}

	exists, err := rc.getConfirmingMiss(ctx, client.ObjectKeyFromObject(rc.delegate), rc.delegate)
	if err != nil {
		return err
	}
	s.delegate = backupDelegateStateOf(rc.delegate, rc.app)
	s.delegate.exists = exists
	if !s.delegate.ended || !s.delegate.hasBackup {
		return nil
	}
	return rc.observeSource(ctx, s)
}

func backupDelegateStateOf(delegate *backupsv1alpha1.BackupJob, app application) backupDelegateState {
	state := backupDelegateState{
		started:   delegate.Status.StartedAt != nil,
		ended:     delegate.Status.Phase.Terminal(),
		hasBackup: delegate.Status.BackupRef != nil,
		reason:    cmp.Or(status.ReadyReason(delegate.Status.Conditions), backupsv1alpha1.ReasonProgressing),
		message:   delegate.Status.Message,
	}
	if app.usesAncestorsEtcd() {
		// A descendant must not see the delegate's own message.
		summary := strings.TrimSuffix(descendantSummaries[state.reason], ". ")
		state.message = cmp.Or(summary, "its owner, "+app.etcd.Namespace+", can see the details")
	}
	return state
}

// observeSource looks for the delegate's Backup among the Backups that the application may use.
func (rc *backupContext) observeSource(ctx context.Context, s *backupState) error {
	sources, err := rc.listSources(ctx, rc.app)
	if err != nil {
		return err
	}
	name := rc.delegate.Status.BackupRef.Name
	rc.source = findBackup(sources, func(b *backupsv1alpha1.Backup) bool { return b.Name == name })
	s.sourceFound = rc.source != nil
	s.sourceRestorable = s.sourceFound && rc.app.canRestore(rc.source)
	return nil
}

// delegateFor returns the job that takes the snapshot. That job may not exist yet. The second result is the earliest
// time to create it, or zero if there is no such limit.
func (r *backupJobs) delegateFor(
	ctx context.Context, job *backupsv1alpha1.BackupJob, app application,
) (*backupsv1alpha1.BackupJob, time.Time, error) {
	if app.usesAncestorsEtcd() {
		return r.sharedRun(ctx, job, app)
	}
	delegate, err := r.delegateOnOwnEtcd(ctx, job, app)
	return delegate, time.Time{}, err
}

// delegateOnOwnEtcd returns the delegate for an etcd in the job's own namespace. The application's Plan has a delegate
// too: a Plan for the etcd. A scheduled job uses that Plan's run for the same time. Any other job gets a dedicated
// delegate.
func (r *backupJobs) delegateOnOwnEtcd(
	ctx context.Context, job *backupsv1alpha1.BackupJob, app application,
) (*backupsv1alpha1.BackupJob, error) {
	owner := metav1.NewControllerRef(job, backupsv1alpha1.GroupVersion.WithKind("BackupJob"))
	dedicated := &backupsv1alpha1.BackupJob{
		Namespace:       job.Namespace,
		Name:            backupsv1alpha1.DelegateName(string(job.UID)),
		OwnerReferences: []metav1.OwnerReference{*owner},
		Spec:            backupsv1alpha1.BackupJobSpec{ApplicationRef: app.etcdRef(), BackupClassName: job.Spec.BackupClassName},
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
	// A Plan delegate that does not exist has an empty spec, and so is not for this etcd either.
	planIsForThisEtcd := equality.Semantic.DeepEqual(etcdPlan.Spec.ApplicationRef, app.etcdRef())
	if !planIsForThisEtcd {
		return dedicated, nil
	}
	// A run's name is that of its Plan, followed by the scheduled time.
	tickSuffix := strings.TrimPrefix(job.Name, planRef.Name)
	return cron.NewJob(etcdPlan, etcdPlan.Name+tickSuffix), nil
}

// sharedRun returns the job that takes the snapshot for all descendants, and the start of its interval. Usually this is
// the interval in which the given job was created. If the snapshot of that interval is too old for the job, sharedRun
// uses the next interval.
//
// A change log starts from an unscheduled snapshot, and the shared run is named like such a snapshot. So its Backup
// expires with the ancestor's scheduled Backups, and displaces none of them.
func (r *backupJobs) sharedRun(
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
	return cron.NewJob(plan, retentionpolicy.SharedRunName(plan.Name, intervalStart))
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
