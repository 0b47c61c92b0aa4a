package backupjob

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs;backupclasses;restorejobs,verbs=get;list;watch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch
// +kubebuilder:rbac:groups=strategy.backups.cozystack.io,resources=etcds,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters;etcdmembers;etcdsnapshots,verbs=get;list;watch
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get;list;watch
// +kubebuilder:rbac:groups=apps.cozystack.io,resources=etcds,verbs=get
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get

// observation is the observed state, and the objects behind it that the actions need.
type observation struct {
	state Observed
	// entry is the BackupClass entry that matches the job's application.
	entry       backupsv1alpha1.BackupClassStrategy
	strategy    *strategyv1alpha1.Etcd
	destination backupstrategy.Destination
	// rawCluster is the complete EtcdCluster. cluster has only those of its fields that our API type knows.
	rawCluster *unstructured.Unstructured
	cluster    *etcdv1alpha2.EtcdCluster
	members    []etcdv1alpha2.EtcdMember
	lock       *lock.Lock
	snapshot   *etcdv1alpha2.EtcdSnapshot
	// transferred describes the Backup that a transfer has created.
	transferred backupstrategy.BackupRequest
	// secrets reads from the API server, but reuses the Secrets that another job has just read.
	secrets *credentials.CachedReader
}

// observe reads the state of a job. After an error, it also returns the facts that it has read until then.
func (r *Reconciler) observe(ctx context.Context, job *backupsv1alpha1.BackupJob) (observation, error) {
	now := r.Now()
	o := observation{
		state: Observed{
			Now:    now,
			Limits: r.limits(),
			Job:    jobFacts(job),
			Application: ApplicationFacts{
				Name:      job.Spec.ApplicationRef.Name,
				Supported: backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef),
			},
			Snapshot: SnapshotFacts{Name: backupstrategy.SnapshotName(job)},
			Backup:   BackupFacts{Name: job.Name},
		},
		secrets: r.secretCache.NewReader(r.Uncached, job.CreationTimestamp.Time, now),
	}

	// No further fact can affect the decision about an ignored or succeeded job. A failed job is still observed,
	// because it may have to delete or release its snapshot.
	ignored := !o.state.Application.Supported || o.state.Job.Deleting
	if ignored || job.Status.Phase == backupsv1alpha1.BackupJobSucceeded {
		return o, nil
	}

	var err error
	if o.state.started() {
		err = r.observeStartedJob(ctx, job, &o)
	} else {
		err = r.observePendingJob(ctx, job, &o)
	}
	return o, err
}

// observePendingJob reads what decides whether a job may start. It reads only caches.
func (r *Reconciler) observePendingJob(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	if !job.Status.Phase.Terminal() {
		if err := r.observeLock(ctx, job, o); err != nil {
			return err
		}
	}
	if err := r.observeClass(ctx, job, o); err != nil {
		return err
	}
	if o.state.Resolution.State != Resolved {
		return nil
	}
	return r.observeWindow(ctx, job, o)
}

// observeStartedJob reads a job's snapshot and Backup. If the snapshot has yet to be created, it also reads what the
// job needs for that.
func (r *Reconciler) observeStartedJob(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	r.observeTransfer(job, o)
	if o.state.hasTransfer() {
		return nil
	}
	if err := r.observeSnapshot(ctx, job, o); err != nil {
		return err
	}
	if err := r.observeBackup(ctx, job, o); err != nil {
		return err
	}
	if o.state.hasSnapshot() || job.Status.Phase.Terminal() {
		return nil
	}

	if err := r.observeClass(ctx, job, o); err != nil {
		return err
	}
	if o.state.Resolution.State != Resolved {
		return nil
	}
	return r.observePreconditions(ctx, job, o)
}

// observePreconditions reads what a started job needs to create its snapshot. It stops at the first precondition that
// does not hold.
func (r *Reconciler) observePreconditions(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	if err := r.observeApplication(ctx, job, o); err != nil {
		return err
	}
	if !o.state.hasSourceAndDestination() {
		return nil
	}

	if err := r.observeMembers(ctx, o); err != nil {
		return err
	}
	if o.state.lacksQuorum() {
		return nil
	}

	if err := r.observeQueue(ctx, job, o); err != nil {
		return err
	}
	if o.state.Queue.Ahead != "" || o.state.slotsFull() {
		return nil
	}

	if err := r.observeCredentials(ctx, job, o); err != nil {
		return err
	}
	if o.state.Credentials.State != CredentialsUsable {
		return nil
	}
	return observeRootPassword(ctx, job, o)
}

