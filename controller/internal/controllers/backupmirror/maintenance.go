package backupmirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	// listInterval is the longest time between two listings of a mirror. After a new copy the next comes sooner, but listing takes at most
	// one part in listShare of the time.
	listInterval = time.Hour
	listShare    = 20
	listTimeout  = 30 * time.Minute
	// deletionsPerListing bounds how many copies are deleted before the spec and the store are read again.
	deletionsPerListing = 500
	// logPruningSlice does the same for change logs.
	logPruningSlice = 5 * time.Minute
)

// listing is the content of a mirror at one time.
type listing struct {
	uid        types.UID
	generation int64
	entries    []mirror.Entry
	// due is when the mirror is listed again, and earliest when a new copy may cause that.
	due, earliest time.Time
	// logs has the result of the last pruning of change logs, and when the next is due.
	logs pause
}

// maintain lists a mirror, applies its retention, and continues its check. It reads the spec from the API server, because it deletes.
func (r *Reconciler) maintain(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	m := &mirrorv1alpha1.BackupMirror{}
	if err := r.Reader.Get(ctx, request.NamespacedName, m); apierrors.IsNotFound(err) {
		r.listings.Delete(request.Name)
		return reconcile.Result{}, nil
	} else if err != nil {
		return reconcile.Result{}, err
	}
	open, err := r.open(ctx, m)
	if err != nil {
		return reconcile.Result{RequeueAfter: refresh}, nil //nolint:nilerr // the Ready condition reports it
	}
	found, err := r.currentListing(ctx, m, open)
	if err == nil {
		var wait time.Duration
		if wait, err = r.check(ctx, m, open, found.entries); err == nil {
			return reconcile.Result{RequeueAfter: max(min(wait, found.due.Sub(r.Now())), time.Millisecond)}, nil
		}
	}
	if !errors.As(err, new(storeError)) {
		return reconcile.Result{}, err
	}
	log.FromContext(ctx).Info("cannot maintain a mirror yet", "cause", err.Error())
	return reconcile.Result{RequeueAfter: refresh}, nil
}

