package gitops

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// observeDeletionPolicy reads whether the EtcdCluster is deleted with the Etcd.
func (p *reconcileContext) observeDeletionPolicy() {
	switch policy := strings.TrimSpace(p.etcd.Annotations[gitopsv1alpha1.AnnotationDeletionPolicy]); {
	case policy == "" || strings.EqualFold(policy, gitopsv1alpha1.DeletionKeep):
	case strings.EqualFold(policy, gitopsv1alpha1.DeletionDelete):
		p.seen.Deletes = true
	default:
		p.seen.Unclear = fmt.Sprintf("annotation %s is %q: write %s or %s",
			gitopsv1alpha1.AnnotationDeletionPolicy, policy, gitopsv1alpha1.DeletionKeep, gitopsv1alpha1.DeletionDelete)
	}
}

// observeUsers finds the control planes whose data would be deleted with the cluster. The admission policy etcd-in-use.cozy-etcd.io
// exempts the controller for the sake of restores, so the same check is made here on behalf of the user who deleted the Etcd.
func (p *reconcileContext) observeUsers(ctx context.Context) error {
	s := &p.seen
	if !s.Deleting || !s.Deletes || s.Cluster == nil || !s.Cluster.Started || deletionAllowed(p.etcd) || deletionAllowed(p.cluster) {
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
	_, planes, err := finder.ControlPlanes(ctx, p.etcd.Namespace, p.etcd.Name) // status.usedBy may lag behind
	if err != nil {
		return err
	}
	for i := range planes {
		users.Insert(client.ObjectKeyFromObject(&planes[i]).String())
	}
	if users.Len() > 0 {
		s.InUse = fmt.Sprintf("%s, such as %s", text.Count(users.Len(), "control plane"), sets.List(users)[0])
	}
	return nil
}

func deletionAllowed(o client.Object) bool {
	return strings.EqualFold(strings.TrimSpace(o.GetAnnotations()[gitopsv1alpha1.AnnotationAllowDeletion]), "true")
}
