package verification

import (
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// damagedGauge maintains the metric of damaged Backups, for one namespace.
type damagedGauge struct {
	exported map[types.NamespacedName]int // by application
}

func (g *damagedGauge) update(all []backupSummary) {
	counts := map[types.NamespacedName]int{}
	for i := range all {
		if all[i].level == backupsv1alpha1.VerificationFailed {
			counts[all[i].application]++
		}
	}

	for application := range g.exported {
		if counts[application] == 0 {
			metrics.DamagedBackups.DeleteLabelValues(application.Namespace, application.Name)
		}
	}
	for application, n := range counts {
		metrics.DamagedBackups.WithLabelValues(application.Namespace, application.Name).Set(float64(n))
	}
	g.exported = counts
}
