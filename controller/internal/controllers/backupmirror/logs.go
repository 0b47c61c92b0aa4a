package backupmirror

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

const (
	// An open log is copied after flushesPerCopy flush intervals, and after maxLogInterval at the latest.
	flushesPerCopy = 5
	maxLogInterval = 5 * time.Minute
	// endingInterval applies while the log's writer has yet to end a log, for example one that was switched off. Ending
	// the log does not always change a Backup, so the controller cannot rely on an event.
	endingInterval = 3 * time.Second
	// logSlice is how long one namespace keeps a worker before other namespaces get it.
	logSlice = 30 * time.Second
	// logTimeout bounds the last request of a logSlice.
	logTimeout = 10 * time.Minute
	// unknownEnd as a goal means: copy all that the primary store has. It applies if the log's head no longer exists.
	// The head is the record of how far the log reaches.
	unknownEnd = math.MaxInt64
	// noNextBase replaces the revision of the next base if there is no next base.
	noNextBase = 0
)

var (
	errLogsPaused = errors.New("the mirror is unavailable")
	errLogLimited = errors.New("the namespace has used its daily limit")
)

// base is a copied Backup whose metadata says that a change log continues its snapshot. A tenant can edit that
// metadata, so the claim is trusted only once baseState.verified is set.
type base struct {
	backup   *metav1.PartialObjectMetadata
	record   mirroring.Record
	revision int64
	// reopened means that the base's part was complete, but the next base is gone and the log continues.
	reopened bool
}

// baseState is what the controller remembers about a base whose segments are being copied. Losing it only causes an
// earlier copy.
type baseState struct {
	// verified is the signed base record. It is set once the mirror has that record, which ties the copy to its log.
	verified *changelog.Base
	// name is the name of the copy, and source is the snapshot in the primary store.
	name   mirror.Name
	source location.Source
	copied coverage

	// due is when new segments are copied next.
	due   time.Time
	retry pause
}

// part is the stretch of a log that belongs to one base: from that base to the next base, or to the end of the log.
type part struct {
	goal     int64         // the last revision that is stored so far
	final    bool          // the goal will not move
	interval time.Duration // how often new segments are copied
}

// partOf returns the part that ends at the revision next. If next is noNextBase, the part runs to the end of the log.
func partOf(state changelogstate.State, logID string, next int64) part {
	p := part{goal: next, final: true, interval: maxLogInterval}
	if next == noNextBase {
		p.goal = unknownEnd
	}
	if a := state.Assignment; a != nil && a.FlushInterval.Duration > 0 {
		p.interval = min(p.interval, flushesPerCopy*a.FlushInterval.Duration)
	}
	if mustEnd := state.Outdated() != ""; mustEnd {
		p.interval = endingInterval
	}
	if l, found := state.Log(logID); found {
		p.goal = min(p.goal, l.Head.Stored)
		ended := l.Cause != ""
		reachedNextBase := next > 0 && l.Head.Revision >= next
		p.final = ended || reachedNextBase
	}
	return p
}

// basesByLog returns the bases of the logs that still need copying, the highest revision first.
func basesByLog(backups []metav1.PartialObjectMetadata, mirrorName string) map[mirror.Log][]base {
	logs := map[mirror.Log][]base{}
	for i := range backups {
		b := &backups[i]
		hint, isBase := changelogstate.BaseOf(b)
		if !isBase || backupsv1alpha1.IsImported(b) {
			continue
		}
		record := mirroring.RecordOf(b, mirrorName)
		if record.State == mirrorv1alpha1.StateCopied && record.Log.State != "" {
			id := mirror.Log{Namespace: b.Namespace, Application: record.Stored.Name.Application, ID: hint.LogID}
			logs[id] = append(logs[id], base{backup: b, record: record, revision: hint.Revision})
		}
	}

	for id, bases := range logs {
		slices.SortFunc(bases, newestBaseFirst)
		newest := &bases[0]
		if !newest.logWaits() && isBaseOfOpenLog(newest.backup) {
			newest.record.Log = mirroring.LogRecord{State: mirrorv1alpha1.StatePending}
			newest.reopened = true
		}
		if !slices.ContainsFunc(bases, base.logWaits) {
			delete(logs, id)
		}
	}
	return logs
}

