package delegation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get

// keptAutomatic is how many automatic references an application keeps of each lineage. The previous one remains, because a user may have
// just chosen it.
const keptAutomatic = 2

// cachedReference is the metadata of a reference. It shares its maps with the cache, and must not be modified.
type cachedReference = metav1.PartialObjectMetadata

func sourceUID(reference client.Object) types.UID {
	return types.UID(reference.GetLabels()[backupsv1alpha1.LabelSourceUID])
}

// referencesOf returns the references that the application's control plane owns.
func (c *Controllers) referencesOf(ctx context.Context, a application) ([]cachedReference, error) {
	all, err := apis.CachedMetadata(ctx, c.Metadata, backupKind,
		client.InNamespace(a.Namespace), client.HasLabels{backupsv1alpha1.LabelSourceUID})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(r cachedReference) bool {
		owned := slices.ContainsFunc(r.OwnerReferences, func(o metav1.OwnerReference) bool { return o.UID == a.controlPlane.UID })
		return !owned || !r.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(&r)
	}), nil
}

// maintainReferences makes the automatic reference follow the newest good source, and deletes the references that cannot be restored
// after a migration. It returns the references with the one that it has added, also with an error.
func (c *Controllers) maintainReferences(
	ctx context.Context, a application, sources assessment.Sources, references []cachedReference,
) ([]cachedReference, error) {
	added, addErr := c.addAutomaticReference(ctx, a, sources, references)
	if added != nil {
		references = append(references, cachedReference{ObjectMeta: added.ObjectMeta})
	}
	withoutSource := slices.DeleteFunc(slices.Clone(references), func(r cachedReference) bool { return sources.Has(sourceUID(&r)) })
	return references, errors.Join(
		addErr,
		c.deleteOldAutomaticReferences(ctx, a, sources, references),
		c.deleteReferencesLeftBehind(ctx, a, withoutSource),
	)
}

// addAutomaticReference creates a reference for the newest good source, unless there is one, and returns it or nil. A RestoreJob has to
// name a Backup, also if it reads the change log, and an undelete must not wait for a snapshot.
func (c *Controllers) addAutomaticReference(
	ctx context.Context, a application, sources assessment.Sources, references []cachedReference,
) (*backupsv1alpha1.Backup, error) {
	source := sources.NewestGood
	if source == nil || slices.ContainsFunc(references, func(r cachedReference) bool { return sourceUID(&r) == source.UID }) {
		return nil, nil
	}
	wanted, err := c.wantsAutomaticReference(ctx, a)
	if err != nil {
		return nil, err
	}
	if !wanted {
		return nil, nil
	}
	reference := referenceTo(a, *source)
	reference.Labels[backupsv1alpha1.LabelAutomatic] = "true"
	if err := c.Create(ctx, reference); client.IgnoreAlreadyExists(err) != nil {
		return nil, fmt.Errorf("create Backup %s: %w", client.ObjectKeyFromObject(reference), err)
	}
	return reference, nil
}

// wantsAutomaticReference reports whether a Plan backs up the application's etcd, and no BackupJob is about to create a reference.
func (c *Controllers) wantsAutomaticReference(ctx context.Context, a application) (bool, error) {
	plans := &backupsv1alpha1.PlanList{}
	if err := c.List(ctx, plans, client.InNamespace(a.etcd.Namespace)); err != nil {
		return false, fmt.Errorf("list Plans: %w", err)
	}
	jobs := &backupsv1alpha1.BackupJobList{}
	if err := c.List(ctx, jobs, client.InNamespace(a.Namespace)); err != nil {
		return false, fmt.Errorf("list BackupJobs: %w", err)
	}
	scheduled := slices.ContainsFunc(plans.Items, func(p backupsv1alpha1.Plan) bool {
		return backupstrategy.IsEtcdApplication(p.Spec.ApplicationRef) && p.Spec.ApplicationRef.Name == a.etcd.Name
	})
	backingUp := slices.ContainsFunc(jobs.Items, func(j backupsv1alpha1.BackupJob) bool {
		ofApplication := backupstrategy.IsKubernetesApplication(j.Spec.ApplicationRef) && j.Spec.ApplicationRef.Name == a.Name
		ours := meta.IsStatusConditionTrue(j.Status.Conditions, backupsv1alpha1.ConditionResolved)
		waitsForInterval := status.ReadyReason(j.Status.Conditions) == backupsv1alpha1.ReasonRateLimited
		return ofApplication && ours && !j.Status.Phase.Terminal() && !waitsForInterval
	})
	return scheduled && !backingUp, nil
}

