package retention

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;backupclasses;restorejobs;backups,verbs=get;list;watch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;list;watch

// pageSize bounds the memory for listing the Backups of a namespace.
const pageSize = 100

// reconcileContext is what the actions of one reconcile work on.
type reconcileContext struct {
	*Reconciler
	plan *backupsv1alpha1.Plan
	// scope has the application's cluster and the namespace's Plans, which decide to which Backups the rules apply.
	scope retentionpolicy.Scope
	// unmanaged is nil if the Plan has no policy, because unmanaged Backups are then not reported.
	unmanaged unmanagedCounts
	// logHolder is the base that keeps the change log for longer than the policy would, or nil.
	logHolder *retentionpolicy.Candidate
	// fingerprints is the value that the Plan's annotation with its exceptions should have.
	fingerprints string

	// successor is the name of the newest good Backup, which replaces the expired Backups.
	successor string
	// toMark are the expired Backups that are not marked yet.
	toMark []objectRef
	// newestToMark is when the newest Backup of toMark was taken.
	newestToMark time.Time
	// toUnmark are the Backups that this Plan has marked, but that must no longer be deleted.
	toUnmark []objectRef

	// snapshots are the EtcdSnapshots to delete.
	snapshots []objectRef
	// failedJobs are the BackupJobs to delete.
	failedJobs []objectRef
}

// objectRef identifies an object in the Plan's namespace, at the version that was evaluated.
type objectRef struct {
	name            string
	uid             types.UID
	resourceVersion string
}

func refOf(object client.Object) objectRef {
	return objectRef{name: object.GetName(), uid: object.GetUID(), resourceVersion: object.GetResourceVersion()}
}

// backupInfo has the facts that the policy is evaluated on for one Backup, and what the actions need.
type backupInfo struct {
	retentionpolicy.Candidate
	ref objectRef
	// snapshot is the name of the Backup's EtcdSnapshot. It is empty if the Backup is not usable, so that the
	// EtcdSnapshot of such a Backup is kept.
	snapshot string
	// keptUntilEdited means that the Backup is pinned or exempt.
	keptUntilEdited bool
}

// observe collects the facts that the rules decide from, and the objects that the actions work on.
func (r *Reconciler) observe(ctx context.Context, plan *backupsv1alpha1.Plan) (Observed, *reconcileContext, error) {
	rc := &reconcileContext{Reconciler: r, plan: plan}
	s := Observed{
		Now:       r.Now(),
		Deleting:  !plan.DeletionTimestamp.IsZero(),
		Supported: backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef),
	}
	if s.Deleting || !s.Supported {
		return s, rc, nil
	}
	s.Reported = status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionRetention).Message

	class, err := rc.readClass(ctx, plan)
	if err != nil {
		return s, rc, err
	}
	policy, err := retentionpolicy.PolicyOf(plan, class)
	if err != nil {
		s.Invalid = err.Error()
	}

	// A Plan whose policy was just removed still has the condition, and may have marks to remove.
	hasPolicy := policy.On() || s.Invalid != ""
	hadPolicy := s.Reported != ""
	if !hasPolicy && !hadPolicy {
		return s, rc, nil
	}
	s.Policy = policy.String()
	s.DryRun = policy.DryRun
	s.EffectiveFrom = retentionpolicy.EffectiveFrom(s.Policy, plan, s.Now)

	if err := rc.observeScope(ctx); err != nil {
		return s, rc, err
	}
	etcd := client.ObjectKey{Namespace: plan.Namespace, Name: plan.Spec.ApplicationRef.Name}
	beingDeleted, err := cozystack.ApplicationIsBeingDeleted(ctx, rc.Uncached, etcd)
	if err != nil {
		return s, rc, err
	}
	s.ClusterGone = rc.scope.Cluster == nil || beingDeleted
	deletesNothing := s.Policy == "" || s.DryRun || s.ClusterGone
	if wasPaused(plan) && !deletesNothing {
		s.EffectiveFrom = s.Now.Add(retentionpolicy.NoticePeriod)
	}

	if policy.On() {
		rc.unmanaged = unmanagedCounts{}
	}
	backups, err := rc.observeBackups(ctx)
	if err != nil {
		return s, rc, err
	}
	rc.evaluate(&s, policy, backups)
	if err := rc.observeExceptions(ctx, &s, policy, backups); err != nil {
		return s, rc, err
	}

	if deletesNothing {
		return s, rc, nil
	}
	snapshotsErr := rc.observeSnapshots(ctx, backups)
	s.Snapshots = len(rc.snapshots)
	jobsErr := rc.observeFailedJobs(ctx, backups)
	return s, rc, errors.Join(snapshotsErr, jobsErr)
}