func newestBaseFirst(a, b base) int {
	return cmp.Or(
		cmp.Compare(b.revision, a.revision),
		b.backup.CreationTimestamp.Compare(a.backup.CreationTimestamp.Time),
		cmp.Compare(b.backup.Name, a.backup.Name),
	)
}

// logWaits reports whether the base's part of the log still waits to be copied.
func (b base) logWaits() bool { return mirroring.Waiting(b.record.Log.State) }

// isBaseOfOpenLog reports whether a Backup is the base of a log that may still get segments.
func isBaseOfOpenLog(backup metav1.Object) bool {
	hint, isBase := changelogstate.BaseOf(backup)
	if !isBase {
		return false
	}
	// Cause says why the log has ended, except that a lagging log is still open.
	return hint.Cause == "" || hint.Cause == changelogstate.CauseLagging
}

// logCopier is one reconcile of the change logs of one namespace in one mirror.
type logCopier struct {
	*Reconciler
	*tenantLogs
	mirror  *mirrorv1alpha1.BackupMirror
	tracker *tracker
	// retentionWait is the mirror's primaryRetentionWait: how long the primary store keeps data that cannot be copied.
	retentionWait time.Duration
	// sliceEnd is when this reconcile has used up its logSlice.
	sliceEnd      time.Time
	nextReconcile time.Time
}

