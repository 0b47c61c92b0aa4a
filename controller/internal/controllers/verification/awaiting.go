package verification

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// awaitingGauge maintains the metric of Backups that await their verification, for one namespace.
type awaitingGauge struct {
	exported map[types.NamespacedName]int // by application
}

func (g *awaitingGauge) update(all []backupSummary, now time.Time) {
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

// countAwaiting counts the Backups of each application that are due for their first verification. A Backup does not
// count if a newer Backup is verified, because verification then works again. Imported Backups do not count either:
// they are new objects for old snapshots.
func countAwaiting(all []backupSummary, now time.Time) map[types.NamespacedName]int {
	newestVerified := map[types.NamespacedName]time.Time{}
	for _, backup := range all {
		if backup.imported || !backup.verified() {
			continue
		}
		if backup.created.After(newestVerified[backup.application]) {
			newestVerified[backup.application] = backup.created
		}
	}

	counts := map[types.NamespacedName]int{}
	for _, backup := range all {
		superseded := !backup.created.After(newestVerified[backup.application])
		if backup.imported || superseded {
			continue
		}
		if backup.awaitsFirstVerification(now) {
			counts[backup.application]++
		}
	}
	return counts
}

// awaitsFirstVerification reports whether the Backup has not had its first check, or is due to be read for the first
// time.
func (b *backupSummary) awaitsFirstVerification(now time.Time) bool {
	if b.level == backupsv1alpha1.VerificationPending {
		return true
	}
	due := b.scheduled && !b.dueAt.After(now)
	return b.unverified() && due
}
