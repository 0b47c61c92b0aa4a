package identities

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;backupclasses,verbs=list;watch

// saveLiving brings the identity of a living control plane up to date, and freezes it if its release is being deleted.
func (r *Reconciler) saveLiving(ctx context.Context, cp *controlPlane) error {
	isApplication := cp.release.Labels[cozystack.LabelApplicationKind] == cozystack.KindKubernetes
	releaseDeleted := isApplication && !cp.release.DeletionTimestamp.IsZero()
	if cp.identity == nil {
		if !isApplication || cozystack.IsRebuilding(cp.release) {
			return nil
		}
		entry := cp.entryIn(cp.sources[0])
		cp.identity = &identity.Identity{
			Namespace: cp.Namespace, Application: cp.Name,
			UID: cp.uid, DataStore: entry.DataStore, Schema: entry.DataStoreSchema,
		}
	}

	if !releaseDeleted {
		// Flux uninstalls nothing of a suspended HelmRelease, so a control plane can survive that deletion.
		cp.identity.Deletion = nil
	}
	if isApplication && cp.identity.Deletion == nil {
		if err := r.refresh(ctx, cp); err != nil {
			return err
		}
		if releaseDeleted {
			cp.identity.Deletion = r.observeDeletion(ctx, cp)
		}
	}
	if err := identity.Write(ctx, r.Client, cp.identity); err != nil {
		return err
	}
	return r.flushChangeLog(ctx, cp)
}

// refresh copies the application into its identity, in memory.
func (r *Reconciler) refresh(ctx context.Context, cp *controlPlane) error {
	id := cp.identity
	id.Release = cp.release.UID
	if !cozystack.IsRebuilding(cp.release) {
		id.Values = cozystack.ValuesOf(cp.release)
	}

	secrets, err := cozystack.ReadSecrets(ctx, r.Uncached, cp.Namespace, cozystack.IdentitySecrets(cp.release.Name))
	if err != nil {
		return err
	}
	id.Secrets = withSaved(secrets, id.Secrets)

	// What has changed after the deletion began does not count.
	now := cp.now
	if deletedAt := cp.release.DeletionTimestamp; !deletedAt.IsZero() {
		now = deletedAt.UTC()
	}
	pools, err := r.readPools(ctx, cp)
	if err != nil {
		return err
	}
	id.Pools = withRecentlyDeleted(pools, id.Pools, now)

	retention, err := r.readRetention(ctx, cp)
	if err != nil {
		return err
	}
	id.Retention = retentionInEffect(retention, id.Retention, now)
	return nil
}

// withSaved adds the saved Secrets that no longer exist. Cozystack deletes some of them early in a deletion.
func withSaved(existing, saved []cozystack.Secret) []cozystack.Secret {
	all := slices.Concat(existing, saved)
	slices.SortStableFunc(all, func(a, b cozystack.Secret) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(all, func(a, b cozystack.Secret) bool { return a.Name == b.Name })
}

// readPools returns the application's pools from the cache.
func (r *Reconciler) readPools(ctx context.Context, cp *controlPlane) ([]identity.Pool, error) {
	// The cache has HelmReleases only in this form.
	releases := apis.UnstructuredList(fluxv2.GroupVersion.WithKind("HelmRelease"))
	isPool := client.MatchingLabels{cozystack.LabelApplicationKind: cozystack.KindPool}
	if err := r.List(ctx, releases, client.InNamespace(cp.Namespace), isPool); err != nil {
		return nil, fmt.Errorf("list worker pools: %w", err)
	}

	var pools []identity.Pool
	for i := range releases.Items {
		release, err := flux.TypedRelease(&releases.Items[i])
		if err != nil {
			return nil, err
		}
		found, isPool := cozystack.PoolOf(release)
		if !isPool || found.ControlPlane() != cp.release.Name {
			continue
		}
		pool := identity.Pool{Pool: found}
		if !release.DeletionTimestamp.IsZero() {
			pool.DeletedAt = release.DeletionTimestamp.UTC()
		}
		pools = append(pools, pool)
	}
	return pools, nil
}

// withRecentlyDeleted adds the saved pools that no longer exist, and drops all that were deleted before identity.Grace.
func withRecentlyDeleted(existing, saved []identity.Pool, now time.Time) []identity.Pool {
	all := slices.Clone(existing)
	for _, pool := range saved {
		if !slices.ContainsFunc(existing, func(other identity.Pool) bool { return other.Name == pool.Name }) {
			pool.DeletedAt = cmp.Or(pool.DeletedAt, now)
			all = append(all, pool)
		}
	}
	slices.SortFunc(all, func(a, b identity.Pool) int { return cmp.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(all, func(pool identity.Pool) bool { return !pool.ReturnsAfterDeletionAt(now) })
}

// readRetention returns what the Plans of the application's etcd say now.
func (r *Reconciler) readRetention(ctx context.Context, cp *controlPlane) (identity.Retention, error) {
	plans := &backupsv1alpha1.PlanList{}
	if err := r.List(ctx, plans, client.InNamespace(cp.Namespace)); err != nil {
		return identity.Retention{}, fmt.Errorf("list Plans: %w", err)
	}
	classes := &backupsv1alpha1.BackupClassList{}
	if err := r.List(ctx, classes); err != nil {
		return identity.Retention{}, fmt.Errorf("list BackupClasses: %w", err)
	}

	var retention identity.Retention
	unlimited := false
	for plan, policy := range retentionpolicy.PoliciesOf(cp.etcd().Name, plans.Items, classes.Items) {
		retention.Plans = append(retention.Plans, plan)
		retention.MaxAge.Duration = max(retention.MaxAge.Duration, policy.MaxAge)
		unlimited = unlimited || policy.MaxAge == 0 || policy.DryRun
	}
	if unlimited {
		retention.MaxAge.Duration = 0
	}
	slices.Sort(retention.Plans)
	return retention, nil
}

// retentionInEffect returns the current retention, or the saved one while the change does not apply yet.
func retentionInEffect(current, saved identity.Retention, now time.Time) identity.Retention {
	delay := delayOfChange(saved, current)
	announced := saved.Next != nil && saved.Next.MaxAge == current.MaxAge && slices.Equal(saved.Next.Plans, current.Plans)
	if !announced {
		saved.Next, saved.NextSince = &current, now
	}
	if delay == 0 || !now.Before(saved.NextSince.Add(delay)) {
		return current
	}
	return saved
}

// delayOfChange returns after how long a change of the Plans applies to a deletion. An edit that keeps less has its
// usual notice period. A Plan that is deleted together with the application still counts.
func delayOfChange(from, to identity.Retention) time.Duration {
	if len(from.Plans) == 0 {
		return 0
	}
	if len(to.Plans) == 0 {
		return identity.Grace
	}

	const unlimited = time.Duration(math.MaxInt64)
	keepsLess := cmp.Or(to.MaxAge.Duration, unlimited) < cmp.Or(from.MaxAge.Duration, unlimited)
	planDeleted := slices.ContainsFunc(from.Plans, func(plan string) bool { return !slices.Contains(to.Plans, plan) })
	switch {
	case keepsLess:
		return retentionpolicy.NoticePeriod
	case planDeleted && to.MaxAge == from.MaxAge:
		return identity.Grace
	}
	return 0
}
