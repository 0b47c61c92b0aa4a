package preflight

import (
	"context"
	"fmt"
	"iter"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/fence"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
)

// placeholderJob stands for the UID of the RestoreJob in a dry run.
const placeholderJob = "dry-run"

// Recreation describes a restore with the method Replace.
type Recreation struct {
	// Cluster has the metadata and the spec of the new cluster.
	Cluster *etcdv1alpha2.EtcdCluster
	// Manifest is that cluster exactly as the restore would create it.
	Manifest *unstructured.Unstructured
	// Release is the HelmRelease that the restore has yet to suspend, or nil.
	Release *unstructured.Unstructured
	// ClusterExists and ReadyMembers describe the cluster that the restore would delete.
	ClusterExists bool
	ReadyMembers  int64
	// SnapshotBytes is the size of the largest snapshot that the new cluster may have to start from.
	SnapshotBytes  int64
	RetainsVolumes bool
	// StagingClaims are the sizes of the temporary claims that the restore has yet to create.
	StagingClaims []resource.Quantity
	// ChangesSpec means that the new cluster gets other storage or TLS settings than the old one has.
	ChangesSpec bool
	// FenceOptional means that the controller runs with --allow-missing-fence.
	FenceOptional bool
	// SkipDryRuns has the effect of the cluster's annotation skip-pod-dry-run.
	SkipDryRuns bool
	Now         time.Time
}

// recreationChecks must pass before a cluster is deleted. The running members prove nothing: they have been admitted,
// and have read their Secrets and bound their volumes. And a rollback would fail in the same way as the restore.
var recreationChecks = []func(Recreation, context.Context, *Checks) error{
	Recreation.checkSecrets,
	Recreation.checkStorage,
	Recreation.checkMembers,
	Recreation.checkStagingClaims,
	Recreation.checkNodes,
	Recreation.checkServices,
	Recreation.checkCluster,
	Recreation.checkClusterUpdates,
	Recreation.checkDeletion,
	Recreation.checkRemoval,
	Recreation.checkRelease,
	Recreation.checkFence,
	Recreation.checkVolumes,
}

// Obstacles runs the checks of a recreation in order, and yields the error of each check that does not pass. A terminal
// error is a refusal.
func (c *Checks) Obstacles(ctx context.Context, r Recreation) iter.Seq[error] {
	return func(yield func(error) bool) {
		for _, check := range recreationChecks {
			err := check(r, ctx, c)
			if IsInconclusive(err) {
				if !yield(err) {
					return
				}
				// A user who skips the dry runs must know what the rest of this check finds.
				skipping := r
				skipping.SkipDryRuns = true
				err = check(skipping, ctx, c)
			}
			if err != nil && !yield(err) {
				return
			}
		}
	}
}

// skipsDryRuns reports whether the optional dry runs are left out. Without a cluster, the restore takes nothing down,
// so they could only delay the recovery.
func (r Recreation) skipsDryRuns() bool {
	return !r.ClusterExists || r.SkipDryRuns || SkipsDryRuns(r.Cluster.Annotations)
}

func (r Recreation) checkSecrets(ctx context.Context, c *Checks) error {
	return etcd.CheckMemberSecrets(ctx, c.Reader, r.Cluster, r.Now)
}

func (r Recreation) checkStorage(ctx context.Context, c *Checks) error {
	return c.CheckStorageClass(ctx, r.Cluster, r.RetainsVolumes)
}

func (r Recreation) checkMembers(ctx context.Context, c *Checks) error {
	if r.SkipDryRuns {
		c = c.WithoutDryRuns()
	}
	return c.CheckRecreation(ctx, r.Cluster, r.ClusterExists, r.SnapshotBytes)
}

func (r Recreation) checkNodes(ctx context.Context, c *Checks) error {
	if !r.ClusterExists {
		return nil
	}
	err := c.CheckPodsCanTerminate(ctx, r.Cluster.Namespace, r.Cluster.Name, r.Now)
	if fault.ReasonOf(err, "") == backupsv1alpha1.ReasonMemberPodStuck {
		// The Pod's node may still come back. The restore waits for that, and the health reports it.
		return nil
	}
	if err != nil {
		return err
	}
	return c.CheckNodes(ctx, r.Cluster, r.ReadyMembers)
}

