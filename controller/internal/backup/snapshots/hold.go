package snapshots

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const clusterKind = "EtcdCluster"

// Hold makes the EtcdCluster a second owner of a new EtcdSnapshot. If the snapshot's job is deleted, the garbage
// collector then removes only the reference to the job. The snapshot stays until the controller has seen it.
//
// Unlike a finalizer, a second owner never delays the deletion of the job, the cluster or the namespace.
func Hold(snapshot *etcdv1alpha2.EtcdSnapshot, cluster metav1.Object) {
	snapshot.OwnerReferences = append(snapshot.OwnerReferences, metav1.OwnerReference{
		APIVersion: etcdv1alpha2.GroupVersion.String(),
		Kind:       clusterKind,
		Name:       cluster.GetName(),
		UID:        cluster.GetUID(),
	})
}

// IsHeld reports whether an EtcdSnapshot has the owner that Hold adds.
func IsHeld(snapshot metav1.Object) bool {
	return slices.ContainsFunc(snapshot.GetOwnerReferences(), isHold)
}

func isHold(owner metav1.OwnerReference) bool {
	return owner.Kind == clusterKind && !ptr.Deref(owner.Controller, false)
}

// Release removes the owner that Hold has added, so that the EtcdSnapshot is deleted together with its job.
func (m Manager) Release(ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot) error {
	released := snapshot.DeepCopy()
	released.OwnerReferences = slices.DeleteFunc(released.OwnerReferences, isHold)
	patch := client.MergeFromWithOptions(snapshot, client.MergeFromWithOptimisticLock{})
	if err := m.Client.Patch(ctx, released, patch); err != nil {
		return fmt.Errorf("remove the EtcdCluster from the owners of EtcdSnapshot %q: %w", snapshot.Name, err)
	}
	return nil
}
