package autoscaler

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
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
	pods          []podDetails // one for each member
}

type podDetails struct {
	name     string
	serving  bool
	limit    int64     // 0 if there is none
	killedAt time.Time // by the OOM killer
}

// down reports whether the member is neither ready nor returns its metrics. An alarm makes every member unready.
func (d podDetails) down(usages map[string]etcd.Usage) bool {
	_, responds := usages[d.name]
	return !responds && !d.serving
}

// readDetails reads uncached.
func (rc *reconcileContext) readDetails(ctx context.Context) (d details, err error) {
	found, err := specdiff.Members(ctx, rc.Reader, rc.cluster)
	if err != nil {
		return d, err
	}
	found = specdiff.Active(rc.cluster, found[:min(len(found), maxMembers)])
	d.readAt = rc.Now()
	for _, m := range found {
		d.pods = append(d.pods, detailsOf(m))
	}
	if rc.state.Storage != nil {
		err = rc.readStorage(ctx, found, &d)
	}
	if err == nil && rc.state.Memory != nil {
		d.vpa, err = specdiff.Autoscaler(ctx, rc.Reader, rc.cluster)
	}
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
	d := podDetails{name: m.Name, serving: m.Serving(), limit: m.Spec.Resources.Limits.Memory().Value()}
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
