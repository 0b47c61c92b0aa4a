package autoscaler

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// detailsTTL limits how long a change of a StorageClass or a VerticalPodAutoscaler goes unnoticed while nothing needs
// to grow.
const detailsTTL = 30 * time.Minute

// details are the facts that neither the cache nor the members' metrics have. They are kept between checks, so they
// must stay small.
type details struct {
	readAt time.Time
	// checksum identifies the autoscaler's spec, the Pods and the claims for which the details were read.
	checksum uint32
	// smallestVolume is the smallest capacity of a member's volume, or 0 if no claim is bound.
	smallestVolume int64
	// walSize is the largest estimated size of a member's write-ahead log.
	walSize      int64
	noSpaceAlarm bool
	// notExpandable explains why the volumes cannot be expanded.
	notExpandable string
	// podAutoscaler describes the VerticalPodAutoscaler of the cluster, if there is one.
	podAutoscaler string
	// pods has one entry for each member.
	pods []podDetails
}

// podDetails are the details of one member's Pod.
type podDetails struct {
	// name is the member's name.
	name    string
	serving bool
	// memoryLimit is 0 if there is no limit.
	memoryLimit int64
	// oomKilledAt is the time of the last OOM kill, or zero.
	oomKilledAt time.Time
}

// isDown reports whether the member is neither ready nor returns its metrics. Readiness alone is not enough, because
// an alarm makes every member unready.
func (d podDetails) isDown(usages map[string]etcd.Usage) bool {
	_, responds := usages[d.name]
	return !responds && !d.serving
}

// readDetails reads the details, bypassing the cache.
func (rc *reconcileContext) readDetails(ctx context.Context) (details, error) {
	all, err := rolloutdiff.Members(ctx, rc.Uncached, rc.cluster)
	if err != nil {
		return details{}, err
	}
	active := rolloutdiff.Active(rc.cluster, all[:min(len(all), maxMembers)])

	d := details{readAt: rc.Now()}
	for _, member := range active {
		d.pods = append(d.pods, podDetailsOf(member))
	}

	if rc.state.Storage != nil {
		if err := rc.readVolumes(ctx, active, &d); err != nil {
			return details{}, err
		}
		rc.readAlarmAndWAL(ctx, active, &d)
	}
	if rc.state.Memory != nil {
		d.podAutoscaler, err = rolloutdiff.Autoscaler(ctx, rc.Uncached, rc.cluster)
		if err != nil {
			return details{}, err
		}
	}
	return d, nil
}

// readVolumes adds the size of the smallest volume to the details, and whether the volumes can be expanded.
func (rc *reconcileContext) readVolumes(ctx context.Context, active []rolloutdiff.Member, d *details) error {
	if rc.keepsDataInMemory() {
		d.notExpandable = "the members have no volumes"
	}

	for _, member := range active {
		if member.Claim == nil || member.Claim.Status.Capacity.Storage().IsZero() {
			continue
		}
		capacity := member.Claim.Status.Capacity.Storage().Value()
		if d.smallestVolume == 0 || capacity < d.smallestVolume {
			d.smallestVolume = capacity
		}

		if d.notExpandable == "" {
			why, err := preflight.NotExpandable(ctx, rc.Uncached, member.Claim)
			if err != nil {
				return err
			}
			d.notExpandable = why
		}
	}
	return nil
}

// readAlarmAndWAL asks the members for their alarms and the size of their logs, but only if the answers can matter.
func (rc *reconcileContext) readAlarmAndWAL(ctx context.Context, active []rolloutdiff.Member, d *details) {
	if rc.state.Unavailable {
		return
	}
	// An alarm makes every member unready, so a member that serves shows that there is no alarm.
	_, serving := rolloutdiff.Count(active)
	mayHaveAlarm := serving == 0
	// The size of the log matters only for a defragmentation, which is considered only if the database needs space.
	needsSpace := rc.state.Storage.pressure() != nil
	if answersMatter := mayHaveAlarm || needsSpace; !answersMatter {
		return
	}

	var hosts []string
	for _, member := range active {
		hosts = append(hosts, member.Host())
	}
	for _, answer := range rc.Members.Statuses(ctx, rc.rawCluster, hosts) {
		d.walSize = max(d.walSize, answer.WALSize())
		for _, alarm := range answer.ActiveAlarms() {
			if alarm.Type == observed.AlarmNoSpace {
				d.noSpaceAlarm = true
			}
		}
	}
}

// etcdContainer is the name of etcd's container in a member's Pod.
const etcdContainer = "etcd"

// podDetailsOf returns the memory limit that a member runs with, and its last OOM kill. A member without a Pod has the
// limit of its spec.
func podDetailsOf(member rolloutdiff.Member) podDetails {
	d := podDetails{
		name:        member.Name,
		serving:     member.Serving(),
		memoryLimit: member.Spec.Resources.Limits.Memory().Value(),
	}
	if member.Pod == nil {
		return d
	}

	for i := range member.Pod.Spec.Containers {
		if container := &member.Pod.Spec.Containers[i]; container.Name == etcdContainer {
			d.memoryLimit = container.Resources.Limits.Memory().Value()
		}
	}

	for _, container := range member.Pod.Status.ContainerStatuses {
		if container.Name != etcdContainer {
			continue
		}
		oldestFirst := []corev1.ContainerState{container.LastTerminationState, container.State}
		for _, state := range oldestFirst {
			if state.Terminated != nil && state.Terminated.Reason == "OOMKilled" {
				d.oomKilledAt = state.Terminated.FinishedAt.Time
			}
		}
	}
	return d
}
