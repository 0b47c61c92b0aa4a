package retention

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;backupclasses;restorejobs;backups,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;list;watch

// pageSize bounds the memory for listing the Backups of a namespace.
const pageSize = 100

// reconcileContext is what the actions of one reconcile work on.
type reconcileContext struct {
	*Reconciler
	plan       *backupsv1alpha1.Plan
	scope      expiry.Scope
	unmanaged  unmanaged
	successor  string
	unmarked   []target
	expiredTo  time.Time // when the newest of the unmarked Backups was taken
	staleMarks []target
	snapshots  []target // EtcdSnapshots
	failedJobs []target // BackupJobs
}

// target identifies an object at the version that was evaluated.
type target struct {
	name, version string
	uid           types.UID
}

// backupInfo is a Candidate, with what the actions need.
type backupInfo struct {
	expiry.Candidate
	target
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
	s.Reported = status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionRetention).Message
	policy, err := r.policy(ctx, plan, &s)
	if err != nil || s.Invalid == "" && !policy.On() && s.Reported == "" {
		return s, p, err
	}
	s.Policy, s.DryRun = policy.String(), policy.DryRun
	s.From = expiry.EffectiveFrom(s.Policy, plan, s.Now)
	if err := p.observeScope(ctx); err != nil {
		return s, p, err
	}
	s.Gone = p.scope.Cluster == nil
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
	return s, p, errors.Join(p.observeSnapshots(ctx, &s, backups), p.observeFailedJobs(ctx, backups))
}

// policy returns the policy of the Plan's class with the Plan's overrides. It reports an invalid one in s, not as an error.
func (r *Reconciler) policy(ctx context.Context, plan *backupsv1alpha1.Plan, s *Observed) (backupstrategy.Retention, error) {
	class := &backupsv1alpha1.BackupClass{}
	if backupsv1alpha1.PossibleName(plan.Spec.BackupClassName) {
		err := r.Get(ctx, types.NamespacedName{Name: plan.Spec.BackupClassName}, class)
		if client.IgnoreNotFound(err) != nil {
			return backupstrategy.Retention{}, fmt.Errorf("read BackupClass %q: %w", plan.Spec.BackupClassName, err)
		}
	}
	policy, err := expiry.PolicyOf(plan, class)
	if err != nil {
		s.Invalid = err.Error()
	}
	return policy, nil
}

// evaluate applies the policy as if nothing were marked yet, and compares the result with the existing marks.
func (p *reconcileContext) evaluate(s *Observed, policy backupstrategy.Retention, backups []backupInfo) {
	candidates := make([]expiry.Candidate, 0, len(backups))
	for _, b := range backups {
		candidates = append(candidates, b.Candidate)
	}
	result := expiry.Evaluate(policy, p.plan.Name, candidates, s.Now)
	expired := map[string]bool{}
	for _, c := range result.Expired {
		expired[c.Name] = true
		s.Expired = append(s.Expired, c.Name)
	}
	for _, b := range backups {
		switch {
		case expired[b.name] && b.MarkedBy == "":
			p.unmarked = append(p.unmarked, b.target)
			if b.TakenAt.After(p.expiredTo) {
				p.expiredTo = b.TakenAt
			}
		case b.MarkedBy == p.plan.Name && (!expired[b.name] || policy.DryRun || s.Gone):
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
	p.scope.Plans = plans.Items
	p.scope.Cluster, err = lineage.RunningCluster(ctx, p.Reader, p.plan.Namespace, p.plan.Spec.ApplicationRef.Name)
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
		c, evaluated := p.scope.CandidateOf(b, restores.Items)
		if !evaluated || b.Spec.ApplicationRef.Name != p.plan.Spec.ApplicationRef.Name {
			return nil
		}
		if p.unmanaged != nil {
			exemption := p.scope.ExemptionOf(b)
			if job := expiry.FailedRestoreOf(b, restores.Items); job != "" && exemption.Reason == "" {
				exemption = expiry.Exemption{Reason: backupsv1alpha1.ReasonFailedRestore, Subject: job}
			}
			p.unmanaged.add(b, exemption)
		}
		f := backupInfo{Candidate: c, target: targetOf(b)}
		if c.Usable {
			f.snapshot = b.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
		}
		all = append(all, f)
		return nil
	})
	return all, err
}

func targetOf(o client.Object) target {
	return target{name: o.GetName(), version: o.GetResourceVersion(), uid: o.GetUID()}
}

// observeSnapshots finds the EtcdSnapshots of finished jobs that have a Backup.
func (p *reconcileContext) observeSnapshots(ctx context.Context, s *Observed, backups []backupInfo) error {
	recorded := map[string]bool{}
	for _, b := range backups {
		recorded[b.snapshot] = true
	}
	list := apis.MetadataList(etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"))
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

// observeFailedJobs finds the Plan's finished jobs that have no Backup, and are older than a Backup that expires now.
func (p *reconcileContext) observeFailedJobs(ctx context.Context, backups []backupInfo) error {
	if len(p.unmarked) == 0 {
		return nil
	}
	stored := map[string]bool{}
	for _, b := range backups {
		stored[b.name] = true
	}
	list := apis.MetadataList(backupsv1alpha1.GroupVersion.WithKind("BackupJob"))
	if err := p.Reader.List(ctx, list, client.InNamespace(p.plan.Namespace), client.HasLabels{backupsv1alpha1.LabelFinished}); err != nil {
		return fmt.Errorf("list BackupJobs: %w", err)
	}
	for i := range list.Items {
		if o := &list.Items[i]; metav1.IsControlledBy(o, p.plan) && !stored[o.Name] && o.CreationTimestamp.Time.Before(p.expiredTo) {
			p.failedJobs = append(p.failedJobs, targetOf(o))
		}
	}
	return nil
}

// eachBackup visits the Backups of etcd applications in a namespace, one page at a time.
func eachBackup(ctx context.Context, reader client.Reader, namespace string, visit func(*backupsv1alpha1.Backup) error) error {
	for next := ""; ; {
		page := &backupsv1alpha1.BackupList{}
		if err := reader.List(ctx, page, client.InNamespace(namespace), client.Limit(pageSize), client.Continue(next)); err != nil {
			return fmt.Errorf("list Backups: %w", err)
		}
		for i := range page.Items {
			if b := &page.Items[i]; backupstrategy.IsEtcdApplication(b.Spec.ApplicationRef) {
				if err := visit(b); err != nil {
					return err
				}
			}
		}
		if next = page.Continue; next == "" {
			return nil
		}
	}
}
