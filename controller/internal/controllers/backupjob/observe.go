package backupjob

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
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
	state       Observed
	entry       backupsv1alpha1.BackupClassStrategy
	strategy    *strategyv1alpha1.Etcd
	destination backupstrategy.Destination
	rawCluster  *unstructured.Unstructured
	cluster     *etcdv1alpha2.EtcdCluster // the typed subset of rawCluster
	members     []etcdv1alpha2.EtcdMember
	lock        *lock.Lock
	snapshot    *etcdv1alpha2.EtcdSnapshot
	secrets     *credentials.CachedReader
}

// observe reads only what can affect the decision: nothing for a succeeded job, and only caches for one that has not started.
func (r *Reconciler) observe(ctx context.Context, job *backupsv1alpha1.BackupJob) (observation, error) {
	o := observation{state: Observed{Now: r.Now(), Limits: r.limits(), Job: jobFacts(job)}}
	o.secrets = r.secretCache.NewReader(r.APIReader, job.CreationTimestamp.Time, o.state.Now)
	o.state.Snapshot.Name = backupstrategy.SnapshotName(job)
	o.state.Application.Name = job.Spec.ApplicationRef.Name
	o.state.Application.Supported = backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef)
	o.state.Backup.Name = job.Name
	if !o.state.Application.Supported || o.state.Job.Deleting || job.Status.Phase == backupsv1alpha1.BackupJobSucceeded {
		return o, nil
	}
	if !o.state.started() && !job.Status.Phase.Terminal() {
		if err := r.observeLock(ctx, job, &o); err != nil {
			return o, err
		}
	}
	if o.state.started() {
		if err := r.observeChildren(ctx, job, &o); err != nil || o.state.hasSnapshot() || job.Status.Phase.Terminal() {
			return o, err
		}
	}
	if err := r.observeClass(ctx, job, &o); err != nil || o.state.Resolution.State != Resolved {
		return o, err
	}
	if !o.state.started() {
		return o, r.observeWindow(ctx, job, &o)
	}
	return o, r.observePreconditions(ctx, job, &o)
}

// observePreconditions reads what a started job needs to create its snapshot.
func (r *Reconciler) observePreconditions(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	if err := r.observeApplication(ctx, job, o); err != nil || !o.state.hasSourceAndDestination() {
		return err
	}
	if err := r.observeMembers(ctx, job, o); err != nil || !o.state.Cluster.Quorum.CanServe() {
		return err
	}
	if err := r.observeQueue(ctx, job, o); err != nil || o.state.Queue.Ahead != "" || o.state.slotsFull() {
		return err
	}
	if err := r.observeCredentials(ctx, job, o); err != nil || o.state.Credentials.State != CredentialsUsable {
		return err
	}
	return observeRootPassword(ctx, job, o)
}

func jobFacts(job *backupsv1alpha1.BackupJob) JobFacts {
	f := JobFacts{
		FromPlan: job.Spec.PlanRef != nil, CreatedAt: job.CreationTimestamp.Time, Deleting: !job.DeletionTimestamp.IsZero(),
		Phase: job.Status.Phase, Blocker: "no blocker was found",
	}
	if job.Status.StartedAt != nil {
		f.StartedAt = job.Status.StartedAt.Time
	}
	// Any driver may write Ready and Reconciling, but only this one writes Resolved.
	f.Claimed = meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil
	if c := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil && !job.Status.Phase.Terminal() {
		f.Blocker = c.Reason + ": " + c.Message
	}
	return f
}

// observeChildren reads the job's snapshot and Backup. A missing snapshot fails the job, and the caches of jobs and snapshots are
// independent, so a cache miss for a requested snapshot is confirmed with the API server.
func (r *Reconciler) observeChildren(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	f := &o.state.Snapshot
	f.Requested = meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionSnapshotStored) != nil
	key := client.ObjectKey{Namespace: job.Namespace, Name: f.Name}
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	err := r.Get(ctx, key, snapshot)
	if apierrors.IsNotFound(err) && f.Requested && !job.Status.Phase.Terminal() {
		err = r.APIReader.Get(ctx, key, snapshot)
	}
	switch {
	case err == nil:
		o.snapshot = snapshot
		observeSnapshot(job, snapshot, f)
		if f.Owned && !job.Status.Phase.Terminal() && snapshots.NeedsDiagnosis(snapshot, o.state.Now) {
			f.Detail += r.snapshotManager(o).Diagnose(ctx, snapshot, r.currentDestination(ctx, job), o.state.Now)
			f.Phase = snapshot.Status.Phase
			if err := r.observeSnapshotSource(ctx, job, o); err != nil {
				return err
			}
		}
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read EtcdSnapshot %s: %w", key, err)
	}
	backup, err := r.backup(ctx, client.ObjectKeyFromObject(job))
	switch {
	case err == nil:
		o.state.Backup.Exists = true
		o.state.Backup.Owned = snapshots.IsBackupOf(backup, f.Name)
		o.state.Backup.Ready = backup.Status.Phase == backupsv1alpha1.BackupReady
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read Backup %s/%s: %w", job.Namespace, job.Name, err)
	}
	return nil
}

