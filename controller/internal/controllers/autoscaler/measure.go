package autoscaler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// measure reads the members' metrics, and adds them to the observed state.
//
// For an etcd that needs nothing, a check costs only the metrics and the TLS Secrets. The other facts about the Pods
// and volumes, called details, have to be read from the API server. They are read again only if a Pod or a claim has
// changed, if they are older than detailsTTL, or before the autoscaler acts. In those cases measure also checks whether
// the next values would be refused.
func (rc *reconcileContext) measure(ctx context.Context) error {
	key := client.ObjectKeyFromObject(rc.autoscaler)
	check := rc.lastCheckOf(key)
	if check.clusterUID != rc.cluster.UID {
		check = lastCheck{clusterUID: rc.cluster.UID}
	}
	check.checkedAt = rc.Now()
	defer func() { rc.lastChecks.Store(key, check) }()

	checksum, err := rc.detailsChecksum(ctx)
	if err != nil {
		return err
	}
	running, err := rc.cachedMembers(ctx)
	if err != nil {
		return err
	}

	usages := rc.readUsages(ctx, running)
	rc.applyUsages(running, usages)
	rc.updateTrend(&check.trend, check.checkedAt, usages)
	rc.applyDetails(check.details, usages)

	detailsAreCurrent := check.details.checksum == checksum && rc.Now().Sub(check.details.readAt) < detailsTTL
	if detailsAreCurrent && rc.state.needsNothing() {
		return nil
	}

	fresh, err := rc.readDetails(ctx)
	if err != nil {
		return err
	}
	fresh.checksum = checksum
	check.details = fresh

	if fresh.noSpaceAlarm {
		// Under the alarm the metrics overstate the data, so they are refreshed and read again.
		rc.refreshUsage(ctx, running)
		usages = rc.readUsages(ctx, running)
		rc.applyUsages(running, usages)
	}
	rc.applyDetails(fresh, usages)
	return rc.checkNextStep(ctx)
}

// updateTrend adds the size of the database to its trend, and copies the rate of growth to the observed state.
func (rc *reconcileContext) updateTrend(growth *trend, now time.Time, usages map[string]etcd.Usage) {
	storage := rc.state.Storage
	if storage == nil || rc.state.Unavailable {
		return
	}

	// A live restore writes many keys once, which says nothing about future growth. So a measurement that includes a
	// restore is discarded. restoredAt is stored in whole seconds, so the start of the measurement is truncated to
	// match.
	measurementStart := growth.since.Truncate(time.Second)
	includesRestore := !rc.restoredAt.Before(measurementStart)
	if includesRestore {
		*growth = trend{}
	}

	// The sum identifies the set of members that responded, in whatever order the map yields them.
	var membersChecksum uint32
	for name := range usages {
		membersChecksum += crc32.ChecksumIEEE([]byte(name))
	}
	growth.add(now, storage.DB, storage.RunningQuota, membersChecksum)
	storage.Rate = growth.rate
}

// needsNothing reports whether there is no pressure, and no value has to grow.
func (s Observed) needsNothing() bool {
	if s.Storage != nil && s.Storage.pressure() != nil {
		return false
	}
	return !s.lacksMemory() && !s.wantsGrowth()
}

// cachedListOptions select the objects of the cluster in the cache. The objects are only read, so they are not copied.
func (rc *reconcileContext) cachedListOptions() []client.ListOption {
	return []client.ListOption{
		client.InNamespace(rc.cluster.Namespace),
		client.MatchingLabels{etcdv1alpha2.LabelCluster: rc.cluster.Name},
		client.UnsafeDisableDeepCopy,
	}
}

// detailsChecksum returns a checksum that changes with the autoscaler's spec, and with the cluster's Pods and claims.
func (rc *reconcileContext) detailsChecksum(ctx context.Context) (uint32, error) {
	options := rc.cachedListOptions()
	checksum := uint32(rc.autoscaler.Generation)
	for _, kind := range []string{"Pod", "PersistentVolumeClaim"} {
		objects, err := apis.CachedMetadata(ctx, rc.Client, corev1.SchemeGroupVersion.WithKind(kind), options...)
		if err != nil {
			return 0, err
		}
		for i := range objects {
			checksum += crc32.ChecksumIEEE([]byte(objects[i].Name + objects[i].ResourceVersion))
		}
	}
	return checksum, nil
}