func (r Recreation) checkServices(ctx context.Context, c *Checks) error {
	if r.skipsDryRuns() {
		return nil
	}
	for _, service := range etcdoperator.Services(r.Cluster) {
		existing := &corev1.Service{}
		err := c.Reader.Get(ctx, client.ObjectKeyFromObject(service), existing)
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("read Service %s: %w", service.Name, err)
		}
		// A Service without an owner outlives the cluster, and the operator then uses it.
		if err == nil && len(existing.OwnerReferences) == 0 {
			continue
		}
		if err := c.tryOperatorCreate(ctx, "the new Service "+service.Name, service); err != nil {
			return err
		}
	}
	return nil
}

func (r Recreation) checkCluster(ctx context.Context, c *Checks) error {
	err := c.Writer.Create(ctx, r.Manifest.DeepCopy(), client.DryRunAll, fieldOwner)
	if fence.Refused(err) {
		// The restore sets its own fence, and repeats this dry run under it.
		return nil
	}
	write := plannedWrite{
		subject: "the recreated EtcdCluster",
		reason:  backupsv1alpha1.ReasonRecreateRefused,
		remedy:  "Fix the field or the policy",
	}
	return c.judge(write, err)
}

// checkClusterUpdates tries an update on the old cluster, in place of the new one. That shows nothing if they differ,
// because the purpose of the change may be to satisfy a policy.
func (r Recreation) checkClusterUpdates(ctx context.Context, c *Checks) error {
	if r.skipsDryRuns() || r.ChangesSpec {
		return nil
	}
	return c.CheckHistory(ctx, r.Manifest)
}

func (r Recreation) checkDeletion(ctx context.Context, c *Checks) error {
	if r.skipsDryRuns() {
		return nil
	}
	write := plannedWrite{
		subject: "the deletion of the EtcdCluster",
		reason:  backupsv1alpha1.ReasonRecreateRefused,
		remedy:  ownWriteRemedy,
	}
	return c.judge(write, client.IgnoreNotFound(c.Writer.Delete(ctx, r.Manifest.DeepCopy(), client.DryRunAll)))
}

func (r Recreation) checkRelease(ctx context.Context, c *Checks) error {
	if r.skipsDryRuns() || r.Release == nil {
		return nil
	}
	const notSuspendedYet = false
	suspend := flux.SuspendPatch(r.Release.GetFinalizers(), placeholderJob, notSuspendedYet)
	// Resuming leads back to the release as it is now.
	resume := map[string]any{}
	for _, change := range []map[string]any{suspend, resume} {
		if _, err := c.tryMergePatch(ctx, backupsv1alpha1.ReasonReleaseUnsafe, r.Release, change); err != nil {
			return err
		}
	}
	return nil
}

// checkFence runs even without a cluster, because no restore continues without the fence.
func (r Recreation) checkFence(ctx context.Context, c *Checks) error {
	if r.FenceOptional || r.SkipDryRuns || SkipsDryRuns(r.Cluster.Annotations) {
		return nil
	}
	return c.CheckFence(ctx, client.ObjectKeyFromObject(r.Cluster))
}

// CheckFence checks that the controller could copy the fence of an EtcdCluster to its Namespace.
func (c *Checks) CheckFence(ctx context.Context, cluster client.ObjectKey) error {
	write := plannedWrite{
		subject: "the fence's annotation on Namespace " + cluster.Namespace,
		reason:  backupsv1alpha1.ReasonFenceMissing,
		remedy: fmt.Sprintf("Give the Namespace what the policy requires (kubectl label namespace %s KEY=VALUE), "+
			"or exempt the controller's ServiceAccount from that policy", cluster.Namespace),
	}
	return c.judge(write, client.IgnoreNotFound(fence.SetForCheck(ctx, c.Writer, cluster, client.DryRunAll)))
}

func (r Recreation) checkVolumes(ctx context.Context, c *Checks) error {
	if r.skipsDryRuns() || !r.RetainsVolumes {
		return nil
	}
	claims := &corev1.PersistentVolumeClaimList{}
	if err := c.Reader.List(ctx, claims, inCluster(r.Cluster.Namespace, r.Cluster.Name)...); err != nil {
		return fmt.Errorf("list PersistentVolumeClaims: %w", err)
	}

	for _, claim := range keepMemberClaims(claims.Items, r.Cluster.Name) {
		if claim.Spec.VolumeName == "" {
			continue
		}
		volume, err := volumes.Bound(ctx, c.Reader, claim.Spec.VolumeName, claim.UID)
		if err != nil {
			return err
		}
		if volume == nil {
			continue
		}
		patch := client.MergeFrom(volume.DeepCopy())
		volumes.SetRetained(volume, placeholderJob, r.Now)
		if err := c.tryPatch(ctx, backupsv1alpha1.ReasonVolumesNotKept, "PersistentVolume", volume, patch); err != nil {
			return err
		}
	}
	return nil
}
