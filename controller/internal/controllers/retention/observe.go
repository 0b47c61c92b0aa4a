package retention

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;backupclasses;restorejobs;backups,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;list;watch

// pageSize bounds the memory for listing the Backups of a namespace.
const pageSize = 100

// reconcileContext is what the actions of one reconcile work on.
type reconcileContext struct {
	*Reconciler
	plan       *backupsv1alpha1.Plan
	scope      scope
	unmanaged  unmanaged
	successor  string
	unmarked   []target
	staleMarks []target
	snapshots  []target // EtcdSnapshots
}

// target identifies an object at the version that was evaluated.
type target struct {
	name, version string
	uid           types.UID
}

// backupInfo is a Candidate, with what the actions need.
type backupInfo struct {
	Candidate
	target
	markedBy string // the Plan that marked it for deletion
	snapshot string // its EtcdSnapshot; empty if the Backup is damaged
}

func (r *Reconciler) observe(ctx context.Context, plan *backupsv1alpha1.Plan) (Observed, *reconcileContext, error) {
	p := &reconcileContext{Reconciler: r, plan: plan}
	s := Observed{
		Now: r.Now(), Deleting: !plan.DeletionTimestamp.IsZero(), Supported: backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef),
	}
	if s.Deleting || !s.Supported {
		return s, p, nil
	}
	if c := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetention); c != nil {
		s.Reported = c.Message
	}
	policy, err := r.policy(ctx, plan, &s)
	if err != nil || s.Invalid == "" && !policy.On() && s.Reported == "" {
		return s, p, err
	}
	s.Policy, s.DryRun = policy.String(), policy.DryRun
	known, from := parsePolicy(s.Reported)
	if s.From = s.Now.Add(noticePeriod); known == s.Policy && from.Before(s.From) {
		s.From = from
	}
	if err := p.observeScope(ctx); err != nil {
		return s, p, err
	}
	s.Gone = p.scope.cluster == nil
	if policy.On() {
		p.unmanaged = unmanaged{}
	}
	backups, err := p.backups(ctx)
	if err != nil {
		return s, p, err
	}
	p.evaluate(&s, policy, backups)
	if s.Policy == "" || s.DryRun || s.Gone {
		return s, p, nil
	}
	return s, p, p.observeSnapshots(ctx, &s, backups)
}

// policy returns the policy of the Plan's class with the Plan's overrides. It reports an invalid one in s, not as an error.
func (r *Reconciler) policy(ctx context.Context, plan *backupsv1alpha1.Plan, s *Observed) (backupstrategy.Retention, error) {
	class, parameters := &backupsv1alpha1.BackupClass{}, map[string]string{}
	if backupsv1alpha1.PossibleName(plan.Spec.BackupClassName) {
		err := r.Get(ctx, types.NamespacedName{Name: plan.Spec.BackupClassName}, class)
		if client.IgnoreNotFound(err) != nil {
			return backupstrategy.Retention{}, fmt.Errorf("read BackupClass %q: %w", plan.Spec.BackupClassName, err)
		}
		if entry, err := backupstrategy.Resolve(class, plan.Spec.ApplicationRef); err == nil {
			parameters = entry.Parameters
		}
	}
	policy, err := backupstrategy.ParseRetention(parameters, plan.Annotations)
	if err != nil {
		s.Invalid = err.Error()
	}
	return policy, nil
}

// evaluate applies the policy as if nothing were marked yet, and compares the result with the existing marks.
func (p *reconcileContext) evaluate(s *Observed, policy backupstrategy.Retention, backups []backupInfo) {
	candidates := make([]Candidate, 0, len(backups))
	for _, b := range backups {
		candidates = append(candidates, b.Candidate)
	}
	result := Evaluate(policy, p.plan.Name, candidates, s.Now)
	expired := map[string]bool{}
	for _, c := range result.Expired {
		expired[c.Name] = true
		s.Expired = append(s.Expired, c.Name)
	}
	for _, b := range backups {
		switch {
		case expired[b.name] && b.markedBy == "":
			p.unmarked = append(p.unmarked, b.target)
		case b.markedBy == p.plan.Name && (!expired[b.name] || policy.DryRun || s.Gone):
			p.staleMarks = append(p.staleMarks, b.target)
		}
	}
	p.successor, s.Next, s.Unmarked, s.StaleMarks = result.Successor, result.Next, len(p.unmarked), len(p.staleMarks)
}

// observeScope reads the EtcdCluster without a cache, because its lineage decides what may be deleted.
func (p *reconcileContext) observeScope(ctx context.Context) (err error) {
	var plans backupsv1alpha1.PlanList
	if err := p.List(ctx, &plans, client.InNamespace(p.plan.Namespace)); err != nil {
		return fmt.Errorf("list Plans: %w", err)
	}
	p.scope.plans = plans.Items
	p.scope.cluster, err = lineage.RunningCluster(ctx, p.Reader, p.plan.Namespace, p.plan.Spec.ApplicationRef.Name)
	return err
}

