package backupjob

import (
	"context"
	"fmt"
	"time"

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
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs;backupclasses;restorejobs,verbs=get;list;watch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch
// +kubebuilder:rbac:groups=strategy.backups.cozystack.io,resources=etcds,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters;etcdmembers;etcdsnapshots,verbs=get;list;watch
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get;list;watch
// +kubebuilder:rbac:groups=apps.cozystack.io,resources=etcds,verbs=get
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get

// observation is what Decide sees, and the objects behind it that act needs.
type observation struct {
	seen        Observed
	row         backupsv1alpha1.BackupClassStrategy
	strategy    *strategyv1alpha1.Etcd
	destination backupstrategy.Destination
	whole       *unstructured.Unstructured
	cluster     *etcdv1alpha2.EtcdCluster // the same, as far as it is known here
	members     []etcdv1alpha2.EtcdMember // of that cluster
	lock        *lock.Lock
	snapshot    *etcdv1alpha2.EtcdSnapshot
	secrets     *credentials.Look
}

// observe looks only as far as a decision can depend on what it finds: a job that is over costs no read, one that has not started only cached ones.
func (r *Reconciler) observe(ctx context.Context, job *backupsv1alpha1.BackupJob) (observation, error) {
	o := observation{seen: Observed{Now: r.Now(), Limits: r.limits(), Job: jobFacts(job)}}
	o.secrets = r.looks.For(r.APIReader, job.CreationTimestamp.Time, o.seen.Now)
	o.seen.Snapshot.Name = backupstrategy.SnapshotName(job)
	o.seen.Application.Name, o.seen.Application.Supported = job.Spec.ApplicationRef.Name, backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef)
	o.seen.Backup.Name = job.Name
	if !o.seen.Application.Supported || o.seen.Job.Deleting || job.Status.Phase == backupsv1alpha1.BackupJobSucceeded {
		return o, nil
	}
	if !o.seen.started() && !job.Status.Phase.Terminal() {
		if err := r.observeLock(ctx, job, &o); err != nil {
			return o, err
		}
	}
	if o.seen.started() {
		if err := r.observeChildren(ctx, job, &o); err != nil || o.seen.following() || job.Status.Phase.Terminal() {
			return o, err
		}
	}
	if err := r.observeClass(ctx, job, &o); err != nil || o.seen.Resolution.State != Resolved {
		return o, err
	}
	if !o.seen.started() {
		return o, r.observeTurn(ctx, job, &o)
	}
	return o, r.observeRun(ctx, job, &o)
}

// observeRun looks at what the snapshot of a job that has started needs.
func (r *Reconciler) observeRun(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	if err := r.observeApplication(ctx, job, o); err != nil || !o.seen.reachable() {
		return err
	}
	if err := r.observeMembers(ctx, job, o); err != nil || !o.seen.Cluster.Quorum.CanServe() {
		return err
	}
	if err := r.observeQueue(ctx, job, o); err != nil || o.seen.Queue.Ahead != "" || o.seen.full() {
		return err
	}
	if err := r.observeCredentials(ctx, job, o); err != nil || o.seen.Credentials.State != CredentialsUsable {
		return err
	}
	return observeLogin(ctx, job, o)
}

func jobFacts(job *backupsv1alpha1.BackupJob) JobFacts {
	f := JobFacts{Planned: job.Spec.PlanRef != nil, CreatedAt: job.CreationTimestamp.Time, Deleting: !job.DeletionTimestamp.IsZero(), Phase: job.Status.Phase, Blocker: "nothing was found to be in the way"}
	if job.Status.StartedAt != nil {
		f.StartedAt = job.Status.StartedAt.Time
	}
	f.Ours = meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil // any driver may write Ready and Reconciling
	if c := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil && !job.Status.Phase.Terminal() {
		f.Blocker = c.Reason + ": " + c.Message
	}
	return f
}

