// Package replacemember is the operation that has the etcd-operator make one member anew, with an empty volume that it fills from the others.
package replacemember

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=delete

// Operation deletes the EtcdMember that spec.member names. The operator takes it out of etcd, and makes the next one from the EtcdCluster.
var Operation = handler.Handler{
	Did:     "are in place",
	Admit:   admit,
	Current: func(w *handler.Context, m *handler.Member) bool { return m.Name != w.Request.Spec.Member },
	Awaits: func(_ *handler.Context, m *handler.Member) string {
		if m.DeletionTimestamp.IsZero() {
			return ""
		}
		return "the etcd-operator takes it out of etcd"
	},
	InPlace:  remove,
	Replaces: true,
}

// remove deletes exactly the version that was read, after exempting it from the operator's policy against deleting members.
func remove(ctx context.Context, w *handler.Context, m *handler.Member) error {
	if m.Annotations[etcdv1alpha2.AnnotationAllowMemberDeletion] != "true" {
		before := m.EtcdMember.DeepCopy()
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, etcdv1alpha2.AnnotationAllowMemberDeletion, "true")
		if err := w.Client.Patch(ctx, m.EtcdMember, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
			return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonMemberNotFound, "annotate EtcdMember "+m.Name)
		}
	}
	only := client.Preconditions(metav1.Preconditions{UID: &m.UID, ResourceVersion: &m.ResourceVersion})
	if err := w.Client.Delete(ctx, m.EtcdMember, only); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete EtcdMember %s: %w", m.Name, err)
	}
	return nil
}

func admit(_ context.Context, w *handler.Context) (*handler.Refusal, error) {
	m, refusal := w.Chosen()
	switch {
	case refusal != nil:
		return refusal, nil
	case len(w.Members) == 1:
		return handler.Refuse(opsv1alpha1.ReasonOnlyMember,
			"spec.member: %s is the only member that has the data. Scale to 3 members first (chart value replicas)", m.Name), nil
	case w.Corruption() != nil && (w.Unrepairable() || w.Trouble(m) == ""):
		return w.Corruption(), nil
	}
	if c := meta.FindStatusCondition(w.Cluster.Status.Conditions, etcdv1alpha2.ConditionProgressing); c != nil &&
		c.Reason == etcdv1alpha2.ReasonDeadlineExceeded {
		return handler.Refuse(opsv1alpha1.ReasonOperatorStalled, "the etcd-operator has exceeded its progress deadline and would not "+
			"add a replacement. Change spec.replicas or spec.resources of the EtcdCluster so that it retries, then create another request"), nil
	}
	return w.ReplacementVersionRefused(), nil
}