// backups returns the application's Backups, except those that a user has marked or is deleting. It also counts the unmanaged ones.
func (p *reconcileContext) backups(ctx context.Context) ([]backupInfo, error) {
	var restores backupsv1alpha1.RestoreJobList
	if err := p.Reader.List(ctx, &restores, client.InNamespace(p.plan.Namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	var all []backupInfo
	err := eachBackup(ctx, p.Reader, p.plan.Namespace, func(b *backupsv1alpha1.Backup) error {
		f, ours := newBackupInfo(b, p.plan)
		if !ours {
			return nil
		}
		exempt := p.scope.exemptionOf(b)
		if p.unmanaged != nil {
			p.unmanaged.add(b, exempt)
		}
		needed := slices.ContainsFunc(restores.Items, func(j backupsv1alpha1.RestoreJob) bool { return mayNeed(&j, b) })
		f.Protected = f.Protected || needed || exempt.reason != ""
		f.Good = f.Good && p.scope.current(b) // a released lineage can be deleted, but never displaces the current one
		all = append(all, f)
		return nil
	})
	return all, err
}

func targetOf(o client.Object) target {
	return target{name: o.GetName(), version: o.GetResourceVersion(), uid: o.GetUID()}
}

// newBackupInfo also reports whether the Backup is to be evaluated. Retention's own marks are ignored, so that the result does not depend
// on earlier progress. A Backup that a user marked counts as deleted.
func newBackupInfo(b *backupsv1alpha1.Backup, plan *backupsv1alpha1.Plan) (backupInfo, bool) {
	f := backupInfo{target: targetOf(b)}
	if backupsv1alpha1.ToRemove(b) {
		f.markedBy = b.Annotations[backupsv1alpha1.AnnotationRemoveBy]
		if f.markedBy == "" {
			return f, false
		}
		delete(b.Annotations, backupsv1alpha1.AnnotationRemove)
	}
	if deletionmark.IsUsable(b) {
		f.snapshot = b.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
	}
	f.Candidate = Candidate{
		Name: b.Name, TakenAt: b.Spec.TakenAt.Time,
		Good: deletionmark.CanReplaceOlder(b), Verified: deletionmark.IsVerified(b), Protected: pinned(b),
	}
	if c := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil && c.Status == metav1.ConditionFalse {
		f.FailedAt = c.LastTransitionTime.Time
	}
	if f.TakenAt.IsZero() {
		f.TakenAt = b.CreationTimestamp.Time
	}
	if b.Spec.PlanRef != nil {
		f.Plan, f.Manual = b.Spec.PlanRef.Name, !scheduled(b.Name, b.Spec.PlanRef.Name, f.TakenAt)
	}
	return f, b.Spec.ApplicationRef.Name == plan.Spec.ApplicationRef.Name && b.DeletionTimestamp.IsZero()
}

// pinned reports whether a user wants a Backup kept. A misspelling of the annotation counts, because a deletion cannot be undone.
func pinned(b *backupsv1alpha1.Backup) bool {
	return backupsv1alpha1.ToKeep(b) || slices.ContainsFunc(spelling.Annotations(b.Annotations), func(m spelling.Mistake) bool {
		return spelling.Prefix+m.Meant == backupsv1alpha1.AnnotationRemove
	})
}

// mayNeed reports whether a restore may need a Backup. A failed restore may be retried.
func mayNeed(j *backupsv1alpha1.RestoreJob, b *backupsv1alpha1.Backup) bool {
	return deletionmark.RestoreUses(j, b) && (deletionmark.RestoreInProgress(j) || j.Status.Phase != backupsv1alpha1.RestoreJobSucceeded)
}

// observeSnapshots finds the EtcdSnapshots of finished jobs that have a Backup.
func (p *reconcileContext) observeSnapshots(ctx context.Context, s *Observed, backups []backupInfo) error {
	recorded := map[string]bool{}
	for _, b := range backups {
		recorded[b.snapshot] = true
	}
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshotList"))
	err := p.Reader.List(ctx, list, client.InNamespace(p.plan.Namespace), client.HasLabels{backupsv1alpha1.LabelFinished})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("list EtcdSnapshots: %w", err)
	}
	for i := range list.Items {
		if o := &list.Items[i]; recorded[o.Name] && o.DeletionTimestamp.IsZero() {
			p.snapshots = append(p.snapshots, targetOf(o))
		}
	}
	s.Snapshots = len(p.snapshots)
	return nil
}