// observeChildren looks for the snapshot and the Backup of the job. A snapshot that the status speaks of and the cache does not have is looked for on the
// API server: the two caches are filled independently, and a snapshot that is gone ends the run.
func (r *Reconciler) observeChildren(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	f := &o.seen.Snapshot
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
		if f.Ours && !job.Status.Phase.Terminal() && snapshots.InTrouble(snapshot, o.seen.Now) {
			f.Detail += r.maker(o).Trouble(ctx, snapshot, r.place(ctx, job), o.seen.Now)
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
		o.seen.Backup.Exists = true
		o.seen.Backup.Ours = snapshots.Holds(backup, f.Name)
		o.seen.Backup.Ready = backup.Status.Phase == backupsv1alpha1.BackupReady
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read Backup %s/%s: %w", job.Namespace, job.Name, err)
	}
	return nil
}

// backup reads the Backup of a job, which a cache knows by its metadata alone: until there is one, that costs no call.
func (r *Reconciler) backup(ctx context.Context, key client.ObjectKey) (*backupsv1alpha1.Backup, error) {
	known, backup := &metav1.PartialObjectMetadata{}, &backupsv1alpha1.Backup{}
	known.SetGroupVersionKind(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	if err := r.Backups.Get(ctx, key, known); err != nil {
		return nil, err
	}
	return backup, r.APIReader.Get(ctx, key, backup)
}

// place is where the class lets the run store now. It is empty where that cannot be told: then a snapshot is not in its place, whatever it says.
func (r *Reconciler) place(ctx context.Context, job *backupsv1alpha1.BackupJob) backupstrategy.Destination {
	var now observation
	if r.observeClass(ctx, job, &now) != nil || now.seen.Resolution.State != Resolved || r.observeApplication(ctx, job, &now) != nil || now.seen.Destination != nil {
		return backupstrategy.Destination{}
	}
	return now.destination
}

func observeSnapshot(job *backupsv1alpha1.BackupJob, s *etcdv1alpha2.EtcdSnapshot, f *SnapshotFacts) {
	f.Exists = true
	f.Ours = metav1.IsControlledBy(s, job)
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
	f := &o.seen.Resolution
	f.Class = job.Spec.BackupClassName
	if f.Impossible = len(validation.IsDNS1123Subdomain(f.Class)) > 0; f.Impossible {
		f.State = ClassMissing
		return nil
	}
	class := &backupsv1alpha1.BackupClass{}
	if err := r.Get(ctx, client.ObjectKey{Name: f.Class}, class); err != nil {
		f.State = ClassMissing
		return ignoreNotFound(err, "read BackupClass %q", f.Class)
	}
	row, err := backupstrategy.Resolve(class, job.Spec.ApplicationRef)
	if err != nil {
		f.State, f.Message = NoRow, err.Error()
		return nil //nolint:nilerr // an answer, not a failure: the class has no row for the application
	}
	o.row, f.Strategy = row, row.StrategyRef.Name
	if !backupstrategy.IsEtcdStrategy(row.StrategyRef) {
		f.State, f.Kind = UnsupportedStrategy, fmt.Sprintf("kind %q of group %q", row.StrategyRef.Kind, ptr.Deref(row.StrategyRef.APIGroup, ""))
		return nil
	}
	if f.Impossible = len(validation.IsDNS1123Subdomain(f.Strategy)) > 0; f.Impossible {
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
	f := &o.seen.Credentials
	f.Name, f.Holds, f.State = o.destination.CredentialsSecretName, "the S3 credentials", CredentialsMissing
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: job.Namespace, Name: f.Name}}
	if err := o.secrets.Get(ctx, client.ObjectKeyFromObject(secret), secret); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Secret %q: %w", f.Name, err)
	}
	if err := r.Credentials.Renew(ctx, o.secrets, secret, o.destination); err != nil {
		f.Message = err.Error()
		return nil //nolint:nilerr // it is told in the status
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

func problemOf(err error) *Problem {
	return &Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonTemplateInvalid), Message: err.Error()}
}

func transitionOf(c *metav1.Condition) time.Time {
	if c == nil {
		return time.Time{}
	}
	return c.LastTransitionTime.Time
}
