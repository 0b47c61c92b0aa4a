package gitops

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func addFinalizer(Observed) Decision {
	action := func(rc *reconcileContext, ctx context.Context) error {
		return rc.patchFinalizer(ctx, controllerutil.AddFinalizer)
	}
	return do("AddFinalizer", action, gitopsv1alpha1.ReasonChanging,
		"adding the finalizer, because the EtcdCluster is to be deleted with the Etcd").WithoutStatus()
}

func removeFinalizer(Observed) Decision {
	action := func(rc *reconcileContext, ctx context.Context) error {
		return client.IgnoreNotFound(rc.patchFinalizer(ctx, controllerutil.RemoveFinalizer))
	}
	return do("RemoveFinalizer", action, gitopsv1alpha1.ReasonDeleting, "removing the finalizer").WithoutStatus()
}

func (rc *reconcileContext) patchFinalizer(ctx context.Context, addOrRemove func(client.Object, string) bool) error {
	before := rc.etcd.DeepCopy()
	addOrRemove(rc.etcd, gitopsv1alpha1.Finalizer)
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	return rc.Client.Patch(ctx, rc.etcd, patch, fieldOwner)
}

func awaitRelease(s Observed) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonDeleting,
		"EtcdCluster %q was not deleted, because its Helm release may still contain it: %s. "+
			"To keep the cluster, annotate this Etcd with %s=%s. "+
			"To delete it with its data, annotate it with %s=true",
		s.Name, s.ReleaseError,
		gitopsv1alpha1.AnnotationDeletionPolicy, gitopsv1alpha1.DeletionKeep,
		gitopsv1alpha1.AnnotationAllowDeletion)
}

func waitWhileInUse(s Observed) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonDataStoreInUse,
		"EtcdCluster %q was not deleted: it holds the data of %s. Delete those TenantControlPlanes first. "+
			"To keep the cluster, annotate this Etcd with %s=%s. "+
			"To delete it with their data, annotate it with %s=true",
		s.Name, s.InUse,
		gitopsv1alpha1.AnnotationDeletionPolicy, gitopsv1alpha1.DeletionKeep,
		gitopsv1alpha1.AnnotationAllowDeletion)
}

// deleteCluster deletes only the cluster that was observed, and not a newer cluster of the same name.
func deleteCluster(s Observed) Decision {
	action := func(rc *reconcileContext, ctx context.Context) error {
		uid := rc.live.GetUID()
		inBackground := client.PropagationPolicy(metav1.DeletePropagationBackground)
		err := rc.Client.Delete(ctx, rc.live, client.Preconditions{UID: &uid}, inBackground)
		// A conflict means that the cluster of this name has another UID.
		if alreadyGone := apierrors.IsNotFound(err) || apierrors.IsConflict(err); alreadyGone {
			return nil
		}
		return err
	}
	return do("DeleteCluster", action, gitopsv1alpha1.ReasonDeleting,
		"deleting EtcdCluster %q, because the deletion policy is Delete", s.Name)
}

func awaitDeletion(s Observed) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonDeleting, "EtcdCluster %q is being deleted", s.Name)
}

// observeDeletionPolicy reads whether the EtcdCluster is deleted with the Etcd. By default it is kept.
func (rc *reconcileContext) observeDeletionPolicy() {
	policy := strings.TrimSpace(rc.etcd.Setting(gitopsv1alpha1.AnnotationDeletionPolicy))
	if policy == "" || strings.EqualFold(policy, gitopsv1alpha1.DeletionKeep) {
		return
	}
	if strings.EqualFold(policy, gitopsv1alpha1.DeletionDelete) {
		rc.state.DeleteCluster = true
		return
	}
	rc.state.Unreadable = fmt.Sprintf("annotation %s is %q: use %s or %s",
		gitopsv1alpha1.AnnotationDeletionPolicy, policy, gitopsv1alpha1.DeletionKeep, gitopsv1alpha1.DeletionDelete)
}

// observeControlPlanes finds the control planes whose data would be deleted with the cluster.
//
// The admission policy etcd-in-use.cozy-etcd.io exempts the controller, because restores have to delete clusters that
// are in use. So the controller makes the same check here, on behalf of the user who deleted the Etcd.
func (rc *reconcileContext) observeControlPlanes(ctx context.Context) error {
	s := &rc.state
	deletionRequested := s.Deleting && s.DeleteCluster
	hasData := s.Cluster != nil && s.Cluster.Started
	wouldDeleteData := deletionRequested && hasData
	if !wouldDeleteData {
		return nil
	}
	if deletionAllowed(rc.etcd) || deletionAllowed(rc.cluster) {
		return nil
	}

	// A Kamaji DataStore points to an etcd, and lists the control planes that keep their data there.
	finder := &kamaji.Finder{Reader: rc.Uncached}
	stores, err := finder.DataStores(ctx, rc.etcd.Namespace, rc.etcd.Name)
	if err != nil {
		return err
	}
	users := sets.New[string]()
	for i := range stores {
		users.Insert(stores[i].Status.UsedBy...)
	}

	// A DataStore's status.usedBy may lag behind, so the control planes are listed too.
	_, controlPlanes, err := finder.ControlPlanes(ctx, rc.etcd.Namespace, rc.etcd.Name)
	if err != nil {
		return err
	}
	for i := range controlPlanes {
		users.Insert(client.ObjectKeyFromObject(&controlPlanes[i]).String())
	}

	if users.Len() > 0 {
		s.InUse = fmt.Sprintf("%s, such as %s", text.Count(users.Len(), "control plane"), sets.List(users)[0])
	}
	return nil
}

// deletionAllowed reports whether an object is annotated to allow the deletion of a cluster that is in use.
func deletionAllowed(object client.Object) bool {
	value := object.GetAnnotations()[gitopsv1alpha1.AnnotationAllowDeletion]
	return spelling.IsTrue(value)
}
