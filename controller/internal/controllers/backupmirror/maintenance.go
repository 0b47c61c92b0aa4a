package backupmirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// listInterval is the longest time between two listings of a mirror. After an outage, the next listing comes
	// sooner, but listings take at most 1/listShare of the time.
	listInterval = time.Hour
	listShare    = 20
	listTimeout  = 30 * time.Minute
	// deletionsPerListing bounds how many copies are deleted before the spec and the store are read again.
	deletionsPerListing = 500
	// logPruningSlice bounds how long change logs are deleted before the spec and the store are read again.
	logPruningSlice = 5 * time.Minute
	// everyNamespace makes a listing cover the whole mirror.
	everyNamespace = ""
)

// listing is the content of a mirror at one time.
type listing struct {
	uid        types.UID
	generation int64
	entries    []mirror.Entry
	// spared has the copies that pinned or imported Backups depend on.
	spared sets.Set[mirror.Name]
	// due is when the mirror is listed again.
	due time.Time
	// earliest is how soon the mirror may be listed again after an outage.
	earliest time.Time
	// logsDue is when the change logs are pruned again.
	logsDue time.Time
	// logsErr is the error of their last pruning.
	logsErr error
	// pruneErr says why expired copies or logs remain.
	pruneErr error
	// announcedFor is when the retention takes effect. It is zero unless the listing was made in the notice period.
	announcedFor time.Time
	// unreported means that the mirror's status does not count all entries yet.
	unreported bool
}

// add enters new copies, in place of any entries with the same names. The entries stay sorted, newest first.
func (l *listing) add(written []mirror.Entry) {
	added := namesOf(written)
	l.entries = slices.DeleteFunc(l.entries, func(e mirror.Entry) bool { return added[e.Name].Complete })
	l.entries = slices.AppendSeq(l.entries, maps.Values(added))
	slices.SortStableFunc(l.entries, func(a, b mirror.Entry) int {
		return cmp.Or(b.Name.Time.Compare(a.Name.Time), b.Written.Compare(a.Written))
	})
}

// maintain lists a mirror, applies its retention, and continues its check. It reads the spec from the API server,
// because it deletes.
func (r *Reconciler) maintain(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	m := &mirrorv1alpha1.BackupMirror{}
	err := r.Uncached.Get(ctx, request.NamespacedName, m)
	if apierrors.IsNotFound(err) {
		r.listings.Delete(request.Name)
		return reconcile.Result{}, nil
	}
	if err != nil {
		return reconcile.Result{}, err
	}
	open, err := r.open(ctx, m)
	if err != nil {
		return reconcile.Result{RequeueAfter: refresh}, nil //nolint:nilerr // the Ready condition reports it
	}

	found, err := r.currentListing(ctx, m, open)
	if err != nil {
		return retryMaintenance(ctx, err)
	}
	untilCheck, err := r.check(ctx, m, open, found.entries)
	if err != nil {
		return retryMaintenance(ctx, err)
	}
	untilListing := found.due.Sub(r.Now())
	return reconcile.Result{RequeueAfter: max(min(untilCheck, untilListing), time.Millisecond)}, nil
}

// retryMaintenance retries an error of the store at a fixed interval, and leaves other errors to the work queue.
func retryMaintenance(ctx context.Context, err error) (reconcile.Result, error) {
	if !isStoreError(err) {
		return reconcile.Result{}, err
	}
	log.FromContext(ctx).Info("cannot maintain a mirror yet", "cause", err.Error())
	return reconcile.Result{RequeueAfter: refresh}, nil
}

