package backupmirror

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// gauges remembers which series exist, so that it can delete only the outdated series. Deleting and recreating a
// current series would reset its alert.
type gauges struct {
	applications sync.Map // queue.applications by the mirror's name
}

func (g *gauges) set(m *mirrorv1alpha1.BackupMirror, q *queue, now time.Time) {
	for _, name := range []string{
		status.Ready,
		mirrorv1alpha1.ConditionChecked,
		mirrorv1alpha1.ConditionTestRestored,
		mirrorv1alpha1.ConditionPruned,
	} {
		c := meta.FindStatusCondition(m.Status.Conditions, name)
		switch {
		case c == nil || c.Reason == mirrorv1alpha1.ReasonNoIdentity:
			// Without a private key no test restore is tried, so that condition does not apply either.
			metrics.MirrorCondition.DeleteLabelValues(m.Name, name)
		case c.Status == metav1.ConditionTrue:
			metrics.MirrorCondition.WithLabelValues(m.Name, name).Set(1)
		default:
			metrics.MirrorCondition.WithLabelValues(m.Name, name).Set(0)
		}
	}
	metrics.MirrorPending.WithLabelValues(m.Name).Set(float64(len(q.waiting)))

	previous, _ := g.applications.Swap(m.Name, q.applications)
	exported, _ := previous.(map[client.ObjectKey]*mirroring.Backlog)
	for application := range exported {
		if q.applications[application] == nil {
			metrics.MirrorLag.DeleteLabelValues(m.Name, application.Namespace, application.Name)
		}
	}
	for application, backlog := range q.applications {
		var lag time.Duration
		if since := backlog.LaggingSince(); !since.IsZero() {
			lag = max(now.Sub(since), 0)
		}
		metrics.MirrorLag.WithLabelValues(m.Name, application.Namespace, application.Name).Set(lag.Seconds())
	}
}

func (g *gauges) forget(name string) {
	g.applications.Delete(name)
	for _, gauge := range []*prometheus.GaugeVec{metrics.MirrorCondition, metrics.MirrorPending, metrics.MirrorLag} {
		gauge.DeletePartialMatch(prometheus.Labels{"mirror": name})
	}
}