// currentListing returns the previous listing, or makes a new one and acts on it.
func (r *Reconciler) currentListing(ctx context.Context, m *mirrorv1alpha1.BackupMirror, open *offsite.Mirror) (*listing, error) {
	changed, began := r.trackers.of(m).takeChange(), r.Now()
	previous, _ := r.listings.Load(m.Name)
	var logs pause
	var earlier []mirror.Entry
	if l, ok := previous.(*listing); ok && l.uid == m.UID && l.generation == m.Generation {
		logs, earlier = l.logs, l.entries
		if changed && l.earliest.Before(l.due) {
			l.due = l.earliest
		}
		if began.Before(l.due) {
			return l, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	entries, err := open.Bucket.List(ctx, "")
	if err != nil {
		return nil, storeError{err}
	}
	now := r.Now()
	l := &listing{uid: m.UID, generation: m.Generation, due: now.Add(listInterval), earliest: now.Add(listShare * now.Sub(began))}
	var pruneErr error
	if l.entries = entries; !open.ReadOnly {
		if pruneErr = open.Bucket.Summarize(ctx, entries, earlier, open.Retention, r.RetentionNow()); pruneErr == nil {
			l.entries, pruneErr = prune(ctx, open, entries, m.Status.DamagedCopies, r.RetentionNow())
		}
		if l.logs = logs; !now.Before(logs.until) || len(l.entries) < len(entries) {
			l.logs = r.pruneLogs(ctx, open, l.entries, now)
		}
		if pruneErr = cmp.Or(pruneErr, l.logs.err); len(entries)-len(l.entries) == deletionsPerListing || l.logs.until.Equal(now) {
			l.due = now
		}
	}
	if err := r.reportListing(ctx, m, open, l.entries, pruneErr); err != nil {
		return nil, err
	}
	if err := r.correctRecords(ctx, m, open, l.entries); err != nil {
		return nil, err
	}
	r.listings.Store(m.Name, l)
	return l, nil
}

// expired returns the copies to delete, oldest first. A damaged copy replaces no older one, and is not deleted early either: it may
// still be partly readable.
func expired(entries []mirror.Entry, damaged []string, retention mirror.Retention, now time.Time) []mirror.Entry {
	intact := slices.Clone(entries)
	for i := range intact {
		intact[i].Complete = intact[i].Complete && !slices.Contains(damaged, intact[i].Name.String())
	}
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

// prune deletes expired copies, and returns the remaining entries. It skips locked copies, and stops at any other refusal.
func prune(ctx context.Context, open *offsite.Mirror, entries []mirror.Entry, damaged []string, now time.Time) ([]mirror.Entry, error) {
	ctx = actionlog.WithCause(ctx, fmt.Sprintf("retention of BackupMirror %q", open.Name))
	deleted := map[mirror.Name]bool{}
	var problem error
	for _, e := range expired(entries, damaged, open.Retention, now) {
		err := open.Bucket.Remove(ctx, e.Name)
		if err != nil {
			problem = err
		}
		if errors.Is(err, mirror.ErrLocked) {
			continue
		}
		if err != nil && !errors.As(err, new(*store.HiddenError)) {
			break
		}
		actionlog.Log(ctx, actionlog.Delete, actionlog.S3Object(open.Destination.Bucket, open.Bucket.DataKey(e.Name)), "removed an expired copy")
		if deleted[e.Name] = true; len(deleted) == deletionsPerListing {
			break
		}
	}
	return slices.DeleteFunc(slices.Clone(entries), func(e mirror.Entry) bool { return deleted[e.Name] }), problem
}

// pruneLogs deletes the segments and base records that only expired copies needed. Like prune, it skips what is locked, and stops at any
// other refusal. If it stops for lack of time, the result is due now.
func (r *Reconciler) pruneLogs(ctx context.Context, open *offsite.Mirror, copies []mirror.Entry, now time.Time) pause {
	result := pause{until: now.Add(listInterval)}
	if open.Retention.MaxAge == 0 {
		return result
	}
	ctx = actionlog.WithCause(ctx, fmt.Sprintf("retention of BackupMirror %q", open.Name))
	var bases []mirror.BaseEntry
	bases, result.err = open.Bucket.ListBases(ctx)
	until := r.Now().Add(logPruningSlice)
	for _, p := range mirror.ExpiredLogs(bases, copies, open.Retention, r.RetentionNow()) {
		if r.Now().After(until) {
			return pause{err: result.err, until: now}
		}
		done, err := open.Bucket.Prune(ctx, p)
		if result.err = cmp.Or(err, result.err); done {
			actionlog.Log(ctx, actionlog.Delete, actionlog.S3Object(open.Destination.Bucket, p.Records[0]),
				"removed the change log of an expired copy")
		} else if err != nil && !errors.Is(err, mirror.ErrLocked) {
			break
		}
	}
	return result
}

func (r *Reconciler) reportListing(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, open *offsite.Mirror, entries []mirror.Entry, pruneErr error,
) error {
	names := namesOf(entries)
	return r.updateStatus(ctx, m, func(s *mirrorv1alpha1.BackupMirrorStatus, c status.Conditions) {
		s.Copies, s.StoredBytes = ptr.To[int32](0), 0
		for _, e := range entries {
			if e.Complete {
				*s.Copies, s.StoredBytes = *s.Copies+1, s.StoredBytes+e.SizeBytes
			}
		}
		for _, text := range slices.Clone(s.DamagedCopies) {
			if name, err := mirror.ParseName(strings.TrimSuffix(text, damagedLog)); err == nil && names[name].Name != name {
				setDamaged(s, c, text, nil)
			}
		}
		switch {
		case open.ReadOnly || open.Retention.MaxAge == 0:
			meta.RemoveStatusCondition(c.List, mirrorv1alpha1.ConditionPruned)
		case pruneErr != nil:
			c.Set(mirrorv1alpha1.ConditionPruned, metav1.ConditionFalse, fault.ReasonOf(pruneErr, backupsv1alpha1.ReasonRetrying),
				"expired copies remain, and are tried again every hour. Copying is not affected: %s", pruneErr)
		default:
			c.Set(mirrorv1alpha1.ConditionPruned, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded,
				"copies older than %s are deleted, except the newest good ones of each lineage", maxAgeOf(m))
		}
	})
}

// correctRecords updates the Backups whose copy has expired, is damaged or is missing. Those that still need one then wait for it again.
func (r *Reconciler) correctRecords(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, open *offsite.Mirror, entries []mirror.Entry,
) error {
	backups, err := apis.CachedMetadata(ctx, r.Metadata, backupKind, client.HasLabels{mirrorv1alpha1.LabelMirror})
	if err != nil || open.ReadOnly {
		return err
	}
	names := namesOf(entries)
	for i := range backups {
		b := &backups[i]
		record := offsite.RecordOf(b, m.Name)
		name, damaged := record.Stored.Name, slices.Contains(m.Status.DamagedCopies, record.Stored.Name.String())
		if record.State != mirrorv1alpha1.StateCopied || backupsv1alpha1.IsImported(b) || names[name].Complete && !damaged {
			continue
		}
		corrected := offsite.Record{Mirror: m.Name, State: mirrorv1alpha1.StateDamaged}
		if !damaged {
			// The copy may be newer than the listing.
			if _, err := open.Bucket.Stat(ctx, name); err == nil {
				continue
			} else if !isMissingOrDamaged(err) {
				return storeError{err}
			}
			corrected.State = mirrorv1alpha1.StatePending
		}
		if b.Labels[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofFailed {
			continue // nothing can replace the copy, so a restore should still try its recorded versions
		}
		if err := r.setRecord(ctx, b, corrected); err != nil {
			return err
		}
	}
	return nil
}
