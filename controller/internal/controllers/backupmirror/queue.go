package backupmirror

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

// queue is what one mirror has left to do, from the metadata of Backups.
type queue struct {
	// waiting has the newest Backup of each namespace first, so that one tenant's many Backups do not delay other
	// tenants. The older Backups follow, newest first.
	waiting      []waiter
	applications map[client.ObjectKey]*mirroring.Backlog
	logsWait     bool // a change log is behind
}

// waiter is a Backup that waits to be copied.
type waiter struct {
	key        client.ObjectKey
	created    time.Time
	limited    bool // its namespace has reached the daily limit
	unverified bool // its copy waits for a verification
}

// queueOf returns the work that the given Backups leave for one mirror.
func queueOf(backups []metav1.PartialObjectMetadata, mirrorName string) *queue {
	q := &queue{applications: map[client.ObjectKey]*mirroring.Backlog{}}
	newest := map[string]time.Time{} // when the newest mirrored Backup of each namespace was created
	behind := map[string]bool{}      // the namespaces in which a Backup or a change log waits
	for i := range backups {
		b := &backups[i]
		// The label sums up the states in all mirrors. It is cheaper to read than the record for this mirror.
		overallState := b.Labels[mirrorv1alpha1.LabelMirror]
		if overallState != "" && b.CreationTimestamp.After(newest[b.Namespace]) {
			newest[b.Namespace] = b.CreationTimestamp.Time
		}
		if mirroring.MayLagInLog(b) && !mirroring.RecordOf(b, mirrorName).Log.Since.IsZero() {
			behind[b.Namespace] = true
			q.logsWait = true
		}
		if !mirroring.Waiting(overallState) {
			continue
		}
		if state := mirroring.RecordOf(b, mirrorName).State; mirroring.Waiting(state) {
			behind[b.Namespace] = true
			q.waiting = append(q.waiting, waiter{
				key:        client.ObjectKeyFromObject(b),
				created:    b.CreationTimestamp.Time,
				limited:    state == mirrorv1alpha1.StateLimited,
				unverified: backupsv1alpha1.VerificationOf(b).Awaited(),
			})
		}
	}

	for i := range backups {
		q.add(&backups[i], mirrorName, behind[backups[i].Namespace])
	}

	rank := func(w waiter) int {
		if hasNewerBackup := w.created.Before(newest[w.key.Namespace]); hasNewerBackup {
			return 1
		}
		return 0
	}
	slices.SortFunc(q.waiting, func(a, b waiter) int {
		return cmp.Or(
			cmp.Compare(rank(a), rank(b)),
			b.created.Compare(a.created),
			cmp.Compare(b.key.String(), a.key.String()),
		)
	})
	return q
}

// add counts a Backup in the backlog of its application. In a namespace that is not behind, the lag is zero, so it is
// enough to read the records of one Backup per application.
func (q *queue) add(b *metav1.PartialObjectMetadata, mirrorName string, behind bool) {
	application := client.ObjectKey{Namespace: b.Namespace, Name: b.Labels[backupsv1alpha1.LabelApplication]}
	backlog := q.applications[application]
	if b.Labels[mirrorv1alpha1.LabelMirror] == "" {
		return
	}
	if backlog != nil && !behind {
		return
	}

	if backlog == nil {
		backlog = &mirroring.Backlog{}
	}
	backlog.Add(b, mirrorName)
	if backlog.Selected > 0 {
		q.applications[application] = backlog
	}
}

// laggingSince returns the earliest time at which an application began to lag, or zero if none lags.
func (q *queue) laggingSince() (oldest time.Time) {
	for _, backlog := range q.applications {
		since := backlog.LaggingSince()
		if since.IsZero() {
			continue
		}
		if oldest.IsZero() || since.Before(oldest) {
			oldest = since
		}
	}
	return oldest
}
