package changelogs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	// auditTimeout bounds one comparison, from the moment at which it gets a worker.
	auditTimeout = time.Hour
	// auditRetry is the requeue interval after a transient error.
	auditRetry = 5 * time.Minute
	// maxAttempts is how often the controller may be killed during an audit before the audit is skipped. It is above 1,
	// because a single kill may have nothing to do with the audit: the node may have been lost.
	maxAttempts = 2
	// maxMismatches is the number of mismatches that the ledger holds at most.
	maxMismatches = 32
	// cleanupTimeout bounds the write that ends an attempt, which also runs while the controller shuts down.
	cleanupTimeout = 5 * time.Second
)

var errBasesChanged = errors.New("one of the bases is being deleted")

// audit applies the log to the previous base, and compares the result with the next base. The outcome and the count of
// attempts are stored in the annotation of the previous base.
type audit struct {
	*Reconciler
	key            client.ObjectKey
	previous, next changelogstate.Base
	// started is when the audit last got a worker, or zero.
	started time.Time
	// auditedRange is the range of the log that the audit covers, for saving a mismatch. It comes from the annotations
	// at first, and from the signed base records once findLog has read them.
	auditedRange changelogstate.Mismatch
}

// comparison is the result of running an audit once.
type comparison struct {
	// finding says what is wrong with the log. It is empty if the audit has passed.
	finding string
	// damaged means that the log could not be read, which a restore notices too.
	damaged bool
}

// auditNext runs at most one audit of an etcd. It returns when to try again, or 0. Saving the outcome triggers another
// reconcile, which runs the next audit.
func (r *Reconciler) auditNext(ctx context.Context, key client.ObjectKey) (time.Duration, error) {
	cached, err := r.findDueAudit(ctx, r.Cached, key)
	if err != nil {
		return 0, err
	}
	if cached == nil {
		return 0, nil
	}

	// The cache may be behind, and an audit is expensive, so the API server decides.
	due, err := r.findDueAudit(ctx, r.Uncached, key)
	if err != nil {
		return 0, err
	}
	if due == nil {
		return 0, nil
	}
	return due.run(ctx)
}

// findDueAudit returns the audit of the oldest base that awaits its audit, or nil.
func (r *Reconciler) findDueAudit(ctx context.Context, reader client.Reader, key client.ObjectKey) (*audit, error) {
	backups, err := changelogstate.Backups(ctx, reader, key)
	if err != nil {
		return nil, err
	}

	now := r.Now()
	var oldest *audit
	for i := range backups {
		next, awaits := changelogstate.AwaitsAudit(&backups[i], backups, now)
		if !awaits {
			continue
		}
		previous, _ := changelogstate.BaseOf(&backups[i])
		if oldest == nil || changelogstate.CompareBases(previous, oldest.previous) < 0 {
			oldest = &audit{Reconciler: r, key: key, previous: previous, next: next}
		}
	}
	return oldest, nil
}

// run performs the audit and saves its outcome. It returns when to try again, or 0.
func (a *audit) run(ctx context.Context) (time.Duration, error) {
	if a.previous.AuditAttempts >= maxAttempts {
		return 0, a.skip(ctx, fmt.Errorf("the controller was killed %d times while it ran", a.previous.AuditAttempts))
	}

	result, err := a.compare(ctx)
	if err != nil {
		return a.handleError(ctx, err)
	}
	if result.finding == "" {
		return 0, a.pass(ctx)
	}

	// A download can be corrupted in transit, so a second run has to confirm the finding.
	result, err = a.compare(ctx)
	if err != nil {
		return a.handleError(ctx, err)
	}
	if result.finding == "" {
		return 0, a.pass(ctx)
	}
	return 0, a.fail(ctx, result)
}

// handleError postpones or skips an audit that has no result. It returns when to try again, or 0.
func (a *audit) handleError(ctx context.Context, err error) (time.Duration, error) {
	shuttingDown := ctx.Err() != nil
	switch {
	case shuttingDown || errors.Is(err, errBasesChanged):
		return auditRetry, a.postpone(ctx)
	case mayAwaitMove(err, a.next.Start, a.Now()):
		return auditRetry, a.postpone(ctx)
	case fault.ClassOf(err) == fault.Terminal:
		return 0, a.skip(ctx, err)
	default:
		log.FromContext(ctx).Error(err, "cannot audit a change log yet", "backup", a.previous.Backup)
		return auditRetry, a.postpone(ctx)
	}
}

// checkStillDue returns errBasesChanged if no audit is due any more, or if the due audit is for other bases.
func (a *audit) checkStillDue(ctx context.Context) error {
	due, err := a.findDueAudit(ctx, a.Uncached, a.key)
	if err != nil {
		return err
	}
	if due == nil {
		return errBasesChanged
	}
	if due.previous.Backup != a.previous.Backup || due.next.Backup != a.next.Backup {
		return errBasesChanged
	}
	return nil
}