func jobFacts(job *backupsv1alpha1.BackupJob) JobFacts {
	facts := JobFacts{
		Deleting:  !job.DeletionTimestamp.IsZero(),
		Phase:     job.Status.Phase,
		CreatedAt: job.CreationTimestamp.Time,
		// Only this controller writes the condition Resolved. Any driver may write Ready and Reconciling.
		Claimed:  meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil,
		FromPlan: job.Spec.PlanRef != nil,
		Blocker:  "no blocker was found",
	}
	if job.Status.StartedAt != nil {
		facts.StartedAt = job.Status.StartedAt.Time
	}
	ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready != nil && !job.Status.Phase.Terminal() {
		facts.Blocker = ready.Reason + ": " + ready.Message
	}
	return facts
}

// observeClass looks up the job's BackupClass, the entry for its application, and the strategy of that entry.
func (r *Reconciler) observeClass(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	facts := &o.state.Resolution
	facts.Class = job.Spec.BackupClassName
	if !isValidName(facts.Class) {
		facts.State = ClassMissing
		facts.InvalidName = true
		return nil
	}
	class := &backupsv1alpha1.BackupClass{}
	if err := r.Get(ctx, client.ObjectKey{Name: facts.Class}, class); err != nil {
		facts.State = ClassMissing
		return wrapUnlessNotFound(err, "read BackupClass %q", facts.Class)
	}

	entry, err := backupstrategy.Resolve(class, job.Spec.ApplicationRef)
	if err != nil {
		facts.State = NoEntry
		facts.Message = err.Error()
		return nil //nolint:nilerr // a missing entry is observed state, not a read error
	}
	o.entry = entry
	return r.observeStrategy(ctx, o)
}

// observeStrategy reads the strategy that the BackupClass entry names.
func (r *Reconciler) observeStrategy(ctx context.Context, o *observation) error {
	facts := &o.state.Resolution
	ref := o.entry.StrategyRef
	facts.Strategy = ref.Name
	if !backupstrategy.IsEtcdStrategy(ref) {
		facts.State = UnsupportedStrategy
		facts.Kind = fmt.Sprintf("kind %q of group %q", ref.Kind, ptr.Deref(ref.APIGroup, ""))
		return nil
	}
	if !isValidName(ref.Name) {
		facts.State = StrategyMissing
		facts.InvalidName = true
		return nil
	}

	strategy := &strategyv1alpha1.Etcd{}
	if err := r.Get(ctx, client.ObjectKey{Name: ref.Name}, strategy); err != nil {
		facts.State = StrategyMissing
		return wrapUnlessNotFound(err, "read Etcd strategy %q", ref.Name)
	}
	facts.State = Resolved
	o.strategy = strategy
	return nil
}

// isValidName reports whether a BackupClass or a strategy can have this name.
func isValidName(name string) bool {
	return len(validation.IsDNS1123Subdomain(name)) == 0
}

// wrapUnlessNotFound returns nil for a NotFound error, and adds context to any other. err must not be nil.
func wrapUnlessNotFound(err error, format string, args ...any) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf(format+": %w", append(args, err)...)
}

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans,verbs=get;list;watch

// observeWindow finds the start time of a Plan's run. Runs that are due at the same time are spread over the period
// schedule.window. The job applies this delay, and not the Plan, so that it also covers the runs that Cozystack's
// controller creates.
func (r *Reconciler) observeWindow(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	if !o.state.Job.FromPlan {
		return nil
	}
	if start, followsRestore := retentionpolicy.StartOfRestoredRun(job.Name, job.Spec.PlanRef.Name); followsRestore {
		o.state.Job.NotBefore = start
		o.state.Job.FollowsRestore = true
		return nil
	}
	// The job that takes a base is not a scheduled run, so it does not wait for the window.
	if retentionpolicy.IsBaseName(job.Name) {
		return nil
	}
	planName := job.Spec.PlanRef.Name
	if !backupsv1alpha1.PossibleName(planName) {
		return nil
	}

	plan := &backupsv1alpha1.Plan{}
	if err := r.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: planName}, plan); err != nil {
		return wrapUnlessNotFound(err, "read Plan %q", planName)
	}
	// Invalid parameters do not block a backup. The strategy's Ready condition reports them.
	if schedule, err := backupstrategy.ParseSchedule(o.entry.Parameters, plan.Annotations); err == nil {
		o.state.Job.NotBefore = cron.StartTime(plan, job.CreationTimestamp.Time, schedule.Window)
	}
	return nil
}

// observeQueue counts the slots that other snapshots take, and finds the job's position in the queue for the lock.
func (r *Reconciler) observeQueue(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	// Invalid parameters do not block a backup. The strategy's Ready condition reports them.
	if schedule, err := backupstrategy.ParseSchedule(o.entry.Parameters, nil); err == nil && schedule.MaxRunning > 0 {
		o.state.Limits.MaxPerStore = schedule.MaxRunning
		o.state.Queue.Store = o.destination.Endpoint
	}
	if err := r.countSlots(ctx, snapshotKey(job, o), &o.state); err != nil {
		return err
	}
	return r.observeLock(ctx, job, o)
}