// currentListing returns the previous listing, with the copies that were written since, until the next is due. Then it
// lists the mirror, applies its retention, and updates its status and the records of the Backups.
//
// A listing takes requests for each namespace, so a new copy must not cause one. Only a fresh listing leads to
// deletions.
func (r *Reconciler) currentListing(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, open *mirroring.Mirror,
) (*listing, error) {
	written, resumed := r.trackers.of(m).takeChanges()
	began := r.Now()
	previous := r.previousListing(m)
	if resumed && previous.earliest.Before(previous.due) {
		previous.due = previous.earliest
	}
	if began.Before(previous.due) {
		if len(written) == 0 && !previous.unreported {
			return previous, nil
		}
		previous.add(written)
		err := r.reportListing(ctx, m, open, previous)
		previous.unreported = err != nil
		return previous, err
	}

	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	entries, err := open.Bucket.List(ctx, everyNamespace)
	if err != nil {
		return nil, storeError{err}
	}
	// A listing can take minutes, so the Backups are read after it.
	spared, err := r.sparedCopies(ctx, m.Name)
	if err != nil {
		return nil, err
	}
	effectiveFrom, err := r.announceRetention(ctx, m, open.Settings, spared)
	if err != nil {
		return nil, err
	}

	now := r.Now()
	l := &listing{
		uid:        m.UID,
		generation: m.Generation,
		entries:    entries,
		spared:     spared,
		due:        now.Add(listInterval),
		earliest:   now.Add(listShare * now.Sub(began)),
	}

	if noticeLeft := effectiveFrom.Sub(r.RetentionNow()); noticeLeft > 0 {
		l.announcedFor = effectiveFrom
		l.due = now.Add(min(listInterval, noticeLeft))
		// The summaries are needed to count the copies that will be deleted.
		l.pruneErr = open.Bucket.Summarize(ctx, entries, previous.entries, open.Retention, effectiveFrom)
	} else if !open.ReadOnly {
		// Retention needs the summaries of the copies, so no copy is pruned unless Summarize can read them.
		l.pruneErr = open.Bucket.Summarize(ctx, entries, previous.entries, open.Retention, r.RetentionNow())
		if l.pruneErr == nil {
			toDelete := l.withoutSpared(expired(entries, m.Status.DamagedCopies, open.Retention, r.RetentionNow()))
			l.entries, l.pruneErr = prune(ctx, open, entries, toDelete)
		}
		deleted := len(entries) - len(l.entries)

		l.logsDue = previous.logsDue
		l.logsErr = previous.logsErr
		logsRanOutOfTime := false
		if !now.Before(l.logsDue) || deleted > 0 {
			logsRanOutOfTime, l.logsErr = r.pruneLogs(ctx, open, l.entries)
			l.logsDue = now.Add(listInterval)
		}
		if logsRanOutOfTime {
			l.logsDue = now
		}
		l.pruneErr = cmp.Or(l.pruneErr, l.logsErr)

		moreToDelete := deleted == deletionsPerListing || logsRanOutOfTime
		if moreToDelete {
			l.due = now
		}
	}

	if err := r.reportListing(ctx, m, open, l); err != nil {
		return nil, err
	}
	if err := r.correctRecords(ctx, m, open, l.entries); err != nil {
		return nil, err
	}
	r.listings.Store(m.Name, l)
	return l, nil
}

// previousListing returns the last listing that was made with the mirror's current spec. If there is none, it returns
// an empty listing that is already due.
func (r *Reconciler) previousListing(m *mirrorv1alpha1.BackupMirror) *listing {
	stored, _ := r.listings.Load(m.Name)
	l, found := stored.(*listing)
	if found && l.uid == m.UID && l.generation == m.Generation {
		return l
	}
	return &listing{}
}

// expired returns the copies to delete, oldest first. A damaged copy never causes an older copy to expire. The damaged
// copy is not deleted early either, because it may still be partly readable.
func expired(entries []mirror.Entry, damaged []string, retention mirror.Retention, now time.Time) []mirror.Entry {
	intact := slices.Clone(entries)
	for i := range intact {
		intact[i].Complete = intact[i].Complete && !slices.Contains(damaged, intact[i].Name.String())
	}

	// A copy is deleted only if it expires both when the damaged copies count as complete, and when they do not.
	dispensable := namesOf(mirror.Expired(intact, retention, now))
	result := slices.DeleteFunc(mirror.Expired(entries, retention, now), func(e mirror.Entry) bool {
		_, found := dispensable[e.Name]
		return !found
	})
	slices.Reverse(result)
	return result
}

func namesOf(entries []mirror.Entry) map[mirror.Name]mirror.Entry {
	names := make(map[mirror.Name]mirror.Entry, len(entries))
	for _, e := range entries {
		names[e.Name] = e
	}
	return names
}

// prune deletes expired copies, and returns the remaining entries. It skips locked copies, and stops at any other
// refusal.
func prune(ctx context.Context, open *mirroring.Mirror, entries, toDelete []mirror.Entry) ([]mirror.Entry, error) {
	ctx = actionlog.WithCause(ctx, fmt.Sprintf("retention of BackupMirror %q", open.Name))
	deleted := map[mirror.Name]bool{}
	var problem error
	for _, e := range toDelete {
		err := open.Bucket.Remove(ctx, e.Name)
		if err != nil {
			problem = err
		}
		if errors.Is(err, mirror.ErrLocked) {
			continue
		}
		// An object that the store has only hidden is gone from the listing, so it counts as deleted.
		removed := err == nil || errors.As(err, new(*store.HiddenError))
		if !removed {
			break
		}

		object := actionlog.S3Object(open.Destination.Bucket, open.Bucket.DataKey(e.Name))
		actionlog.Log(ctx, actionlog.Delete, object, "removed an expired copy")
		deleted[e.Name] = true
		if len(deleted) == deletionsPerListing {
			break
		}
	}
	return slices.DeleteFunc(slices.Clone(entries), func(e mirror.Entry) bool { return deleted[e.Name] }), problem
}

