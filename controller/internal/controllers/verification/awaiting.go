package verification

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// awaitingGauge maintains the metric of Backups that await their verification, for one namespace.
type awaitingGauge struct {
	exported map[types.NamespacedName]int
}

func (g *awaitingGauge) update(all []entry, now time.Time) {
	counts := countAwaiting(all, now)
	for application := range g.exported {
		if counts[application] == 0 {
			metrics.BackupsAwaitingVerification.DeleteLabelValues(application.Namespace, application.Name)
		}
	}
	for application, n := range counts {
		metrics.BackupsAwaitingVerification.WithLabelValues(application.Namespace, application.Name).Set(float64(n))
	}
	g.exported = counts
}

// countAwaiting counts the Backups of each application that are due for their first verification. It leaves out those that are older than
// a verified one, because verification works again then. It also leaves out imported Backups, which are new objects for old snapshots.
func countAwaiting(all []entry, now time.Time) map[types.NamespacedName]int {
	newestVerified := map[types.NamespacedName]time.Time{}
	for _, backup := range all {
		verified := backup.level == backupsv1alpha1.ProofVerified || backup.level == backupsv1alpha1.ProofRestorable
		if verified && !backup.imported && backup.created.After(newestVerified[backup.application]) {
			newestVerified[backup.application] = backup.created
		}
	}
	counts := map[types.NamespacedName]int{}
	for _, backup := range all {
		if backup.imported || !backup.created.After(newestVerified[backup.application]) {
			continue
		}
		due := backup.level == backupsv1alpha1.ProofStored && backup.scheduled && !backup.next.After(now)
		if due || backup.level == backupsv1alpha1.ProofPending {
			counts[backup.application]++
		}
	}
	return counts
}
