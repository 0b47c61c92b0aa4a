package opsrequest

import (
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcddefrags,verbs=list

// blocker explains why no member may be taken down now. Unlike a refusal this can be temporary, so it is checked before every member.
func (rc *reconcileContext) blocker() (*Refusal, error) {
	s := rc.state
	if m := s.restarting(); m != nil {
		if !m.hasOldPod() || m.Restart.RolledBack && !m.Healthy {
			return nil, nil
		}
		return rc.checkReturn(m)
	}
	next := s.next()
	if next == nil || !s.Started.IsZero() && (next.WaitingFor != "" || !s.disrupts(next)) {
		return nil, nil
	}
	if running, err := rc.operatorDefrag(); running != nil || err != nil || !s.disrupts(next) {
		return running, err
	}
	if s.Replaces {
		return rc.checkReplacement(rc.Member(next.Name))
	}
	if corrupt := rc.Corruption(); corrupt != nil {
		return corrupt, nil
	}
	return rc.restartBlocker()
}

// restartBlocker checks every member that is still to be restarted, so that a rolling update does not stop halfway for a known cause.
func (rc *reconcileContext) restartBlocker() (*Refusal, error) {
	s := rc.state
	if next := s.next(); next.NeedsRestart {
		if refusal, err := rc.restartRefusal(); refusal != nil || err != nil {
			return refusal, err
		}
		return rc.checkReturn(next)
	}
	if rc.handler.CopyValues == nil {
		return nil, nil
	}
	return rc.checkReturn(s.order()...)
}

// checkReturn explains why one of these members would not come back if they were restarted in this order.
func (rc *reconcileContext) checkReturn(members ...*Member) (*Refusal, error) {
	var successors []specdiff.Member
	for _, member := range members {
		m := rc.Member(member.Name)
		values, metadata := m.Values(), m.Spec.AdditionalMetadata
		if rc.handler.CopyValues != nil && member.Restart == nil {
			rc.handler.CopyValues(&values, new(rc.desired()))
			metadata = rc.Cluster.Spec.AdditionalMetadata
		}
		if !member.Crashing { // a node that is gone costs it nothing more
			if refusal, err := rc.CheckReschedulable(rc.ctx, m, values); refusal != nil || err != nil {
				return refusal, err
			}
		}
		if !member.Ended { // such a Pod never runs again
			next := handler.Member{Member: m.Member}
			next.EtcdMember = m.DeepCopy()
			next.SetValues(values)
			next.Spec.AdditionalMetadata = metadata
			successors = append(successors, next.Member)
		}
	}
	return handler.RefuseUnlessAdmitted(rc.Preflight.CheckRestart(rc.ctx, rc.Cluster, successors...))
}

// checkReplacement explains why no member could take the place of this one. A corrupt member must go even if none is admitted.
func (rc *reconcileContext) checkReplacement(m *handler.Member) (*Refusal, error) {
	if refusal, err := rc.CheckReplaceable(rc.ctx, m); refusal != nil || err != nil || rc.IsCorrupt(m) {
		return refusal, err
	}
	return handler.RefuseUnlessAdmitted(rc.Preflight.CheckNewMembers(rc.ctx, rc.Cluster, rc.SpecMembers(), 1, m.Member))
}

// operatorDefrag finds a running EtcdDefrag of the cluster. Only newer operators have that kind.
func (rc *reconcileContext) operatorDefrag() (*Refusal, error) {
	list := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdDefrag"))
	err := rc.Reader.List(rc.ctx, list, client.InNamespace(rc.Cluster.Namespace))
	if meta.IsNoMatchError(err) || apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list EtcdDefrags: %w", err)
	}
	for _, defrag := range list.Items {
		cluster, _, _ := unstructured.NestedString(defrag.Object, "spec", "clusterRef", "name")
		phase, _, _ := unstructured.NestedString(defrag.Object, "status", "phase")
		if cluster == rc.Cluster.Name && phase == "Running" {
			return handler.Refuse(opsv1alpha1.ReasonDefragRunning,
				"the etcd-operator is running EtcdDefrag %q. Wait until it has finished, or delete it", defrag.GetName()), nil
		}
	}
	return nil, nil
}
