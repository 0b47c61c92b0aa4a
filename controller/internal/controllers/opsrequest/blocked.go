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
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcddefrags,verbs=list

// blocker explains why no member may be taken down now. Unlike a refusal this can be temporary, so it is checked before every member.
func (rc *reconcileContext) blocker() (*Refusal, error) {
	s := rc.state
	if m := s.restarting(); m != nil {
		if !m.hasOldPod() || m.Restart.RolledBack && !m.Healthy {
			return nil, nil
		}
		return rc.checkReschedulable(m)
	}
	next := s.next()
	if next == nil || !s.Started.IsZero() && (next.WaitingFor != "" || !s.disrupts(next)) {
		return nil, nil
	}
	if running, err := rc.operatorDefrag(); running != nil || err != nil || !s.disrupts(next) {
		return running, err
	}
	if s.Replaces {
		return rc.CheckReplaceable(rc.ctx, rc.Member(next.Name))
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
		return rc.checkReschedulable(next)
	}
	if rc.hooks.CopyValues == nil {
		return nil, nil
	}
	for _, m := range s.order() {
		if refusal, err := rc.checkReschedulable(m); refusal != nil || err != nil {
			return refusal, err
		}
	}
	return nil, nil
}

func (rc *reconcileContext) checkReschedulable(member *Member) (*Refusal, error) {
	if member.Crashing {
		return nil, nil // it is down already
	}
	m := rc.Member(member.Name)
	values := m.Values()
	if rc.hooks.CopyValues != nil && member.Restart == nil {
		rc.hooks.CopyValues(&values, new(rc.desired()))
	}
	return rc.CheckReschedulable(rc.ctx, m, values)
}

// operatorDefrag finds a running EtcdDefrag of the cluster. Only newer operators have that kind.
func (rc *reconcileContext) operatorDefrag() (*Refusal, error) {
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdDefragList"))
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
