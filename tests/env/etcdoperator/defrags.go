package etcdoperator

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Phases of an EtcdDefrag.
const (
	defragPending  = "Pending"
	defragRunning  = "Running"
	defragComplete = "Complete"
	defragFailed   = "Failed"
)

// defrags reconciles EtcdDefrags, one member per reconcile. Each run defragments all members, oldest first. Rules, the
// queue of several runs, the move of the leader, alarms and the deadline of 45 minutes are not simulated.
type defrags struct{ *Operator }

type defragStatus struct {
	Phase        string             `json:"phase,omitempty"`
	StartedAt    *metav1.Time       `json:"startedAt,omitempty"`
	CompletedAt  *metav1.Time       `json:"completedAt,omitempty"`
	Defragmented int                `json:"defragmented,omitempty"`
	Conditions   []metav1.Condition `json:"conditions,omitempty"`
}

func (s *defragStatus) setCondition(ok bool, reason, message string) {
	meta.SetStatusCondition(&s.Conditions, condition(0, "DefragChecked", ok, reason, message))
}

func (s *defragStatus) finish(phase, reason, message string) {
	s.Phase = phase
	s.CompletedAt = new(metav1.Now())
	s.setCondition(phase == defragComplete, reason, message)
}

func newDefrag() *unstructured.Unstructured {
	defrag := &unstructured.Unstructured{}
	defrag.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdDefrag"))
	return defrag
}

func (r defrags) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	if r.Faults.in(req.Namespace).Frozen {
		return r.requeue(), nil
	}
	defrag := newDefrag()
	if err := r.direct.Get(ctx, req.NamespacedName, defrag); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	status := &defragStatus{}
	stored, _, _ := unstructured.NestedMap(defrag.Object, "status")
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(stored, status); err != nil {
		return ctrl.Result{}, err
	}
	if status.Phase == defragComplete || status.Phase == defragFailed {
		return ctrl.Result{}, nil
	}

	name, _, _ := unstructured.NestedString(defrag.Object, "spec", "clusterRef", "name")
	p, err := clusters(r).loadState(ctx, client.ObjectKey{Namespace: req.Namespace, Name: name})
	if err != nil {
		return ctrl.Result{}, err
	}
	r.step(ctx, p, status)
	if defrag.Object["status"], err = runtime.DefaultUnstructuredConverter.ToUnstructured(status); err != nil {
		return ctrl.Result{}, err
	}
	return r.requeue(), client.IgnoreNotFound(r.direct.Status().Update(ctx, defrag))
}

// step defragments the next member if all members are healthy. Otherwise, a run that has started stays Running.
func (r defrags) step(ctx context.Context, p *clusterState, status *defragStatus) {
	if p == nil {
		status.finish(defragFailed, "ClusterNotFound", "the EtcdCluster does not exist")
		return
	}
	if err := r.checkHealth(ctx, p); err != nil {
		if status.StartedAt == nil {
			status.Phase = defragPending
		}
		status.setCondition(false, "ClusterNotHealthy", "deferred, because "+err.Error())
		return
	}

	status.setCondition(true, defragRunning, "defragmenting members")
	if status.Defragmented > 0 && r.Faults.in(p.cluster.Namespace).HoldDefrag {
		return
	}
	if status.Defragmented >= len(p.running) {
		status.finish(defragComplete, defragComplete, "all members are defragmented")
		return
	}
	next := &p.running[status.Defragmented]
	err := r.withEtcd(ctx, p.cluster, p.running, func(_ context.Context, etcd *clientv3.Client) error {
		_, err := etcd.Defragment(ctx, clientURL(next)) // it may take longer than other calls
		return err
	})
	if err != nil {
		status.finish(defragFailed, "MemberFailed", fmt.Sprintf("defragment %s: %v", next.Name, err))
		return
	}
	// As with the real operator, Running is first stored after the first member is done.
	status.Phase = defragRunning
	status.Defragmented++
	if status.StartedAt == nil {
		status.StartedAt = new(metav1.Now())
	}
}

// checkHealth returns an error unless the cluster has all its members, and each of them answers and knows a leader.
func (r defrags) checkHealth(ctx context.Context, p *clusterState) error {
	if p.cluster.Status.Observed == nil || len(p.running) != p.desired() {
		return errors.New("the cluster does not have the desired number of members")
	}
	return r.withEtcd(ctx, p.cluster, p.running, func(call context.Context, etcd *clientv3.Client) error {
		for i := range p.running {
			status, err := etcd.Status(call, clientURL(&p.running[i]))
			if err != nil || status.Leader == 0 {
				return fmt.Errorf("member %s is unreachable or has no leader", p.running[i].Name)
			}
		}
		return nil
	})
}
