package etcdoperator

import (
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Plan lists the faults to inject. A nil function injects none.
type Plan struct {
	// Frozen stops all reconciles, as if the operator hung.
	Frozen bool
	// AsServiceAccount makes the operator delete members as a ServiceAccount, so that the policy etcd-member-deletion
	// applies. Otherwise it acts as the environment's administrator, and needs no running controller.
	AsServiceAccount bool
	// StopGrace overrides the node's short time from SIGTERM to SIGKILL for etcd, where > 0.
	StopGrace time.Duration
	// BlockPVC keeps a claim Pending.
	BlockPVC func(namespace, claim string) bool
	// BlockStore keeps a Pod from the store, as a network policy would, while the controller still reaches it. It
	// applies to snapshot Jobs, restoring members and download checks, from the next start of their container.
	BlockStore func(namespace, pod string) bool
	// FailSeed makes the etcd container of a cluster's seed member crash at each start.
	FailSeed func(namespace, cluster string) bool
	// GiveUp makes a cluster's progress deadline expire immediately.
	GiveUp func(namespace, cluster string) bool
	// HoldContainer makes a container crash at each start.
	HoldContainer func(namespace, pod, container string) bool
	// HoldStart keeps the containers of a Pod from starting. Unlike a crash, that never makes the operator replace a
	// member.
	HoldStart func(namespace, pod string) bool
	// HoldSecrets keeps Secret updates from reaching a running Pod. On a real node an update takes a minute or two.
	HoldSecrets func(namespace, pod string) bool
	// Unschedulable keeps a Pod from being scheduled, as if all Nodes were full.
	Unschedulable func(*corev1.Pod) bool
	// Partition refuses peer connections between two members. It works only in the plan for all namespaces.
	Partition func(from, to string) bool
	// Adopts simulates members that etcd-migrate adopted from the previous operator generation. It returns the headless
	// Service that gives them their DNS names.
	Adopts func(*etcdv1alpha2.EtcdCluster) (service string)
	// NoMembersBeyond stops a cluster from growing beyond a number of members; negative means no limit.
	NoMembersBeyond func(namespace, cluster string) int
	// ReadyBeforePromotion makes the last member that joins ready while it is a learner. Otherwise it is promoted first.
	// With a real operator, the order depends on when the kubelet probes the Pod.
	ReadyBeforePromotion bool
	// HoldPromotion keeps the last member that joins a learner, as if it had not caught up.
	HoldPromotion bool
	// HoldDefrag keeps an EtcdDefrag in phase Running after its first member, as if the next one took long.
	HoldDefrag bool
	// HoldSnapshot keeps a snapshot in its current phase.
	HoldSnapshot func(*etcdv1alpha2.EtcdSnapshot) bool
	// FailSnapshot fails a snapshot with the returned reason, unless that is empty.
	FailSnapshot func(*etcdv1alpha2.EtcdSnapshot) (reason, message string)
	// SnapshotResult replaces status.artifact of a completed snapshot. A nil result leaves it unset.
	SnapshotResult func(*etcdv1alpha2.EtcdSnapshot) *etcdv1alpha2.SnapshotArtifact
}

// Faults holds the plans for concurrent use: one for all namespaces, and others that replace it in one namespace.
type Faults struct {
	mu          sync.RWMutex
	plan        Plan
	byNamespace map[string]Plan
}

// Inject sets the plan of one namespace until remove is called. Tests that run in parallel thus do not disturb each
// other.
func (f *Faults) Inject(namespace string, p Plan) (remove func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byNamespace == nil {
		f.byNamespace = map[string]Plan{}
	}
	f.byNamespace[namespace] = p
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.byNamespace, namespace)
	}
}

// Update changes the plan for all namespaces.
func (f *Faults) Update(change func(*Plan)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.plan)
}

// Clear empties the plan for all namespaces.
func (f *Faults) Clear() { f.Update(func(p *Plan) { *p = Plan{} }) }

func (f *Faults) in(namespace string) Plan {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if p, ok := f.byNamespace[namespace]; ok {
		return p
	}
	return f.plan
}

// triggered reports whether a fault is set and applies to a.
func triggered[A any](f func(A) bool, a A) bool { return f != nil && f(a) }