// copyLogs copies the new segments of a namespace. The request's name is the name of the mirror. If the heads of the
// logs show no new segments, it contacts no store.
func (r *Reconciler) copyLogs(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	c, logs, err := r.observeLogs(ctx, request)
	if err != nil {
		r.tenants.Delete(request)
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if len(logs) == 0 {
		r.tenants.Delete(request)
		return reconcile.Result{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, logTimeout+logSlice)
	defer cancel()

	// Only the bases that still wait keep their state.
	previous := c.bases
	c.bases = map[types.UID]*baseState{}
	for _, bases := range logs {
		for _, b := range bases {
			if b.logWaits() {
				c.bases[b.backup.UID] = cmp.Or(previous[b.backup.UID], &baseState{})
			}
		}
	}

	for id, bases := range logs {
		err = errors.Join(err, c.copyLog(ctx, id, bases))
	}
	if err != nil {
		return reconcile.Result{}, err
	}
	return reconcile.Result{RequeueAfter: max(c.nextReconcile.Sub(r.Now()), time.Millisecond)}, nil
}

// observeLogs returns the copier for a request, and the bases of the logs that need copying. It returns neither if the
// mirror does not select the namespace.
func (r *Reconciler) observeLogs(
	ctx context.Context, request reconcile.Request,
) (*logCopier, map[mirror.Log][]base, error) {
	m := &mirrorv1alpha1.BackupMirror{}
	if err := r.Get(ctx, client.ObjectKey{Name: request.Name}, m); err != nil {
		return nil, nil, err
	}
	selection, covered, err := r.covers(ctx, m, request.Namespace)
	if err != nil {
		return nil, nil, err
	}
	if !covered {
		return nil, nil, nil
	}
	backups, err := apis.CachedMetadata(ctx, r.Cached, backupKind, client.InNamespace(request.Namespace))
	if err != nil {
		return nil, nil, err
	}

	known, _ := r.tenants.Load(request)
	t, found := known.(*tenantLogs)
	sameSpec := found && t.uid == m.UID && t.generation == m.Generation
	if !sameSpec {
		t = &tenantLogs{uid: m.UID, generation: m.Generation}
		r.tenants.Store(request, t)
	}

	now := r.Now()
	return &logCopier{
		Reconciler:    r,
		tenantLogs:    t,
		mirror:        m,
		tracker:       r.trackers.of(m),
		retentionWait: selection.PrimaryRetentionWait,
		sliceEnd:      now.Add(logSlice),
		nextReconcile: now.Add(maxLogInterval),
	}, basesByLog(backups, m.Name), nil
}

func (c *logCopier) requeueAt(at time.Time) {
	if at.Before(c.nextReconcile) {
		c.nextReconcile = at
	}
}

// copyLog copies the parts of one log, and saves their state on the Backups. It starts with the newest base, which a
// recovery would use. A part that cannot be copied does not block the other parts.
func (c *logCopier) copyLog(ctx context.Context, id mirror.Log, bases []base) error {
	state, _, err := changelogstate.Get(ctx, c.Client, c.Opener.Namespace, id.Namespace, id.Application)
	if err != nil {
		return err
	}

	next := int64(noNextBase) // the revision of the next newer base
	for _, b := range bases {
		s := c.bases[b.backup.UID]
		if s != nil {
			record := c.copyPart(ctx, id, b, s, partOf(state, id.ID, next))
			if err := c.saveLog(ctx, b, record); err != nil {
				return err
			}
		}
		// This base ends the part of the next older base. But a base that still waits does so only once it is verified.
		if s == nil || s.verified != nil {
			next = b.revision
		}
	}
	return nil
}

// copyPart copies what is due of a base's part, and returns the new record of it.
func (c *logCopier) copyPart(ctx context.Context, id mirror.Log, b base, s *baseState, p part) mirroring.LogRecord {
	complete := false
	err := s.retry.err
	if !c.Now().Before(s.retry.until) {
		complete, err = c.advance(ctx, id, b, s, p)
		if complete && p.final {
			return mirroring.LogRecord{State: mirrorv1alpha1.StateCopied}
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return b.record.Log
		}
		c.noteResult(ctx, b, s, p, err)
	}
	if err != nil {
		c.requeueAt(s.retry.until)
		return overdue(b.record.Log, errors.Is(err, errLogLimited), c.retentionWait, c.Now())
	}

	c.requeueAt(s.due)
	catchingUp := !complete && !b.record.Log.Since.IsZero()
	if catchingUp {
		return b.record.Log
	}
	return onSchedule(c.retentionWait)
}

// noteResult sets when a part is tried again. An error of the store is also reported for the whole mirror.
func (c *logCopier) noteResult(ctx context.Context, b base, s *baseState, p part, err error) {
	switch {
	case err == nil:
		s.retry = pause{}
	case errors.Is(err, errLogsPaused):
		s.retry = s.retry.after(err, c.Now(), refresh)
	default:
		log.FromContext(ctx).Error(err, "cannot copy a change log yet",
			"backup", client.ObjectKeyFromObject(b.backup), "mirror", c.mirror.Name)
		s.retry = s.retry.after(err, c.Now(), max(p.interval, refresh))
		if isStoreError(err) {
			c.tracker.logsResult(err, c.Now())
			c.reconciles.send(wholeMirror, c.mirror.Name)
		}
	}
}

// onSchedule returns the record of a part that is copied in time. A hold keeps retention from deleting the segments in
// the primary store. Here the hold has no end, because the wait starts only when a copy fails: see overdue. If the wait
// is zero, there is no hold.
func onSchedule(wait time.Duration) mirroring.LogRecord {
	record := mirroring.LogRecord{State: mirrorv1alpha1.StatePending}
	if wait > 0 {
		record.HoldUntil = mirroring.UntilCopied
	}
	return record
}

// overdue returns the record of a part that cannot be copied. Its hold ends at the time of the first failure plus wait.
func overdue(old mirroring.LogRecord, limited bool, wait time.Duration, now time.Time) mirroring.LogRecord {
	record := mirroring.LogRecord{State: mirrorv1alpha1.StatePending, Since: waitingSince(old.Since, now)}
	if limited {
		record.State = mirrorv1alpha1.StateLimited
	}
	record.HoldUntil = record.Since.Add(wait)
	return record
}

// saveLog saves the state of a base's part on its Backup, if that state has changed.
func (c *logCopier) saveLog(ctx context.Context, b base, state mirroring.LogRecord) error {
	old := b.record.Log
	unchanged := old.State == state.State && old.Since.Equal(state.Since) && old.HoldUntil.Equal(state.HoldUntil)
	if unchanged && !b.reopened {
		return nil
	}

	// The state is saved even after a timeout, because a copy that timed out must show as lag.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	return c.updateRecords(ctx, b.backup, func(records []mirroring.Record) []mirroring.Record {
		for i := range records {
			if records[i].Mirror != c.mirror.Name {
				continue
			}
			if b.reopened || mirroring.Waiting(records[i].Log.State) {
				records[i].Log = state
			}
		}
		return records
	})
}
