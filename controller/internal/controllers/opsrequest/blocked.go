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

// blocker explains why no member may be taken down now. Unlike a refusal it may pass, so it is checked again before every member.
func (p *reconcileContext) blocker() (*Refusal, error) {
	s := p.seen
	if m := s.underWay(); m != nil {
		if !m.former() || m.UnderWay.Back && !m.Healthy {
			return nil, nil
		}
		return p.cannotReturn(m)
	}
	next := s.next()
	if next == nil || !s.Started.IsZero() && (next.Awaits != "" || !s.disrupts(next)) {
		return nil, nil
	}
	if running, err := p.operatorDefrag(); running != nil || err != nil || !s.disrupts(next) {
		return running, err
	}
	if s.Replaces {
		return p.CannotReplace(p.ctx, p.Named(next.Name))
	}
	if corrupt := p.Corruption(); corrupt != nil {
		return corrupt, nil
	}
	return p.restartBlocker()
}

// restartBlocker checks every member that is still to be restarted, so that a rolling update does not stop halfway for a known cause.
func (p *reconcileContext) restartBlocker() (*Refusal, error) {
	s := p.seen
	if next := s.next(); next.NeedsRestart {
		if refusal, err := p.restartRefusal(); refusal != nil || err != nil {
			return refusal, err
		}
		return p.cannotReturn(next)
	}
	if p.operation.Bring == nil {
		return nil, nil
	}
	for _, m := range s.order() {
		if refusal, err := p.cannotReturn(m); refusal != nil || err != nil {
			return refusal, err
		}
	}
	return nil, nil
}

func (p *reconcileContext) cannotReturn(facts *Member) (*Refusal, error) {
	if facts.Crashing {
		return nil, nil // it is down already
	}
	m := p.Named(facts.Name)
	values := m.Values()
	if p.operation.Bring != nil && facts.UnderWay == nil {
		wanted := p.wanted()
		p.operation.Bring(&values, &wanted)
	}
	return p.CannotReturn(p.ctx, m, values)
}

// operatorDefrag finds a running EtcdDefrag of the cluster. Only newer operators have that kind.
func (p *reconcileContext) operatorDefrag() (*Refusal, error) {
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdDefragList"))
	err := p.Reader.List(p.ctx, list, client.InNamespace(p.Cluster.Namespace))
	if meta.IsNoMatchError(err) || apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list EtcdDefrags: %w", err)
	}
	for _, defrag := range list.Items {
		cluster, _, _ := unstructured.NestedString(defrag.Object, "spec", "clusterRef", "name")
		phase, _, _ := unstructured.NestedString(defrag.Object, "status", "phase")
		if cluster == p.Cluster.Name && phase == "Running" {
			return handler.Refuse(opsv1alpha1.ReasonDefragRunning,
				"the etcd-operator is running EtcdDefrag %q. Wait until it has finished, or delete it", defrag.GetName()), nil
		}
	}
	return nil, nil
}
