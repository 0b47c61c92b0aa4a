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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func addFinalizer(Observed) Decision {
	return do("AddFinalizer", func(p *reconcileContext, ctx context.Context) error {
		return p.patchFinalizer(ctx, controllerutil.AddFinalizer)
	}, gitopsv1alpha1.ReasonChanging, "adding the finalizer, because the EtcdCluster is to be deleted with the Etcd").WithoutStatus()
}

func removeFinalizer(Observed) Decision {
	return do("RemoveFinalizer", func(p *reconcileContext, ctx context.Context) error {
		return client.IgnoreNotFound(p.patchFinalizer(ctx, controllerutil.RemoveFinalizer))
	}, gitopsv1alpha1.ReasonDeleting, "removing the finalizer").WithoutStatus()
}

func (p *reconcileContext) patchFinalizer(ctx context.Context, change func(client.Object, string) bool) error {
	before := p.etcd.DeepCopy()
	change(p.etcd, gitopsv1alpha1.Finalizer)
	return p.Client.Patch(ctx, p.etcd, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), fieldOwner)
}

func inUse(s Observed) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonDataStoreInUse,
		"EtcdCluster %q was not deleted: it holds the data of %s. Delete those TenantControlPlanes first. "+
			"To keep the cluster, annotate this Etcd with %s=%s. To delete it with their data, annotate it with %s=true",
		s.Name, s.InUse, gitopsv1alpha1.AnnotationDeletionPolicy, gitopsv1alpha1.DeletionKeep, gitopsv1alpha1.AnnotationAllowDeletion)
}

// deleteCluster deletes only the cluster that was observed, not a newer one of the same name.
func deleteCluster(s Observed) Decision {
	return do("DeleteCluster", func(p *reconcileContext, ctx context.Context) error {
		uid := p.live.GetUID()
		err := p.Client.Delete(ctx, p.live, client.Preconditions{UID: &uid}, client.PropagationPolicy(metav1.DeletePropagationBackground))
		if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
			return nil
		}
		return err
	}, gitopsv1alpha1.ReasonDeleting, "deleting EtcdCluster %q, because the deletion policy is Delete", s.Name)
}

func awaitDeletion(s Observed) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonDeleting, "EtcdCluster %q is being deleted", s.Name)
}

// observeDeletionPolicy reads whether the EtcdCluster is deleted with the Etcd.
func (p *reconcileContext) observeDeletionPolicy() {
	switch policy := strings.TrimSpace(p.etcd.Setting(gitopsv1alpha1.AnnotationDeletionPolicy)); {
	case policy == "" || strings.EqualFold(policy, gitopsv1alpha1.DeletionKeep):
	case strings.EqualFold(policy, gitopsv1alpha1.DeletionDelete):
		p.state.DeleteCluster = true
	default:
		p.state.Unreadable = fmt.Sprintf("annotation %s is %q: use %s or %s",
			gitopsv1alpha1.AnnotationDeletionPolicy, policy, gitopsv1alpha1.DeletionKeep, gitopsv1alpha1.DeletionDelete)
	}
}

// observeUsers finds the control planes whose data would be deleted with the cluster. The admission policy etcd-in-use.cozy-etcd.io
// exempts the controller, which restores need, so the same check is made here on behalf of the user who deleted the Etcd.
func (p *reconcileContext) observeUsers(ctx context.Context) error {
	s := &p.state
	if !s.Deleting || !s.DeleteCluster || s.Cluster == nil || !s.Cluster.Started || deletionAllowed(p.etcd) || deletionAllowed(p.cluster) {
		return nil
	}
	finder := &kamaji.Finder{Reader: p.Reader}
	stores, err := finder.DataStores(ctx, p.etcd.Namespace, p.etcd.Name)
	if err != nil {
		return err
	}
	users := sets.New[string]()
	for i := range stores {
		users.Insert(stores[i].Status.UsedBy...)
	}
	_, controlPlanes, err := finder.ControlPlanes(ctx, p.etcd.Namespace, p.etcd.Name) // status.usedBy may lag behind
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

func deletionAllowed(o client.Object) bool {
	return strings.EqualFold(strings.TrimSpace(o.GetAnnotations()[gitopsv1alpha1.AnnotationAllowDeletion]), "true")
}
