package offsite

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

// MaxLag is the lag at which a mirror counts as behind. The alert EtcdMirrorLagging has the same threshold.
const MaxLag = 6 * time.Hour

// Backlog computes how far the mirrors are behind for one application. It needs only the metadata of Backups.
type Backlog struct {
	// Selected counts the Backups that have a record, and Pending those that wait for a copy.
	Selected, Pending int

	waiting      []waiting
	newestCopied map[string]time.Time // by mirror
	newestBase   map[string]waiting   // by mirror; since is that of its change log
}

type waiting struct {
	mirror         string
	created, since time.Time
}

// Add counts a Backup, for one mirror or, if the name is empty, for all.
func (l *Backlog) Add(backup metav1.Object, mirrorName string) {
	created, selected, pending := backup.GetCreationTimestamp().Time, 0, 0
	for _, r := range RecordsOf(backup) {
		if mirrorName != "" && r.Mirror != mirrorName {
			continue
		}
		selected = 1
		switch {
		case Waiting(r.State):
			pending = 1
			l.waiting = append(l.waiting, waiting{r.Mirror, created, latest(r.Since, created)})
		case r.State == mirrorv1alpha1.StateCopied:
			if l.newestCopied == nil {
				l.newestCopied, l.newestBase = map[string]time.Time{}, map[string]waiting{}
			}
			l.newestCopied[r.Mirror] = latest(l.newestCopied[r.Mirror], created)
			if r.Log.State != "" && !created.Before(l.newestBase[r.Mirror].created) {
				l.newestBase[r.Mirror] = waiting{r.Mirror, created, r.Log.Since}
			}
		}
	}
	l.Selected, l.Pending = l.Selected+selected, l.Pending+pending
}

// LaggingSince returns since when a Backup has waited that is newer than the newest copied one, or the change log of the newest copied base
// has. It is zero if none waits. Older Backups do not count: their copies would not make the mirror any more recent.
func (l *Backlog) LaggingSince() (since time.Time) {
	for _, w := range l.newestBase {
		if !w.since.IsZero() && (since.IsZero() || w.since.Before(since)) {
			since = w.since
		}
	}
	for _, w := range l.waiting {
		if w.created.After(l.newestCopied[w.mirror]) && (since.IsZero() || w.since.Before(since)) {
			since = w.since
		}
	}
	return since
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
