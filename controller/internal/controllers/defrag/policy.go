package defrag

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// policy is the defragmentation policy that the annotations of an EtcdCluster define.
type policy struct {
	schedule cron.Schedule
	// minFreeBytes is the free space in a database file from which the file is always defragmented.
	minFreeBytes int64
	// fullPercent is the share of the quota from which a file is defragmented even with less free space.
	fullPercent int64
}

const (
	defaultMinFree     = "200Mi"
	defaultFullPercent = "80"
	// At least 1/minFreeShare of a nearly full file must be free, because a member is unavailable while it copies the
	// rest of the file.
	minFreeShare = 20
)

// policyOf parses the annotations. It returns nil if there is no schedule, or if an annotation is invalid.
func policyOf(annotations map[string]string) (*policy, error) {
	expression := annotations[gitopsv1alpha1.AnnotationDefragment]
	if strings.TrimSpace(expression) == "" {
		return nil, nil
	}

	schedule, err := cron.ParseField("annotation "+gitopsv1alpha1.AnnotationDefragment, expression)
	if err != nil {
		return nil, err
	}

	minFree := annotations[gitopsv1alpha1.AnnotationDefragmentFree]
	minFreeBytes, valid := parseSize(cmp.Or(withoutSpaces(minFree), defaultMinFree))
	if !valid {
		return nil, fmt.Errorf("annotation %s: %q is not a size: use a value such as %s",
			gitopsv1alpha1.AnnotationDefragmentFree, minFree, defaultMinFree)
	}

	full := annotations[gitopsv1alpha1.AnnotationDefragmentFull]
	fullPercent, valid := parsePercent(cmp.Or(withoutSpaces(full), defaultFullPercent))
	if !valid {
		return nil, fmt.Errorf("annotation %s: %q is not a percentage: use a value such as %s",
			gitopsv1alpha1.AnnotationDefragmentFull, full, defaultFullPercent)
	}

	return &policy{schedule: schedule, minFreeBytes: minFreeBytes, fullPercent: fullPercent}, nil
}

func withoutSpaces(value string) string {
	return strings.Join(strings.Fields(value), "")
}

// parseSize parses a positive quantity. It accepts "200MiB" as well as "200Mi".
func parseSize(value string) (bytes int64, valid bool) {
	quantity, err := resource.ParseQuantity(strings.Replace(value, "iB", "i", 1))
	if err != nil {
		return 0, false
	}
	return quantity.Value(), quantity.Sign() > 0
}

// parsePercent parses a number from 1 to 100, with or without a percent sign.
func parsePercent(value string) (percent int64, valid bool) {
	percent, err := strconv.ParseInt(strings.TrimSuffix(value, "%"), 10, 64)
	if err != nil {
		return 0, false
	}
	return percent, percent >= 1 && percent <= 100
}

// needsDefrag reports whether a member's database file has enough free space to reclaim.
func (p *policy) needsDefrag(member etcd.Status, quota int64) bool {
	free := member.DBSize - member.DBInUse
	if free >= p.minFreeBytes {
		return true
	}

	nearlyFull := member.DBSize >= quota/100*p.fullPercent
	worthCopying := free >= member.DBSize/minFreeShare
	return nearlyFull && worthCopying
}

const (
	// maxJitter spreads the clusters of one schedule over time, so that they do not all copy their files at once.
	maxJitter = 30 * time.Minute
	// startingDeadline is how late a check may still start, for example after a restart of the controller.
	startingDeadline = 10 * time.Minute
)

// due returns the tick for which the cluster is to be checked now, and the time of the next check. A tick is a time at
// which the cron schedule fires. The check starts a fixed delay after its tick. dueTick is zero if no start time falls
// within the last startingDeadline.
func (p *policy) due(now time.Time, cluster types.UID) (dueTick, nextStart time.Time) {
	tick, start := p.firstStartAfter(now.Add(-startingDeadline), cluster)
	// A zero tick means that the schedule never fires again.
	for !tick.IsZero() && !start.After(now) {
		dueTick = tick
		tick, start = p.firstStartAfter(start, cluster)
	}
	return dueTick, start
}

// firstStartAfter returns the cluster's first start time after t, and the tick that it belongs to. A start time is a
// tick plus the cluster's jitter, which is less than half the interval between two ticks.
func (p *policy) firstStartAfter(t time.Time, cluster types.UID) (tick, start time.Time) {
	nextTick := p.schedule.After(t)
	interval := p.schedule.After(nextTick).Sub(nextTick)
	jitter := cron.Jitter(cluster, min(maxJitter, interval/2))

	// A tick shortly before t can still have its start time after t.
	tick = p.schedule.After(t.Add(-jitter))
	return tick, tick.Add(jitter)
}
