package autoscaler

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// detailsTTL limits how long a change of a StorageClass or a VerticalPodAutoscaler goes unnoticed while nothing is needed.
const detailsTTL = 30 * time.Minute

// details is what neither the cache nor the members' metrics have. It is kept between checks, so it must stay small.
type details struct {
	readAt        time.Time
	version       uint32 // of the Pods and claims
	volume        int64  // the smallest capacity; 0 if no claim is bound
	wal           int64
	noSpace       bool
	notExpandable string
	vpa           string
	pods          []podDetails // those with a memory limit
}

type podDetails struct {
	name     string
	limit    int64
	killedAt time.Time // by the OOM killer
}

// readDetails reads uncached.
func (rc *reconcileContext) readDetails(ctx context.Context) (d details, err error) {
	found, err := specdiff.Members(ctx, rc.Reader, rc.cluster)
	if err != nil {
		return d, err
	}
	found = specdiff.Active(rc.cluster, found[:min(len(found), maxMembers)])
	d.readAt = rc.Now()
	if rc.state.Storage != nil {
		if err := rc.readStorage(ctx, found, &d); err != nil {
			return d, err
		}
	}
	if rc.state.Memory == nil {
		return d, nil
	}
	for _, m := range found {
		if pod := detailsOf(m); pod.limit > 0 {
			d.pods = append(d.pods, pod)
		}
	}
	d.vpa, err = specdiff.Autoscaler(ctx, rc.Reader, rc.cluster)
	return d, err
}

func (rc *reconcileContext) readStorage(ctx context.Context, found []specdiff.Member, d *details) (err error) {
	if rc.cluster.Spec.Storage.Medium != "" {
		d.notExpandable = "the members have no volumes"
	}
	var hosts []string
	for _, m := range found {
		hosts = append(hosts, m.Host())
		if m.Claim == nil || m.Claim.Status.Capacity.Storage().IsZero() {
			continue
		}
		capacity := m.Claim.Status.Capacity.Storage().Value()
		if d.volume = min(cmp.Or(d.volume, capacity), capacity); d.notExpandable == "" {
			if d.notExpandable, err = preflight.NotExpandable(ctx, rc.Reader, m.Claim); err != nil {
				return err
			}
		}
	}
	// An alarm makes every member unready.
	if _, serving := specdiff.Count(found); rc.state.Unavailable || serving > 0 && rc.state.Storage.pressure() == nil {
		return nil
	}
	for _, answer := range rc.Members.Statuses(ctx, rc.raw, hosts) {
		d.wal = max(d.wal, answer.WALSize())
		for _, alarm := range answer.ActiveAlarms() {
			d.noSpace = d.noSpace || alarm.Type == observed.AlarmNoSpace
		}
	}
	return nil
}

// detailsOf returns the memory limit that a member runs with, and its last OOM kill.
func detailsOf(m specdiff.Member) podDetails {
	d := podDetails{name: m.Name, limit: m.Spec.Resources.Limits.Memory().Value()}
	if m.Pod == nil {
		return d
	}
	const container = "etcd"
	for i := range m.Pod.Spec.Containers {
		if c := &m.Pod.Spec.Containers[i]; c.Name == container {
			d.limit = c.Resources.Limits.Memory().Value()
		}
	}
	for _, c := range m.Pod.Status.ContainerStatuses {
		for _, end := range []*corev1.ContainerStateTerminated{c.LastTerminationState.Terminated, c.State.Terminated} {
			if c.Name == container && end != nil && end.Reason == "OOMKilled" {
				d.killedAt = end.FinishedAt.Time
			}
		}
	}
	return d
}

// checkNamespaceLimits holds back a step that a ResourceQuota or a LimitRange would refuse. A size could not be taken back, and would block
// every later commit.
func (rc *reconcileContext) checkNamespaceLimits(ctx context.Context) (err error) {
	s := &rc.state
	if size := s.next().size; size > s.recorded().size {
		if s.Storage.Fixed, err = rc.namespaceLimit(ctx, specdiff.ScalableSize, size); err != nil {
			return err
		}
	}
	if memory := s.next().memory; memory > s.recorded().memory {
		s.Memory.Fixed, err = rc.namespaceLimit(ctx, specdiff.ScalableMemory, memory)
	}
	return err
}

// namespaceLimit explains why the namespace would not admit a value, or returns nil. A refusal that the value has no part in is ignored.
func (rc *reconcileContext) namespaceLimit(ctx context.Context, f specdiff.Scalable, value int64) (*observed.Problem, error) {
	checks := &preflight.Checks{Reader: rc.Reader}
	limits, err := checks.LimitsOf(ctx, rc.cluster.Namespace)
	if err != nil {
		return nil, err
	}
	grown := rc.cluster.DeepCopy()
	f.Set(&grown.Spec, rc.cluster.Spec, value)
	refusal, err := checks.Refusal(ctx, limits, grown, true)
	if err != nil || refusal == "" {
		return nil, err
	}
	if existing, err := checks.Refusal(ctx, limits, rc.cluster, true); err != nil || existing == refusal {
		return nil, err
	}
	return problem(autoscalingv1alpha1.ReasonNamespaceLimit, "the namespace would not admit the next step: %s", refusal), nil
}