// wasPaused reports whether a Plan's status shows that its retention is held back by anything but the notice period.
func wasPaused(plan *backupsv1alpha1.Plan) bool {
	reported := status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionRetention)
	return reported.Status == metav1.ConditionFalse && reported.Reason != backupsv1alpha1.ReasonAnnounced
}

// readClass returns a Plan's BackupClass, or an empty BackupClass if it does not exist.
func (rc *reconcileContext) readClass(
	ctx context.Context, plan *backupsv1alpha1.Plan,
) (*backupsv1alpha1.BackupClass, error) {
	name := plan.Spec.BackupClassName
	class := &backupsv1alpha1.BackupClass{}
	if !backupsv1alpha1.PossibleName(name) {
		return class, nil
	}
	if err := rc.Get(ctx, types.NamespacedName{Name: name}, class); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read BackupClass %q: %w", name, err)
	}
	return class, nil
}

// observeScope reads the Plans of the namespace, and the EtcdCluster. The cluster's lineage decides which Backups can
// replace older Backups, so the cluster is read without a cache.
func (rc *reconcileContext) observeScope(ctx context.Context) error {
	var plans backupsv1alpha1.PlanList
	if err := rc.List(ctx, &plans, client.InNamespace(rc.plan.Namespace)); err != nil {
		return fmt.Errorf("list Plans: %w", err)
	}
	rc.scope.Plans = plans.Items

	var classes backupsv1alpha1.BackupClassList
	if err := rc.List(ctx, &classes); err != nil {
		return fmt.Errorf("list BackupClasses: %w", err)
	}
	policies := retentionpolicy.PoliciesOf(rc.plan.Spec.ApplicationRef.Name, plans.Items, classes.Items)
	rc.scope.SafetyMaxAge = retentionpolicy.SafetyMaxAge(policies)

	cluster, err := lineage.RunningCluster(ctx, rc.Uncached, rc.plan.Namespace, rc.plan.Spec.ApplicationRef.Name)
	if err != nil {
		return err
	}
	rc.scope.Cluster = cluster
	return nil
}