// deleteOldAutomaticReferences keeps the newest ones that can be restored, and those that a RestoreJob may still need.
func (c *Controllers) deleteOldAutomaticReferences(
	ctx context.Context, a application, sources assessment.Sources, references []cachedReference,
) error {
	automatic := slices.DeleteFunc(slices.Clone(references), func(r cachedReference) bool {
		return r.Labels[backupsv1alpha1.LabelAutomatic] != "true"
	})
	slices.SortFunc(automatic, func(x, y cachedReference) int {
		return cmp.Or(sources.RestorableAt(sourceUID(&y)).Compare(sources.RestorableAt(sourceUID(&x))), cmp.Compare(y.Name, x.Name))
	})
	// Lineages are counted separately, so that the snapshots of an etcd that started empty do not displace the last ones with data.
	var old []cachedReference
	counts := map[string]int{}
	for _, r := range automatic {
		lineage := sources.LineageOf(sourceUID(&r))
		counts[lineage]++
		if counts[lineage] > keptAutomatic {
			old = append(old, r)
		}
	}
	for _, reader := range []client.Reader{c.Client, c.Reader} { // the API server confirms what the cache allows
		if len(old) == 0 {
			return nil
		}
		jobs := &backupsv1alpha1.RestoreJobList{}
		if err := reader.List(ctx, jobs, client.InNamespace(a.Namespace)); err != nil {
			return fmt.Errorf("list RestoreJobs: %w", err)
		}
		old = slices.DeleteFunc(old, func(r cachedReference) bool {
			return slices.ContainsFunc(jobs.Items, func(j backupsv1alpha1.RestoreJob) bool { return mayStillNeed(&j, r.Name) })
		})
	}
	var errs []error
	for i := range old {
		errs = append(errs, c.updateReference(ctx, &old[i], "", false))
	}
	return errors.Join(errs...)
}

// mayStillNeed reports whether a job restores a Backup, or has left a half-restored control plane and must be repeated.
func mayStillNeed(job *backupsv1alpha1.RestoreJob, backup string) bool {
	unfinished := !job.Status.Phase.Terminal() || status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonWriteUnfinished
	return unfinished && job.Spec.BackupRef.Name == backup
}

// inOtherNamespace returns the references whose sources are not in the namespace of the application's etcd, if that is known.
func inOtherNamespace(references []cachedReference, a application) []cachedReference {
	if a.etcd.Name == "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(references), func(r cachedReference) bool {
		return r.Labels[backupsv1alpha1.LabelSourceNamespace] == a.etcd.Namespace
	})
}

// deleteReferencesLeftBehind deletes those of some references that have no source for the application's current DataStore. They are of
// an etcd that it has left, or of a snapshot that was taken during the move.
func (c *Controllers) deleteReferencesLeftBehind(ctx context.Context, a application, candidates []cachedReference) error {
	if len(candidates) == 0 {
		return nil
	}
	current := &kamajiv1alpha1.TenantControlPlane{}
	if err := c.Reader.Get(ctx, client.ObjectKeyFromObject(a.controlPlane), current); err != nil {
		return client.IgnoreNotFound(err)
	}
	if current.UID != a.controlPlane.UID || assessment.DataStoreOf(current) != assessment.DataStoreOf(a.controlPlane) {
		return nil // the cache is behind, and its event follows
	}
	sources, err := c.sources(ctx, a)
	if err != nil {
		return err
	}
	var errs []error
	for i := range candidates {
		if first(sources, sourceOf(&candidates[i])) == nil {
			errs = append(errs, c.updateReference(ctx, &candidates[i], "", false))
		}
	}
	return errors.Join(errs...)
}
