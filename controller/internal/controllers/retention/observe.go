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

// pageSize bounds what a look at the Backups of a namespace takes of memory.
const pageSize = 100

// reconcileContext is one look at a Plan and the Backups of its application.
type reconcileContext struct {
	*Reconciler
	plan      *backupsv1alpha1.Plan
	scope     scope
	unmanaged unmanaged
	successor string
	unmarked  []target
	undue     []target
	stored    []target // EtcdSnapshots
}

// target is an object as it was when it was chosen.
type target struct {
	name, version string
	uid           types.UID
}

// found is a Backup: what the choice knows of it, and what becomes of it.
type found struct {
	Copy
	target
	markedBy string // the Plan that has marked it
	snapshot string // the EtcdSnapshot whose place it took; empty if the Backup is damaged
}

func (r *Reconciler) observe(ctx context.Context, plan *backupsv1alpha1.Plan) (Observed, *reconcileContext, error) {
	p := &reconcileContext{Reconciler: r, plan: plan}
	s := Observed{Now: r.Now(), Deleting: !plan.DeletionTimestamp.IsZero(), Ours: backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef)}
	if s.Deleting || !s.Ours {
		return s, p, nil
	}
	if c := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetention); c != nil {
		s.Told = c.Message
	}
	rules, err := r.rules(ctx, plan, &s)
	if err != nil || s.Problem == "" && !rules.On() && s.Told == "" {
		return s, p, err
	}
	s.Rules, s.DryRun = rules.String(), rules.DryRun
	known, from := parsePolicy(s.Told)
	if s.From = s.Now.Add(notice); known == s.Rules && from.Before(s.From) {
		s.From = from
	}
	if err := p.observeScope(ctx); err != nil {
		return s, p, err
	}
	s.Gone = p.scope.cluster == nil
	if rules.On() {
		p.unmanaged = unmanaged{}
	}
	backups, err := p.backups(ctx)
	if err != nil {
		return s, p, err
	}
	p.choose(&s, rules, backups)
	if s.Rules == "" || s.DryRun || s.Gone {
		return s, p, nil
	}
	return s, p, p.observeSnapshots(ctx, &s, backups)
}

// rules are those of the Plan's class, and the Plan's own. What is wrong with them is a fact.
func (r *Reconciler) rules(ctx context.Context, plan *backupsv1alpha1.Plan, s *Observed) (backupstrategy.Retention, error) {
	class, parameters := &backupsv1alpha1.BackupClass{}, map[string]string{}
	if backupsv1alpha1.PossibleName(plan.Spec.BackupClassName) {
		err := r.Get(ctx, types.NamespacedName{Name: plan.Spec.BackupClassName}, class)
		if client.IgnoreNotFound(err) != nil {
			return backupstrategy.Retention{}, fmt.Errorf("read BackupClass %q: %w", plan.Spec.BackupClassName, err)
		}
		if row, err := backupstrategy.Resolve(class, plan.Spec.ApplicationRef); err == nil {
			parameters = row.Parameters
		}
	}
	rules, err := backupstrategy.ParseRetention(parameters, plan.Annotations)
	if err != nil {
		s.Problem = err.Error()
	}
	return rules, nil
}

// choose makes the choice as if this Plan had marked nothing yet, and compares it with what is marked.
func (p *reconcileContext) choose(s *Observed, rules backupstrategy.Retention, backups []found) {
	copies := make([]Copy, 0, len(backups))
	for _, b := range backups {
		copies = append(copies, b.Copy)
	}
	choice := Choose(rules, p.plan.Name, copies, s.Now)
	going := map[string]bool{}
	for _, c := range choice.Going {
		going[c.Name] = true
		s.Going = append(s.Going, c.Name)
	}
	for _, b := range backups {
		switch {
		case going[b.name] && b.markedBy == "":
			p.unmarked = append(p.unmarked, b.target)
		case b.markedBy == p.plan.Name && (!going[b.name] || rules.DryRun || s.Gone):
			p.undue = append(p.undue, b.target)
		}
	}
	p.successor, s.Next, s.Unmarked, s.Undue = choice.Successor, choice.Next, len(p.unmarked), len(p.undue)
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

// backups returns those of the Plan's application, except those that a user has marked or is deleting. It also counts the unmanaged ones.
func (p *reconcileContext) backups(ctx context.Context) ([]found, error) {
	var restores backupsv1alpha1.RestoreJobList
	if err := p.Reader.List(ctx, &restores, client.InNamespace(p.plan.Namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	var all []found
	err := eachBackup(ctx, p.Reader, p.plan.Namespace, func(b *backupsv1alpha1.Backup) error {
		f, ours := foundOf(b, p.plan)
		if !ours {
			return nil
		}
		exempt := p.scope.exemptionOf(b)
		if p.unmanaged != nil {
			p.unmanaged.add(b, exempt)
		}
		needed := slices.ContainsFunc(restores.Items, func(j backupsv1alpha1.RestoreJob) bool { return needs(&j, b) })
		f.Held = f.Held || needed || exempt.reason != ""
		f.Good = f.Good && p.scope.current(b) // a released lineage can be deleted, but never displaces the current one
		all = append(all, f)
		return nil
	})
	return all, err
}

func targetOf(o client.Object) target {
	return target{name: o.GetName(), version: o.GetResourceVersion(), uid: o.GetUID()}
}

// foundOf tells what a Backup is to the rules of a Plan, if it is of its application. The marks of rules count for nothing: else the choice would depend on how far an
// earlier one got. Whatever a person has marked is as good as gone.
func foundOf(b *backupsv1alpha1.Backup, plan *backupsv1alpha1.Plan) (found, bool) {
	f := found{target: targetOf(b)}
	if backupsv1alpha1.ToRemove(b) {
		f.markedBy = b.Annotations[backupsv1alpha1.AnnotationRemoveBy]
		if f.markedBy == "" {
			return f, false
		}
		delete(b.Annotations, backupsv1alpha1.AnnotationRemove)
	}
	if deletionmark.Good(b) {
		f.snapshot = b.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
	}
	f.Copy = Copy{
		Name: b.Name, TakenAt: b.Spec.TakenAt.Time, Good: deletionmark.Displaces(b), Proven: deletionmark.Proven(b), Held: pinned(b),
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

// needs tells that a restore may need a Backup. One that has failed may be repeated.
func needs(j *backupsv1alpha1.RestoreJob, b *backupsv1alpha1.Backup) bool {
	return deletionmark.Of(j, b) && (deletionmark.AtWork(j) || j.Status.Phase != backupsv1alpha1.RestoreJobSucceeded)
}

// observeSnapshots finds the EtcdSnapshots of jobs that are over, whose record stands in a Backup.
func (p *reconcileContext) observeSnapshots(ctx context.Context, s *Observed, backups []found) error {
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
			p.stored = append(p.stored, targetOf(o))
		}
	}
	s.Stored = len(p.stored)
	return nil
}