// compare has a worker run the audit once.
func (a *audit) compare(ctx context.Context) (comparison, error) {
	a.auditedRange = changelogstate.Mismatch{
		LogID: a.previous.LogID,
		From:  a.previous.Revision,
		To:    a.next.Revision,
		Since: a.previous.Start,
	}
	previous, err := a.locateSnapshot(ctx, a.previous.Backup)
	if err != nil {
		return comparison{}, err
	}
	next, err := a.locateSnapshot(ctx, a.next.Backup)
	if err != nil {
		return comparison{}, err
	}

	task := verifier.Task{Started: a.beginAttempt, Timeout: auditTimeout, Interruptions: a.previous.AuditAttempts}
	findLog := func(ctx context.Context) (worker.AuditedLog, error) { return a.findLog(ctx, previous, next) }
	finding, err := a.Store.Audit(ctx, a.key.Namespace, previous, next, task, findLog)
	switch {
	case isUnreadableLog(err):
		return comparison{finding: status.Brief(err.Error()), damaged: true}, nil
	case errors.Is(err, context.DeadlineExceeded) && a.timeUsedUp():
		return comparison{}, fault.Terminalf(backupsv1alpha1.ReasonDeadlineExceeded,
			"it did not end within %s", auditTimeout)
	case err != nil:
		return comparison{}, err
	default:
		return comparison{finding: finding}, nil
	}
}

// isUnreadableLog reports whether an error means that segments or base records are missing or damaged.
func isUnreadableLog(err error) bool {
	return errors.Is(err, changelog.ErrDamaged) ||
		errors.Is(err, changelog.ErrUnreachable) ||
		errors.Is(err, changelog.ErrNoLog)
}

// timeUsedUp reports whether the audit has run for about auditTimeout. If a deadline is exceeded earlier, only a single
// request has timed out, and the audit can be repeated.
func (a *audit) timeUsedUp() bool {
	if a.started.IsZero() {
		return false
	}
	return a.Now().Sub(a.started) > auditTimeout-time.Minute
}

// locateSnapshot returns the object of the named Backup.
func (a *audit) locateSnapshot(ctx context.Context, name string) (location.Source, error) {
	backup := &backupsv1alpha1.Backup{}
	if err := a.Uncached.Get(ctx, client.ObjectKey{Namespace: a.key.Namespace, Name: name}, backup); err != nil {
		return location.Source{}, fmt.Errorf("read Backup %q: %w", name, err)
	}
	return a.Sources.Source(ctx, backup)
}

// beginAttempt runs when the audit gets a worker. It saves the count of attempts. If this controller is killed during
// the attempt, the next leader can tell from that count.
func (a *audit) beginAttempt(ctx context.Context, interruptions int) error {
	a.started = a.Now()
	// The audit may have waited a long time for its worker.
	if err := a.checkStillDue(ctx); err != nil {
		return err
	}
	return a.updatePrevious(ctx, func(base *changelogstate.Base) { base.AuditAttempts = interruptions })
}

// findLog returns the log between the two bases. It relies on their signed records, and not on their annotations.
func (a *audit) findLog(ctx context.Context, previous, next location.Source) (worker.AuditedLog, error) {
	keys, err := changelogstate.TrustedKeys(ctx, a.Uncached, a.Namespace)
	if err != nil {
		return worker.AuditedLog{}, err
	}
	dir, err := a.Store.LogDirectory(ctx, a.key.Namespace, previous)
	if err != nil {
		return worker.AuditedLog{}, err
	}

	from, err := changelog.FindBase(ctx, dir, keys, a.key.Namespace, previous.Checksum)
	if err != nil {
		return worker.AuditedLog{}, err
	}
	to, err := changelog.FindBase(ctx, dir, keys, a.key.Namespace, next.Checksum)
	if err != nil {
		return worker.AuditedLog{}, err
	}
	if from.LogID != to.LogID || to.Revision < from.Revision {
		return worker.AuditedLog{}, fault.Terminalf(backupsv1alpha1.ReasonChangeLogNotFound,
			"the two Backups are not successive bases of one log")
	}
	a.auditedRange.LogID = from.LogID
	a.auditedRange.From = from.Revision
	a.auditedRange.To = to.Revision

	state, _, err := a.readState(ctx, a.Uncached, a.key)
	if err != nil {
		return worker.AuditedLog{}, err
	}
	l, known := state.Log(from.LogID)
	if !known {
		return worker.AuditedLog{}, fault.Terminalf(backupsv1alpha1.ReasonChangeLogNotFound,
			"the head of the log is lost")
	}
	return worker.AuditedLog{
		Keys:       keys,
		Base:       from,
		Head:       l.Head,
		To:         to.Revision,
		Filter:     l.Filter,
		NextDigest: a.next.Digest,
	}, nil
}

