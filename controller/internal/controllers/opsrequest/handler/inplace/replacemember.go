package inplace

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=delete

// ReplaceMember deletes the EtcdMember that spec.member names. The operator removes that member from etcd, and creates
// a new member with an empty volume, which gets its data from the other members.
var ReplaceMember = handler.Handler{
	Outcome:    "are in place",
	Impact:     handler.Removes,
	Admit:      admitReplacement,
	Current:    func(h *handler.Context, m *handler.Member) bool { return m.Name != h.Request.Spec.Member },
	WaitingFor: removalWaitReason,
	Apply:      deleteMember,
}

func removalWaitReason(_ *handler.Context, m *handler.Member) string {
	if m.DeletionTimestamp.IsZero() {
		return ""
	}
	return "the etcd-operator is removing it"
}

// deleteMember deletes exactly the version of the EtcdMember that was read. The operator has an admission policy
// against deleting members, so the member first gets the annotation that exempts it. That is a step of its own, so that
// the quorum is checked again directly before the deletion.
func deleteMember(ctx context.Context, h *handler.Context, m *handler.Member) error {
	if m.Annotations[etcdv1alpha2.AnnotationAllowMemberDeletion] != "true" {
		before := m.EtcdMember.DeepCopy()
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, etcdv1alpha2.AnnotationAllowMemberDeletion, "true")
		if err := h.Patch(ctx, before, m.EtcdMember); err != nil {
			return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonMemberNotFound, "annotate EtcdMember "+m.Name)
		}
		return nil
	}

	unchanged := client.Preconditions{UID: &m.UID, ResourceVersion: &m.ResourceVersion}
	if err := h.Client.Delete(ctx, m.EtcdMember, unchanged); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete EtcdMember %s: %w", m.Name, err)
	}
	return nil
}

// admitReplacement refuses to delete a member if its data would be lost, or if no replacement would join.
func admitReplacement(_ context.Context, h *handler.Context) (*handler.Refusal, error) {
	m, refusal := h.RequestedMember()
	if refusal != nil {
		return refusal, nil
	}
	if len(h.Members) == 1 {
		return handler.Refuse(opsv1alpha1.ReasonOnlyMember,
			"spec.member: %s is the only member that has the data. Scale to 3 members first, with %s",
			m.Name, remedies.ReplicasValue(h.SpecOwner())), nil
	}

	// A CORRUPT alarm refuses the request, unless the replacement is a repair. It is a repair if the member is
	// unhealthy and the alarm is one that replacing members can resolve.
	if alarmRefusal := h.Corruption(); alarmRefusal != nil {
		isRepair := !h.Healthy(m) && h.Repairable()
		if !isRepair {
			return alarmRefusal, nil
		}
	}

	progressing := status.Find(h.Cluster.Status.Conditions, etcdv1alpha2.ConditionProgressing)
	if progressing.Reason == etcdv1alpha2.ReasonDeadlineExceeded {
		return handler.Refuse(opsv1alpha1.ReasonOperatorStalled,
			"the etcd-operator has exceeded its progress deadline and would not add a replacement. "+
				"Change spec.replicas or spec.resources of the EtcdCluster so that it retries, "+
				"then create another request"), nil
	}
	return h.CheckReplacementVersion(), nil
}