// pruneLogs deletes the segments and base records that only expired copies needed. Like prune, it skips what is locked,
// and stops at any other refusal.
func (r *Reconciler) pruneLogs(
	ctx context.Context, open *mirroring.Mirror, copies []mirror.Entry,
) (ranOutOfTime bool, problem error) {
	if open.Retention.MaxAge == 0 {
		return false, nil
	}

	ctx = actionlog.WithCause(ctx, fmt.Sprintf("retention of BackupMirror %q", open.Name))
	bases, problem := open.Bucket.ListBases(ctx)
	deadline := r.Now().Add(logPruningSlice)
	for _, p := range mirror.ExpiredLogs(bases, copies, open.Retention, r.RetentionNow()) {
		if r.Now().After(deadline) {
			return true, problem
		}
		done, err := open.Bucket.Prune(ctx, p)
		problem = cmp.Or(err, problem)
		if done {
			actionlog.Log(ctx, actionlog.Delete, actionlog.S3Object(open.Destination.Bucket, p.Records[0]),
				"removed the change log of an expired copy")
		} else if err != nil && !errors.Is(err, mirror.ErrLocked) {
			break
		}
	}
	return false, problem
}

// reportListing saves the number and size of the copies and the Pruned condition, and updates status.damagedCopies.
func (r *Reconciler) reportListing(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, open *mirroring.Mirror, l *listing,
) error {
	entries := l.entries
	names := namesOf(entries)
	return r.updateStatus(ctx, m, func(s *mirrorv1alpha1.BackupMirrorStatus, c status.Conditions) {
		s.Copies = ptr.To[int32](0)
		s.StoredBytes = 0
		for _, e := range entries {
			if e.Complete {
				*s.Copies++
				s.StoredBytes += e.SizeBytes
			}
		}

		// A damaged copy that no longer exists is removed from the list.
		for _, damaged := range slices.Clone(s.DamagedCopies) {
			name, err := mirror.ParseName(strings.TrimSuffix(damaged, damagedLog))
			if err != nil {
				continue
			}
			if exists := names[name].Name == name; !exists {
				setDamaged(s, c, damaged, nil)
			}
		}

		switch {
		case open.ReadOnly || open.Retention.MaxAge == 0:
			meta.RemoveStatusCondition(c.List, mirrorv1alpha1.ConditionPruned)
		case l.pruneErr != nil:
			c.Set(mirrorv1alpha1.ConditionPruned, metav1.ConditionFalse,
				fault.ReasonOf(l.pruneErr, backupsv1alpha1.ReasonRetrying),
				"expired copies remain, and are tried again every hour. Copying is not affected: %s", l.pruneErr)
		case !l.announcedFor.IsZero():
			toDelete := l.withoutSpared(expired(entries, s.DamagedCopies, open.Retention, l.announcedFor))
			c.Set(mirrorv1alpha1.ConditionPruned, metav1.ConditionTrue, backupsv1alpha1.ReasonAnnounced,
				"nothing is deleted before %s. Copies older than %s that are deleted then: %d%s",
				text.Time(l.announcedFor), maxAgeOf(m), len(toDelete), l.describeSpared())
		default:
			c.Set(mirrorv1alpha1.ConditionPruned, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded,
				"copies older than %s are deleted, except the newest good ones of each lineage%s",
				maxAgeOf(m), l.describeSpared())
		}
	})
}

// correctRecords updates the Backups whose copy has expired, is damaged or is missing. A Backup that still needs a copy
// then waits for it again.
func (r *Reconciler) correctRecords(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, open *mirroring.Mirror, entries []mirror.Entry,
) error {
	backups, err := apis.CachedMetadata(ctx, r.Cached, backupKind, client.HasLabels{mirrorv1alpha1.LabelMirror})
	if err != nil {
		return err
	}
	if open.ReadOnly {
		return nil
	}

	names := namesOf(entries)
	for i := range backups {
		b := &backups[i]
		record := mirroring.RecordOf(b, m.Name)
		if record.State != mirrorv1alpha1.StateCopied || backupsv1alpha1.IsImported(b) {
			continue
		}
		name := record.Stored.Name
		damaged := slices.Contains(m.Status.DamagedCopies, name.String())
		if names[name].Complete && !damaged {
			continue
		}

		corrected := mirroring.Record{Mirror: m.Name, State: mirrorv1alpha1.StateDamaged}
		if !damaged {
			// The copy may be newer than the listing.
			_, err := open.Bucket.Stat(ctx, name)
			if err == nil {
				continue
			}
			if !isMissingOrDamaged(err) {
				return storeError{err}
			}
			corrected.State = mirrorv1alpha1.StatePending
		}
		if backupsv1alpha1.VerificationOf(b).Failed() {
			continue // nothing can replace the copy, so a restore should still try its recorded versions
		}
		if err := r.setRecord(ctx, b, corrected); err != nil {
			return err
		}
	}
	return nil
}
