package stagingclaim

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

// +kubebuilder:rbac:groups="",resources=persistentvolumeclaims;persistentvolumes,verbs=patch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=patch
// +kubebuilder:rbac:groups=ops.cozy-etcd.io,resources=etcdopsrequests,verbs=create

// MembersForRestart is the size from which a cluster keeps its quorum while one member restarts.
const MembersForRestart = 3

// Release removes a restore's writer, its claims and their volumes. No cluster may still have to start from them.
//
// The first member's Pod mounts its claim for as long as it exists, and could not start again with a claim that is being
// deleted. So that Pod becomes the claim's owner, and the garbage collector deletes the claim after it.
func (c *Claims) Release(ctx context.Context, cluster client.ObjectKey, job types.UID) error {
	// After an error, the claims would use the tenant's quota until the next periodic sweep.
	const attempts = 4
	for attempt := 1; ; attempt++ {
		err := c.release(ctx, cluster, job)
		if err == nil || attempt == attempts || !backoff.Sleep(ctx, pollInterval<<attempt) {
			return err
		}
	}
}

func (c *Claims) release(ctx context.Context, cluster client.ObjectKey, job types.UID) error {
	if err := c.deleteWriter(ctx, cluster.Namespace, job); err != nil {
		return err
	}

	for _, name := range []string{backupsv1alpha1.StagingClaim(job), backupsv1alpha1.RollbackClaim(job)} {
		claim, err := c.find(ctx, cluster.Namespace, name)
		if err != nil {
			return err
		}
		if claim == nil {
			continue
		}
		if err := c.releaseClaim(ctx, cluster, claim); err != nil {
			return fmt.Errorf("release PersistentVolumeClaim %s: %w", name, err)
		}
	}
	return nil
}

func (c *Claims) releaseClaim(ctx context.Context, key client.ObjectKey, claim *corev1.PersistentVolumeClaim) error {
	if err := c.discardVolume(ctx, claim); err != nil {
		return err
	}
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := c.Reader.Get(ctx, key, cluster); client.IgnoreNotFound(err) != nil {
		return err
	}
	if err := c.detachMembers(ctx, cluster, claim.Name); err != nil {
		return err
	}

	members := &corev1.PodList{}
	ofCluster := client.MatchingLabels{etcdv1alpha2.LabelCluster: key.Name}
	if err := c.Reader.List(ctx, members, client.InNamespace(key.Namespace), ofCluster); err != nil {
		return err
	}
	user := slices.IndexFunc(members.Items, func(pod corev1.Pod) bool { return slices.Contains(pods.Claims(&pod), claim.Name) })
	if user < 0 {
		return client.IgnoreNotFound(c.Client.Delete(ctx, claim, client.Preconditions{UID: &claim.UID}))
	}

	pod := &members.Items[user]
	patch := client.MergeFrom(claim.DeepCopy())
	claim.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}}
	if err := c.Client.Patch(ctx, claim, patch); err != nil {
		return client.IgnoreNotFound(err)
	}
	return c.requestRestart(ctx, cluster, claim)
}

// discardVolume makes sure that a provisioned volume is deleted with its claim, even if its class retains volumes.
func (c *Claims) discardVolume(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	if claim.Spec.VolumeName == "" {
		return nil
	}
	volume, err := volumes.Bound(ctx, c.Reader, claim.Spec.VolumeName, claim.UID)
	if err != nil || volume == nil {
		return err
	}
	provisioned := metav1.HasAnnotation(volume.ObjectMeta, "pv.kubernetes.io/provisioned-by")
	if !provisioned || volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
		return nil
	}

	before := volume.DeepCopy()
	volume.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
	return c.Client.Patch(ctx, volume, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// detachMembers keeps the next Pod of the first member from mounting the claim. Package restorecleanup has usually done
// that already. Without a cluster ID, that Pod would start an empty cluster.
func (c *Claims) detachMembers(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, claim string) error {
	if cluster.Status.ClusterID == "" {
		return nil
	}
	members := &etcdv1alpha2.EtcdMemberList{}
	if err := c.Reader.List(ctx, members, client.InNamespace(cluster.Namespace)); err != nil {
		return err
	}

	for _, member := range members.Items {
		restore := member.Spec.Restore
		startsFromClaim := restore != nil && restore.Source.PVC != nil && restore.Source.PVC.ClaimName == claim
		if !startsFromClaim || !metav1.IsControlledBy(&member, cluster) {
			continue
		}
		detach := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"restore":null}}`))
		if err := c.Client.Patch(ctx, &member, detach, client.FieldOwner(backupsv1alpha1.RestoreFieldManager)); err != nil {
			return err
		}
	}
	return nil
}

// requestRestart asks for a restart of the first member, if the cluster can spare it. A request for an unhealthy
// cluster would only hold up the next restore.
func (c *Claims) requestRestart(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, claim *corev1.PersistentVolumeClaim,
) error {
	replicas := rolloutdiff.Replicas(cluster.Spec)
	healthy := cluster.DeletionTimestamp.IsZero() && int(cluster.Status.ReadyMembers) >= replicas
	if replicas < MembersForRestart || !healthy {
		return nil
	}

	job := claim.Labels[backupsv1alpha1.LabelStagingClaim]
	request := &opsv1alpha1.EtcdOpsRequest{
		Namespace: cluster.Namespace,
		Name:      fmt.Sprintf("release-claim-%.8s", job),
		Labels:    map[string]string{backupsv1alpha1.LabelStagingClaim: job},
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: etcdv1alpha2.GroupVersion.String(), Kind: "EtcdCluster", Name: cluster.Name, UID: cluster.UID,
		}},
		Spec: opsv1alpha1.EtcdOpsRequestSpec{
			ClusterRef: corev1.LocalObjectReference{Name: cluster.Name},
			Type:       opsv1alpha1.Restart,
		},
	}
	return client.IgnoreAlreadyExists(c.Client.Create(ctx, request))
}