// pass ends the audit as passed, and clears the alarm of an earlier audit that failed.
func (a *audit) pass(ctx context.Context) error {
	err := a.updateLedger(ctx, a.key, func(state *changelogstate.State) bool {
		hadFailed := state.Ledger.AuditFailed
		state.Ledger.AuditFailed = false
		return hadFailed
	})
	if err != nil {
		return errors.Join(err, a.postpone(ctx))
	}
	return a.finish(ctx, changelogstate.AuditPassed)
}

// fail ends the audit with a mismatch. It saves the mismatch in the ledger first, because restores and the windows of
// the other bases rely on the ledger.
func (a *audit) fail(ctx context.Context, result comparison) error {
	err := a.checkStillDue(ctx)
	if errors.Is(err, errBasesChanged) {
		// The deletion of a base also deletes its record and segments, which explains the finding.
		return a.postpone(ctx)
	}
	if err != nil {
		return errors.Join(err, a.postpone(ctx))
	}

	mismatch := a.auditedRange
	mismatch.Finding = result.finding
	mismatch.Damaged = result.damaged
	err = a.updateLedger(ctx, a.key, func(state *changelogstate.State) bool {
		state.Ledger.Mismatches = addMismatch(state.Ledger.Mismatches, mismatch)
		state.Ledger.AuditFailed = true
		return true
	})
	if err != nil {
		return errors.Join(err, a.postpone(ctx))
	}

	log.FromContext(ctx).Info("a change log failed its audit",
		"backup", a.previous.Backup, "next", a.next.Backup, "log", mismatch.LogID)
	return a.finish(ctx, changelogstate.AuditMismatch)
}

// addMismatch appends a mismatch. It removes an earlier mismatch that starts at the same base. If there are then too
// many, it drops the oldest.
func addMismatch(mismatches []changelogstate.Mismatch, added changelogstate.Mismatch) []changelogstate.Mismatch {
	mismatches = slices.DeleteFunc(mismatches, func(m changelogstate.Mismatch) bool {
		return m.LogID == added.LogID && m.From == added.From
	})
	mismatches = append(mismatches, added)
	if excess := len(mismatches) - maxMismatches; excess > 0 {
		return mismatches[excess:]
	}
	return mismatches
}

// skip gives up on the audit, and says why in an event on the previous base.
func (a *audit) skip(ctx context.Context, cause error) error {
	backup := &backupsv1alpha1.Backup{}
	if err := a.Uncached.Get(ctx, a.previousKey(), backup); err != nil {
		return client.IgnoreNotFound(err)
	}

	message := fmt.Sprintf("The audit of the change log up to Backup %q was skipped, and its window stays usable: %v",
		a.next.Backup, cause)
	a.Events.Eventf(backup, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonAuditSkipped, "Audit",
		"%s", statemachine.EventNote(message))
	log.FromContext(ctx).Error(cause, "skipped the audit of a change log", "backup", a.previous.Backup)
	return a.finish(ctx, changelogstate.AuditSkipped)
}

// finish saves the outcome of the audit.
func (a *audit) finish(ctx context.Context, outcome string) error {
	metrics.ChangeLogAudits.WithLabelValues(outcome).Inc()
	return a.updatePrevious(ctx, func(base *changelogstate.Base) {
		base.Audit = outcome
		base.AuditAttempts = 0
	})
}

// postpone ends an attempt without an outcome. The controller was not killed, so the attempt does not count.
func (a *audit) postpone(ctx context.Context) error {
	if a.started.IsZero() { // No attempt was counted.
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	return a.updatePrevious(ctx, func(base *changelogstate.Base) { base.AuditAttempts = a.previous.AuditAttempts })
}

// updatePrevious edits the annotation of the previous base. It does nothing if that Backup is gone, or is no longer a
// base.
func (a *audit) updatePrevious(ctx context.Context, edit func(*changelogstate.Base)) error {
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		metadata := apis.Metadata(backupsv1alpha1.GroupVersion.WithKind("Backup"))
		if err := a.Uncached.Get(ctx, a.previousKey(), metadata); err != nil {
			return err
		}
		base, isBase := changelogstate.BaseOf(metadata)
		if !isBase {
			return nil
		}
		edit(&base)
		return a.annotate(ctx, metadata, &base)
	})
	return client.IgnoreNotFound(err)
}

func (a *audit) previousKey() client.ObjectKey {
	return client.ObjectKey{Namespace: a.key.Namespace, Name: a.previous.Backup}
}