// backup reads a job's Backup. It checks the metadata cache first, so that a missing Backup costs no API call.
func (r *Reconciler) backup(ctx context.Context, key client.ObjectKey) (*backupsv1alpha1.Backup, error) {
	known, backup := apis.Metadata(backupsv1alpha1.GroupVersion.WithKind("Backup")), &backupsv1alpha1.Backup{}
	if err := r.Backups.Get(ctx, key, known); err != nil {
		return nil, err
	}
	return backup, r.APIReader.Get(ctx, key, backup)
}

// currentDestination returns the destination that the class yields now. If that is unknown it is empty, and matches no snapshot.
func (r *Reconciler) currentDestination(ctx context.Context, job *backupsv1alpha1.BackupJob) backupstrategy.Destination {
	var now observation
	if r.observeClass(ctx, job, &now) != nil || now.state.Resolution.State != Resolved || r.observeApplication(ctx, job, &now) != nil ||
		now.state.Destination != nil {
		return backupstrategy.Destination{}
	}
	return now.destination
}

func observeSnapshot(job *backupsv1alpha1.BackupJob, s *etcdv1alpha2.EtcdSnapshot, f *SnapshotFacts) {
	f.Exists = true
	f.Owned = metav1.IsControlledBy(s, job)
	f.Deleting = !s.DeletionTimestamp.IsZero()
	f.CreatedAt = s.CreationTimestamp.Time
	f.Phase = s.Status.Phase
	if c := meta.FindStatusCondition(s.Status.Conditions, etcdv1alpha2.ConditionReady); c != nil {
		f.Detail = c.Reason + ": " + c.Message
		if s.Status.Phase == etcdv1alpha2.SnapshotComplete {
			f.FinishedAt = c.LastTransitionTime.Time
		}
	}
	if s.Status.Phase == etcdv1alpha2.SnapshotComplete {
		if _, err := backupstrategy.Artifact(s); err != nil {
			f.Invalid = err.Error()
		}
	}
}

func (r *Reconciler) observeClass(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	f := &o.state.Resolution
	f.Class = job.Spec.BackupClassName
	if f.InvalidName = len(validation.IsDNS1123Subdomain(f.Class)) > 0; f.InvalidName {
		f.State = ClassMissing
		return nil
	}
	class := &backupsv1alpha1.BackupClass{}
	if err := r.Get(ctx, client.ObjectKey{Name: f.Class}, class); err != nil {
		f.State = ClassMissing
		return ignoreNotFound(err, "read BackupClass %q", f.Class)
	}
	entry, err := backupstrategy.Resolve(class, job.Spec.ApplicationRef)
	if err != nil {
		f.State, f.Message = NoEntry, err.Error()
		return nil //nolint:nilerr // a missing entry is observed state, not a read error
	}
	o.entry, f.Strategy = entry, entry.StrategyRef.Name
	if !backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
		f.State = UnsupportedStrategy
		f.Kind = fmt.Sprintf("kind %q of group %q", entry.StrategyRef.Kind, ptr.Deref(entry.StrategyRef.APIGroup, ""))
		return nil
	}
	if f.InvalidName = len(validation.IsDNS1123Subdomain(f.Strategy)) > 0; f.InvalidName {
		f.State = StrategyMissing
		return nil
	}
	strategy := &strategyv1alpha1.Etcd{}
	if err := r.Get(ctx, client.ObjectKey{Name: f.Strategy}, strategy); err != nil {
		f.State = StrategyMissing
		return ignoreNotFound(err, "read Etcd strategy %q", f.Strategy)
	}
	f.State, o.strategy = Resolved, strategy
	return nil
}

func (r *Reconciler) observeCredentials(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	f := &o.state.Credentials
	f.Name, f.Purpose, f.State = o.destination.CredentialsSecretName, "the S3 credentials", CredentialsMissing
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: job.Namespace, Name: f.Name}}
	if err := o.secrets.Get(ctx, client.ObjectKeyFromObject(secret), secret); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Secret %q: %w", f.Name, err)
	}
	if err := r.Credentials.RefreshSecret(ctx, o.secrets, secret, o.destination); err != nil {
		f.Message = err.Error()
		return nil //nolint:nilerr // reported in the status
	}
	if secret.ResourceVersion == "" {
		return nil
	}
	f.State = CredentialsUsable
	if key, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		f.State, f.Message = CredentialsInvalid, fmt.Sprintf("key %s %s", key, problem)
	}
	return nil
}

func ignoreNotFound(err error, format string, args ...any) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf(format+": %w", append(args, err)...)
}

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans,verbs=get;list;watch

// observeWindow finds the start time of a Plan's run within schedule.window, whichever controller created the job.
// The first base of a change log does not wait for it.
func (r *Reconciler) observeWindow(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	if !o.state.Job.FromPlan || !backupsv1alpha1.PossibleName(job.Spec.PlanRef.Name) || expiry.IsBaseName(job.Name) {
		return nil
	}
	plan := &backupsv1alpha1.Plan{}
	if err := r.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.PlanRef.Name}, plan); err != nil {
		return ignoreNotFound(err, "read Plan %q", job.Spec.PlanRef.Name)
	}
	// Invalid parameters do not block a backup. The strategy's Ready condition reports them.
	if spread, err := backupstrategy.ParseSchedule(o.entry.Parameters, plan.Annotations); err == nil {
		o.state.Job.NotBefore = cron.StartTime(plan, job.CreationTimestamp.Time, spread.Window)
	}
	return nil
}