// maxMembers bounds the connections of one check.
const maxMembers = 9

// cachedMembers returns up to maxMembers of the cluster's members that are not scaled to zero.
func (rc *reconcileContext) cachedMembers(ctx context.Context) ([]etcdv1alpha2.EtcdMember, error) {
	owned, err := members.Of(ctx, rc.Client, rc.cluster)
	if err != nil {
		return nil, err
	}
	running := slices.DeleteFunc(owned, func(member etcdv1alpha2.EtcdMember) bool { return member.Spec.Dormant })
	return running[:min(len(running), maxMembers)], nil
}

// readUsages returns the metrics of the members that respond, by name. It logs the cause if no member responds.
func (rc *reconcileContext) readUsages(ctx context.Context, running []etcdv1alpha2.EtcdMember) map[string]etcd.Usage {
	usages, err := rc.queryUsages(ctx, running)
	// usages is valid even with an error, because some members may have responded.
	if err != nil && len(usages) == 0 {
		log.FromContext(ctx).Info("no member returns its metrics", "cause", err.Error())
	}
	return usages
}

// queryUsages asks all members at once. It returns the metrics of those that respond, and the errors of the others.
func (rc *reconcileContext) queryUsages(
	ctx context.Context, running []etcdv1alpha2.EtcdMember,
) (map[string]etcd.Usage, error) {
	usages := map[string]etcd.Usage{}
	tlsConfig, err := rc.Members.TLS(ctx, rc.rawCluster)
	if err != nil {
		return usages, err
	}

	ctx, cancel := context.WithTimeout(ctx, members.RequestTimeout)
	defer cancel()
	results := make([]etcd.Usage, len(running))
	errs := make([]error, len(running))
	members.InParallel(len(running), func(i int) {
		results[i], errs[i] = rc.Usage(ctx, members.MemberTarget(running[i].Host(), tlsConfig))
	})

	for i := range running {
		if errs[i] == nil {
			usages[running[i].Name] = results[i]
		}
	}
	return usages, errors.Join(errs...)
}

// refreshUsage makes the members count the pages that a compaction has freed. Under an alarm the members commit
// nothing, so that count is stale.
func (rc *reconcileContext) refreshUsage(ctx context.Context, running []etcdv1alpha2.EtcdMember) {
	ctx, cancel := context.WithTimeout(ctx, members.RequestTimeout)
	defer cancel()

	members.InParallel(len(running), func(i int) {
		member := &running[i]
		if err := rc.refreshUsageOf(ctx, member.Host()); err != nil {
			// The failure is harmless, because the autoscaler then only overestimates the data.
			log.FromContext(ctx).V(1).Info("could not refresh the usage", "member", member.Name, "cause", err.Error())
		}
	})
}

func (rc *reconcileContext) refreshUsageOf(ctx context.Context, host string) error {
	target, err := rc.Members.AdminTarget(ctx, rc.rawCluster, host)
	if err != nil {
		return err
	}
	refresh := func(ctx context.Context, member etcd.Maintenance) error { return member.RefreshUsage(ctx) }
	return members.Call(ctx, rc.Members.Dialer.DialMaintenance, target, refresh)
}

// applyUsages adds the members' metrics to the observed state.
func (rc *reconcileContext) applyUsages(running []etcdv1alpha2.EtcdMember, usages map[string]etcd.Usage) {
	rc.state.Unavailable = len(usages) == 0
	storage := rc.state.Storage
	if storage == nil {
		return
	}

	storage.DB = 0
	storage.InUse = 0
	storage.RunningQuota = storage.Quota
	for i := range running {
		usage := usages[running[i].Name]
		storage.DB = max(storage.DB, usage.DBSize)
		storage.InUse = max(storage.InUse, usage.DBInUse)

		// A member that does not respond is taken to run with the quota in its spec.
		quota := cmp.Or(usage.Quota, rolloutdiff.Quota(running[i].Spec.Options))
		storage.RunningQuota = min(storage.RunningQuota, quota)
	}
}

