package defrag

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// policy is the defragmentation policy that the annotations of an EtcdCluster define.
type policy struct {
	schedule     cron.Schedule
	minFreeBytes int64
	fullPercent  int64 // of the quota
}

const (
	defaultFree = "200Mi"
	defaultFull = "80"
	// At least 1/minFreeShare of a file must be free, because a member is unavailable while it copies the rest.
	minFreeShare = 20
)

// policyOf parses the annotations. It returns nil if there is no schedule.
func policyOf(annotations map[string]string) (*policy, error) {
	schedule := annotations[gitopsv1alpha1.AnnotationDefragment]
	if strings.TrimSpace(schedule) == "" {
		return nil, nil
	}
	ticks, err := cron.Parse(backupsv1alpha1.PlanSchedule{Cron: schedule})
	if err != nil {
		return nil, errors.New(strings.ReplaceAll(err.Error(), "spec.schedule.cron", "annotation "+gitopsv1alpha1.AnnotationDefragment))
	}
	given := func(name, fallback string) string {
		return cmp.Or(strings.Join(strings.Fields(annotations[name]), ""), fallback)
	}
	free, err := resource.ParseQuantity(strings.Replace(given(gitopsv1alpha1.AnnotationDefragmentFree, defaultFree), "iB", "i", 1))
	if err != nil || free.Sign() <= 0 {
		return nil, fmt.Errorf("annotation %s: %q is not a size: use a value such as %s", gitopsv1alpha1.AnnotationDefragmentFree,
			annotations[gitopsv1alpha1.AnnotationDefragmentFree], defaultFree)
	}
	full, err := strconv.ParseInt(strings.TrimSuffix(given(gitopsv1alpha1.AnnotationDefragmentFull, defaultFull), "%"), 10, 64)
	if err != nil || full < 1 || full > 100 {
		return nil, fmt.Errorf("annotation %s: %q is not a percentage: use a value such as %s", gitopsv1alpha1.AnnotationDefragmentFull,
			annotations[gitopsv1alpha1.AnnotationDefragmentFull], defaultFull)
	}
	return &policy{schedule: ticks, minFreeBytes: free.Value(), fullPercent: full}, nil
}

// needsDefrag reports whether a member's database file has enough free space to reclaim.
func (p *policy) needsDefrag(s etcd.Status, quota int64) bool {
	free := s.DBSize - s.DBInUse
	return free >= p.minFreeBytes || s.DBSize >= quota/100*p.fullPercent && free >= s.DBSize/minFreeShare
}

const (
	// maxJitter spreads the clusters of one schedule over time, so that they do not all copy their files at once.
	maxJitter = 30 * time.Minute
	// startingDeadline is how late a check may still start, for example after a restart of the controller.
	startingDeadline = 10 * time.Minute
)

// due returns the latest tick whose start time has come, or zero if its deadline has passed, and the next start time.
func (p *policy) due(now time.Time, cluster types.UID) (tick, next time.Time) {
	at, start := p.after(now.Add(-startingDeadline), cluster)
	for !at.IsZero() && !start.After(now) {
		tick = at
		at, start = p.after(start, cluster)
	}
	return tick, start
}

// after returns the cluster's first start time after t, and the tick that it belongs to.
func (p *policy) after(t time.Time, cluster types.UID) (tick, start time.Time) {
	first := p.schedule.After(t)
	jitter := cron.Jitter(cluster, min(maxJitter, p.schedule.After(first).Sub(first)/2))
	tick = p.schedule.After(t.Add(-jitter))
	return tick, tick.Add(jitter)
}
