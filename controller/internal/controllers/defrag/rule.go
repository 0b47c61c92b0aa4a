package defrag

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/cron"
)

// rule is what the annotations of an EtcdCluster say.
type rule struct {
	ticks cron.Schedule
	free  int64 // bytes
	full  int64 // percent of the quota
}

const (
	defaultFree = "200Mi"
	defaultFull = "80"
	// least is the part of a file that has to be free in any case: members answer nobody while they copy the rest.
	least = 20
)

// ruleOf reads the annotations; nil where there is no schedule.
func ruleOf(annotations map[string]string) (*rule, error) {
	schedule := annotations[gitopsv1alpha1.AnnotationDefragment]
	if strings.TrimSpace(schedule) == "" {
		return nil, nil
	}
	ticks, err := cron.Parse(backupsv1alpha1.PlanSchedule{Cron: schedule})
	if err != nil {
		return nil, fmt.Errorf("%s", strings.ReplaceAll(err.Error(), "spec.schedule.cron", "annotation "+gitopsv1alpha1.AnnotationDefragment))
	}
	given := func(name, otherwise string) string {
		if value := strings.Join(strings.Fields(annotations[name]), ""); value != "" {
			return value
		}
		return otherwise
	}
	free, err := resource.ParseQuantity(strings.Replace(given(gitopsv1alpha1.AnnotationDefragmentFree, defaultFree), "iB", "i", 1))
	if err != nil || free.Sign() <= 0 {
		return nil, fmt.Errorf("annotation %s: %q is no size: write one such as %s", gitopsv1alpha1.AnnotationDefragmentFree, annotations[gitopsv1alpha1.AnnotationDefragmentFree], defaultFree)
	}
	full, err := strconv.ParseInt(strings.TrimSuffix(given(gitopsv1alpha1.AnnotationDefragmentFull, defaultFull), "%"), 10, 64)
	if err != nil || full < 1 || full > 100 {
		return nil, fmt.Errorf("annotation %s: %q is no percentage: write one such as %s", gitopsv1alpha1.AnnotationDefragmentFull, annotations[gitopsv1alpha1.AnnotationDefragmentFull], defaultFull)
	}
	return &rule{ticks: ticks, free: free.Value(), full: full}, nil
}

// worth tells that a member's file has enough to give back.
func (r *rule) worth(s etcd.Status, quota int64) bool {
	free := s.DBSize - s.DBInUse
	return free >= r.free || s.DBSize >= quota/100*r.full && free >= s.DBSize/least
}

const (
	// spread is the time over which the clusters of one schedule have their turns, so that not all of a platform copy their files at once.
	spread = 30 * time.Minute
	// patience is how long after its turn a cluster is still looked at, such as after a restart of the controller.
	patience = 10 * time.Minute
)

// due is the latest tick whose turn has come for a cluster, zero where that is too long ago, and when its next turn is.
func (r *rule) due(now time.Time, cluster types.UID) (tick, next time.Time) {
	at, turn := r.after(now.Add(-patience), cluster)
	for !at.IsZero() && !turn.After(now) {
		tick = at
		at, turn = r.after(turn, cluster)
	}
	return tick, turn
}

// after is the first turn of a cluster later than t, and the tick that it belongs to.
func (r *rule) after(t time.Time, cluster types.UID) (tick, turn time.Time) {
	first := r.ticks.After(t)
	late := cron.Jitter(cluster, min(spread, r.ticks.After(first).Sub(first)/2))
	tick = r.ticks.After(t.Add(-late))
	return tick, tick.Add(late)
}
