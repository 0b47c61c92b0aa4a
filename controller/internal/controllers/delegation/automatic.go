package delegation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get

// A reference is an application's Backup. It only points at its source, which is a Backup of the etcd. An automatic
// reference is one that the controller creates without a BackupJob.

// keptAutomatic is how many automatic references an application keeps of each lineage. The previous reference remains
// beside the newest, because a user may have just chosen it for a restore.
const keptAutomatic = 2

// cachedReference is the metadata of a reference. It shares its maps with the cache, and must not be modified.
type cachedReference = metav1.PartialObjectMetadata

// referencesOf returns the references of the application's current control plane. It omits references that are about to
// be deleted.
func (c *Controllers) referencesOf(ctx context.Context, app application) ([]cachedReference, error) {
	all, err := apis.CachedMetadata(ctx, c.Cached, backupKind,
		client.InNamespace(app.Namespace), client.HasLabels{backupsv1alpha1.LabelSourceUID})
	if err != nil {
		return nil, err
	}

	var references []cachedReference
	for i := range all {
		reference := &all[i]
		aboutToBeDeleted := !reference.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(reference)
		if controlPlaneOf(reference) == app.controlPlane.UID && !aboutToBeDeleted {
			references = append(references, *reference)
		}
	}
	return references, nil
}

// maintainReferences adds an automatic reference to the newest good source, and deletes the old automatic references.
// It also deletes the references that cannot be restored after a migration to another etcd.
//
// It returns the given references together with the added one, even if it returns an error too.
func (c *Controllers) maintainReferences(
	ctx context.Context, app application, sources assessment.Sources, references []cachedReference,
) ([]cachedReference, error) {
	ownersErr := c.removeOwners(ctx, app, references)
	added, addErr := c.addAutomaticReference(ctx, app, sources, references)
	if added != nil {
		references = append(references, cachedReference{ObjectMeta: added.ObjectMeta})
	}

	var withoutSource []cachedReference
	for i := range references {
		if !sources.Has(sourceUID(&references[i])) {
			withoutSource = append(withoutSource, references[i])
		}
	}
	deleteOldErr := c.deleteOldAutomaticReferences(ctx, app, sources, references)
	deleteLeftBehindErr := c.deleteReferencesLeftBehind(ctx, app, withoutSource)
	return references, errors.Join(ownersErr, addErr, deleteOldErr, deleteLeftBehindErr)
}

// addAutomaticReference creates a reference to the newest good source, and returns it. It returns nil if that source
// already has a reference, or if no automatic reference is wanted.
//
// An application needs a reference at all times, because every RestoreJob has to name a Backup, even if it reads the
// change log. Without one, an undelete would have to wait for a snapshot.
func (c *Controllers) addAutomaticReference(
	ctx context.Context, app application, sources assessment.Sources, references []cachedReference,
) (*backupsv1alpha1.Backup, error) {
	source := sources.NewestGood
	if source == nil {
		return nil, nil
	}
	for i := range references {
		if sourceUID(&references[i]) == source.UID {
			return nil, nil
		}
	}
	wanted, err := c.wantsAutomaticReference(ctx, app)
	if err != nil {
		return nil, err
	}
	if !wanted {
		return nil, nil
	}

	reference := referenceTo(app, *source)
	// The default Plan of an own etcd stands in for the application's Plan, whose Backups stay as long as their sources.
	if !source.OfDefaultPlan || !cozystack.IsOwnEtcd(app.ObjectKey, app.etcd) {
		reference.Labels[backupsv1alpha1.LabelAutomatic] = "true"
	}
	if err := c.Create(ctx, reference); client.IgnoreAlreadyExists(err) != nil {
		return nil, fmt.Errorf("create Backup %s: %w", client.ObjectKeyFromObject(reference), err)
	}
	return reference, nil
}

// wantsAutomaticReference reports whether a Plan backs up the application's etcd, and no BackupJob is about to create a
// reference.
func (c *Controllers) wantsAutomaticReference(ctx context.Context, app application) (bool, error) {
	plans := &backupsv1alpha1.PlanList{}
	if err := c.List(ctx, plans, client.InNamespace(app.etcd.Namespace)); err != nil {
		return false, fmt.Errorf("list Plans: %w", err)
	}
	jobs := &backupsv1alpha1.BackupJobList{}
	if err := c.List(ctx, jobs, client.InNamespace(app.Namespace)); err != nil {
		return false, fmt.Errorf("list BackupJobs: %w", err)
	}

	for i := range jobs.Items {
		if isAboutToCreateReference(&jobs.Items[i], app) {
			return false, nil
		}
	}
	for i := range plans.Items {
		target := plans.Items[i].Spec.ApplicationRef
		if backupstrategy.IsEtcdApplication(target) && target.Name == app.etcd.Name {
			return true, nil
		}
	}
	return false, nil
}