// observeBackups returns the application's Backups, except those that a user has marked or is deleting. It also counts
// the unmanaged Backups.
func (rc *reconcileContext) observeBackups(ctx context.Context) ([]backupInfo, error) {
	var restores backupsv1alpha1.RestoreJobList
	if err := rc.Uncached.List(ctx, &restores, client.InNamespace(rc.plan.Namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}

	var backups []backupInfo
	err := eachBackup(ctx, rc.Uncached, rc.plan.Namespace, func(backup *backupsv1alpha1.Backup) error {
		if backup.Spec.ApplicationRef.Name != rc.plan.Spec.ApplicationRef.Name {
			return nil
		}
		candidate, evaluated := rc.scope.CandidateOf(backup, restores.Items)
		if !evaluated {
			return nil
		}
		if rc.unmanaged != nil {
			rc.unmanaged.add(backup, rc.whyUnmanaged(backup, restores.Items))
		}

		info := backupInfo{Candidate: candidate, ref: refOf(backup), keptUntilEdited: rc.scope.KeptUntilEdited(backup)}
		if candidate.Usable {
			info.snapshot = backup.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
		}
		backups = append(backups, info)
		return nil
	})
	return backups, err
}

// whyUnmanaged returns the exemption of a Backup. A Backup that a failed restore protects counts as exempt too, because
// it stays until a user deletes that RestoreJob.
func (rc *reconcileContext) whyUnmanaged(
	backup *backupsv1alpha1.Backup, restores []backupsv1alpha1.RestoreJob,
) retentionpolicy.Exemption {
	if exemption := rc.scope.ExemptionOf(backup); exemption.Reason != "" {
		return exemption
	}
	if job := retentionpolicy.FailedRestoreOf(backup, restores); job != "" {
		return retentionpolicy.Exemption{Reason: backupsv1alpha1.ReasonFailedRestore, Subject: job}
	}
	return retentionpolicy.Exemption{}
}

// evaluate applies the policy as if nothing were marked yet. It then compares the result with the existing marks, to
// find the marks to set and the marks to remove.
func (rc *reconcileContext) evaluate(s *Observed, policy backupstrategy.Retention, backups []backupInfo) {
	candidates := make([]retentionpolicy.Candidate, 0, len(backups))
	for _, backup := range backups {
		candidates = append(candidates, backup.Candidate)
	}
	result := retentionpolicy.Evaluate(policy, rc.plan.Name, candidates, s.Now)
	rc.successor = result.Successor
	s.NextExpiry = result.Next
	if holder, found := retentionpolicy.LogHolder(policy, rc.plan.Name, candidates, s.Now); found {
		rc.logHolder = &holder
	}

	expired := map[string]bool{}
	for _, candidate := range result.Expired {
		expired[candidate.Name] = true
		s.Expired = append(s.Expired, candidate.Name)
	}

	deletionsPaused := policy.DryRun || s.ClusterGone
	for _, backup := range backups {
		mustStay := !expired[backup.Name] || deletionsPaused
		switch {
		case backup.MarkedBy == "" && expired[backup.Name]:
			rc.toMark = append(rc.toMark, backup.ref)
			if backup.TakenAt.After(rc.newestToMark) {
				rc.newestToMark = backup.TakenAt
			}
		case backup.MarkedBy == rc.plan.Name && mustStay:
			rc.toUnmark = append(rc.toUnmark, backup.ref)
		}
	}
	s.Unmarked = len(rc.toMark)
	s.StaleMarks = len(rc.toUnmark)
}

// observeSnapshots finds the EtcdSnapshots that are no longer needed: their job has finished, and they have a usable
// Backup.
func (rc *reconcileContext) observeSnapshots(ctx context.Context, backups []backupInfo) error {
	hasUsableBackup := map[string]bool{}
	for _, backup := range backups {
		hasUsableBackup[backup.snapshot] = true
	}

	snapshots := apis.MetadataList(etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"))
	finished := client.HasLabels{backupsv1alpha1.LabelFinished}
	err := rc.Uncached.List(ctx, snapshots, client.InNamespace(rc.plan.Namespace), finished)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("list EtcdSnapshots: %w", err)
	}

	for i := range snapshots.Items {
		snapshot := &snapshots.Items[i]
		if hasUsableBackup[snapshot.Name] && snapshot.DeletionTimestamp.IsZero() {
			rc.snapshots = append(rc.snapshots, refOf(snapshot))
		}
	}
	return nil
}

// observeFailedJobs finds the Plan's old failed BackupJobs. Such a job has finished without a Backup, and is older than
// the newest Backup that is about to be marked. A job with a Backup is deleted together with that Backup instead.
func (rc *reconcileContext) observeFailedJobs(ctx context.Context, backups []backupInfo) error {
	if len(rc.toMark) == 0 {
		return nil
	}

	// A Backup has the name of its job.
	hasBackup := map[string]bool{}
	for _, backup := range backups {
		hasBackup[backup.Name] = true
	}

	jobs := apis.MetadataList(backupsv1alpha1.GroupVersion.WithKind("BackupJob"))
	finished := client.HasLabels{backupsv1alpha1.LabelFinished}
	if err := rc.Uncached.List(ctx, jobs, client.InNamespace(rc.plan.Namespace), finished); err != nil {
		return fmt.Errorf("list BackupJobs: %w", err)
	}

	for i := range jobs.Items {
		job := &jobs.Items[i]
		if !metav1.IsControlledBy(job, rc.plan) || hasBackup[job.Name] {
			continue
		}
		if job.CreationTimestamp.Time.Before(rc.newestToMark) {
			rc.failedJobs = append(rc.failedJobs, refOf(job))
		}
	}
	return nil
}

// eachBackup visits the Backups of etcd applications in a namespace. It lists them one page at a time.
func eachBackup(
	ctx context.Context, reader deps.Uncached, namespace string, visit func(*backupsv1alpha1.Backup) error,
) error {
	nextPage := ""
	for {
		page := &backupsv1alpha1.BackupList{}
		err := reader.List(ctx, page, client.InNamespace(namespace), client.Limit(pageSize), client.Continue(nextPage))
		if err != nil {
			return fmt.Errorf("list Backups: %w", err)
		}

		for i := range page.Items {
			backup := &page.Items[i]
			if !backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef) {
				continue
			}
			if err := visit(backup); err != nil {
				return err
			}
		}

		nextPage = page.Continue
		if nextPage == "" {
			return nil
		}
	}
}