// applyDetails adds the details to the observed state, replacing any earlier details.
func (rc *reconcileContext) applyDetails(d details, usages map[string]etcd.Usage) {
	s := &rc.state
	s.Defrag.OOMRequest = rc.defragmentThatKilled(d.pods)
	s.Down = rc.describeDownMember(d.pods, usages)
	if s.Storage != nil {
		rc.applyStorageDetails(d)
	}
	if hasMemoryLimit := s.Memory != nil && s.Memory.Written > 0; hasMemoryLimit {
		rc.applyMemoryDetails(d, usages)
	}
}

// describeDownMember explains that a member is down or missing, or returns "".
func (rc *reconcileContext) describeDownMember(pods []podDetails, usages map[string]etcd.Usage) string {
	for _, pod := range pods {
		if pod.isDown(usages) {
			return fmt.Sprintf("member %s is down", pod.name)
		}
	}
	if expected := min(rolloutdiff.Replicas(rc.cluster.Spec), maxMembers); len(pods) < expected {
		return "a member is missing"
	}
	return ""
}

func (rc *reconcileContext) applyStorageDetails(d details) {
	storage := rc.state.Storage
	storage.Volume = cmp.Or(d.smallestVolume, storage.Size)
	storage.WAL = d.walSize

	// A rolling restart clears the alarm only at its end. So during a restart, the alarm is ignored if the running
	// quota already leaves space for a write.
	hasFreeSpace := storage.DB+maxRequest < storage.RunningQuota
	alarmIsAboutToClear := rc.state.Restarting && hasFreeSpace
	storage.NoSpace = d.noSpaceAlarm && !alarmIsAboutToClear

	storage.NotExpandable = nil
	if d.notExpandable != "" {
		storage.NotExpandable = problem(autoscalingv1alpha1.ReasonNotExpandable,
			"%s. Allow expansion, or commit a storageClass that does", d.notExpandable)
	}
}

// oomWindow is how long after the cool-down an OOM kill still counts. The limit is needed because a Pod reports its
// last OOM kill for as long as the Pod exists.
const oomWindow = time.Hour

func (rc *reconcileContext) applyMemoryDetails(d details, usages map[string]etcd.Usage) {
	memory := rc.state.Memory
	memory.Running = memory.Limit
	memory.StrainedAtLimit = 0
	memory.KilledAtLimit = 0
	memory.CrashingAtLimit = 0
	memory.UsedPercent = 0
	memory.UsedBytes = 0
	memory.NotOwned = nil

	if d.podAutoscaler != "" {
		memory.NotOwned = problem(autoscalingv1alpha1.ReasonOwnedByVPA,
			"%s manages the members' resources. Remove it, or spec.compute", d.podAutoscaler)
		return
	}

	for _, pod := range d.pods {
		limit := pod.memoryLimit
		if limit == 0 {
			continue
		}
		memory.Running = min(memory.Running, limit)

		if recentlyKilled := rc.Now().Sub(pod.oomKilledAt) < rc.cooldown()+oomWindow; recentlyKilled {
			memory.KilledAtLimit = max(memory.KilledAtLimit, limit)
			if pod.isDown(usages) {
				memory.CrashingAtLimit = max(memory.CrashingAtLimit, limit)
			}
		}

		usedBytes := usages[pod.name].Memory
		usedPercent := usedBytes * 100 / limit
		memory.UsedBytes = max(memory.UsedBytes, usedBytes)
		memory.UsedPercent = max(memory.UsedPercent, usedPercent)
		if usedPercent >= memory.Threshold {
			memory.StrainedAtLimit = max(memory.StrainedAtLimit, limit)
		}
	}

	notRolledOut := min(memory.Written, memory.Running) < memory.Limit
	memory.Failed = rc.rolloutFailed && notRolledOut
}