// isAboutToCreateReference reports whether a job is backing up the application through this controller. A job that
// waits for the next snapshot interval does not count, because that can take long.
func isAboutToCreateReference(job *backupsv1alpha1.BackupJob, app application) bool {
	target := job.Spec.ApplicationRef
	if !backupstrategy.IsKubernetesApplication(target) || target.Name != app.Name {
		return false
	}
	claimed := meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionResolved)
	waitsForInterval := status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonRateLimited
	return claimed && !job.Status.Phase.Terminal() && !waitsForInterval
}

// deleteOldAutomaticReferences deletes the old automatic references, except for those that a RestoreJob may still need.
func (c *Controllers) deleteOldAutomaticReferences(
	ctx context.Context, app application, sources assessment.Sources, references []cachedReference,
) error {
	unneeded, err := withoutNeededReferences(ctx, c.Client, app.Namespace, oldAutomaticReferences(sources, references))
	if err != nil {
		return err
	}
	// The cache may lack a new RestoreJob, so the API server has to confirm the result before anything is deleted.
	unneeded, err = withoutNeededReferences(ctx, c.Uncached, app.Namespace, unneeded)
	if err != nil {
		return err
	}

	var errs []error
	for i := range unneeded {
		errs = append(errs, c.deleteReference(ctx, &unneeded[i]))
	}
	return errors.Join(errs...)
}

// oldAutomaticReferences returns the automatic references that are not kept. Each lineage keeps keptAutomatic of them,
// and prefers the newest good states.
func oldAutomaticReferences(sources assessment.Sources, references []cachedReference) []cachedReference {
	var automatic []cachedReference
	for _, reference := range references {
		if reference.Labels[backupsv1alpha1.LabelAutomatic] == "true" {
			automatic = append(automatic, reference)
		}
	}
	slices.SortFunc(automatic, func(a, b cachedReference) int {
		newestFirst := sources.GoodAt(sourceUID(&b)).Compare(sources.GoodAt(sourceUID(&a)))
		return cmp.Or(newestFirst, cmp.Compare(b.Name, a.Name))
	})

	// Lineages are counted separately, so that the snapshots of an etcd that started empty do not displace the last
	// snapshots with data.
	var old []cachedReference
	perLineage := map[string]int{}
	for _, reference := range automatic {
		lineage := sources.LineageOf(sourceUID(&reference))
		perLineage[lineage]++
		if perLineage[lineage] > keptAutomatic {
			old = append(old, reference)
		}
	}
	return old
}

// withoutNeededReferences returns the references that no RestoreJob of the namespace may still need. It makes no
// request if there are no references.
func withoutNeededReferences(
	ctx context.Context, reader client.Reader, namespace string, references []cachedReference,
) ([]cachedReference, error) {
	if len(references) == 0 {
		return nil, nil
	}
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := reader.List(ctx, jobs, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	needed := map[string]bool{}
	for i := range jobs.Items {
		if job := &jobs.Items[i]; mayStillNeedBackup(job) {
			needed[job.Spec.BackupRef.Name] = true
		}
	}
	return slices.DeleteFunc(references, func(reference cachedReference) bool { return needed[reference.Name] }), nil
}

// mayStillNeedBackup reports whether a job is unfinished, or has left a half-restored control plane and must be
// repeated.
func mayStillNeedBackup(job *backupsv1alpha1.RestoreJob) bool {
	mustBeRepeated := status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonWriteUnfinished
	return !job.Status.Phase.Terminal() || mustBeRepeated
}

// referencesToOtherNamespaces returns the references whose sources are not in the namespace of the application's etcd.
// It returns none if the etcd is unknown.
func referencesToOtherNamespaces(references []cachedReference, app application) []cachedReference {
	if app.etcd.Name == "" {
		return nil
	}
	var found []cachedReference
	for _, reference := range references {
		if reference.Labels[backupsv1alpha1.LabelSourceNamespace] != app.etcd.Namespace {
			found = append(found, reference)
		}
	}
	return found
}

// deleteReferencesLeftBehind deletes the candidates that a migration has made useless. Such a reference points at the
// application's previous etcd, or at a snapshot that was taken during the migration. The candidates come from caches,
// so the control plane and the sources are read again from the API server.
func (c *Controllers) deleteReferencesLeftBehind(
	ctx context.Context, app application, candidates []cachedReference,
) error {
	if len(candidates) == 0 {
		return nil
	}

	current := &kamajiv1alpha1.TenantControlPlane{}
	if err := c.Uncached.Get(ctx, client.ObjectKeyFromObject(app.controlPlane), current); err != nil {
		return client.IgnoreNotFound(err)
	}
	recreated := current.UID != app.controlPlane.UID
	migrated := assessment.DataStoreOf(current) != assessment.DataStoreOf(app.controlPlane)
	if recreated || migrated {
		// The cache is behind. When it catches up, the event of the control plane causes another reconcile.
		return nil
	}

	sources, err := c.listSources(ctx, app)
	if err != nil {
		return err
	}
	var errs []error
	for i := range candidates {
		if findSourceOf(&candidates[i], sources) == nil {
			errs = append(errs, c.deleteReference(ctx, &candidates[i]))
		}
	}
	return errors.Join(errs...)
}
