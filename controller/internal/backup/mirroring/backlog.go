package mirroring

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

// MaxLag is the lag at which a mirror counts as behind. The alert EtcdMirrorLagging has the same threshold.
const MaxLag = 6 * time.Hour

// Backlog computes how far the mirrors are behind for one application. It needs only the metadata of Backups.
type Backlog struct {
	// Selected counts the Backups that a mirror has selected for a copy, whether or not that copy has been written.
	Selected int
	// Pending counts the Backups that wait for a copy.
	Pending int

	// waiting has an entry for each copy that has yet to be written.
	waiting []backlogEntry
	// newestCopied has the creation time of the newest copied Backup, by mirror.
	newestCopied map[string]time.Time
	// newestBase has the newest copied base, by mirror.
	newestBase map[string]backlogEntry
}

// backlogEntry describes one Backup in one mirror.
type backlogEntry struct {
	mirror string
	// created is the Backup's creation time.
	created time.Time
	// waitingSince is when the Backup began to wait for its copy. In Backlog.newestBase it is when the Backup's change
	// log began to wait, or zero if the log is copied on schedule.
	waitingSince time.Time
}

// Add counts a Backup for one mirror or, if the name is empty, for all mirrors.
func (b *Backlog) Add(backup metav1.Object, mirrorName string) {
	created := backup.GetCreationTimestamp().Time
	selected := false
	pending := false
	for _, record := range RecordsOf(backup) {
		if mirrorName != "" && record.Mirror != mirrorName {
			continue
		}
		selected = true
		switch {
		case Waiting(record.State):
			pending = true
			b.addWaiting(record, created)
		case record.State == mirrorv1alpha1.StateCopied:
			b.addCopied(record, created)
		}
	}

	if selected {
		b.Selected++
	}
	if pending {
		b.Pending++
	}
}

func (b *Backlog) addWaiting(record Record, created time.Time) {
	b.waiting = append(b.waiting, backlogEntry{
		mirror:       record.Mirror,
		created:      created,
		waitingSince: later(record.Since, created),
	})
}

func (b *Backlog) addCopied(record Record, created time.Time) {
	if b.newestCopied == nil {
		b.newestCopied = map[string]time.Time{}
		b.newestBase = map[string]backlogEntry{}
	}
	b.newestCopied[record.Mirror] = later(b.newestCopied[record.Mirror], created)

	isBase := record.Log.State != ""
	newestSoFar := !created.Before(b.newestBase[record.Mirror].created)
	if isBase && newestSoFar {
		b.newestBase[record.Mirror] = backlogEntry{
			mirror:       record.Mirror,
			created:      created,
			waitingSince: record.Log.Since,
		}
	}
}

// LaggingSince returns the start of the longest wait that keeps a mirror behind, or zero if there is none. Two things
// can keep a mirror behind: the change log of the newest copied base, and a Backup that is newer than all copies. Older
// Backups do not count, because their copies would not make the mirror any more recent.
func (b *Backlog) LaggingSince() time.Time {
	var since time.Time
	for _, base := range b.newestBase {
		logWaits := !base.waitingSince.IsZero()
		if logWaits {
			since = earliestSoFar(since, base.waitingSince)
		}
	}
	for _, entry := range b.waiting {
		newerThanAllCopies := entry.created.After(b.newestCopied[entry.mirror])
		if newerThanAllCopies {
			since = earliestSoFar(since, entry.waitingSince)
		}
	}
	return since
}

// earliestSoFar returns the earlier of two times. soFar is zero before the first candidate.
func earliestSoFar(soFar, candidate time.Time) time.Time {
	if soFar.IsZero() || candidate.Before(soFar) {
		return candidate
	}
	return soFar
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
