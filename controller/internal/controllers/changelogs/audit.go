package changelogs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	auditTimeout = time.Hour
	// auditsAtOnce is how many etcds may have an audit running or waiting for a worker. The workers' queue limits the load.
	auditsAtOnce = 64
	// auditRetry follows a transient error.
	auditRetry = 5 * time.Minute
	// maxAttempts is above 1 because a single kill may have another cause, such as a lost node.
	maxAttempts = 2
	// maxMismatches bounds the ledger.
	maxMismatches = 32
	// cleanupTimeout bounds the write that ends an attempt, which also runs while the controller shuts down.
	cleanupTimeout = 5 * time.Second
)

var errBasesChanged = errors.New("one of the bases is being deleted")

// audit compares one base plus the log with the next base.
type audit struct {
	*Reconciler
	key            client.ObjectKey
	previous, next logstate.Base
	started        time.Time // when it last got a worker
	// confirmed are the bases as their signed records have them.
	confirmed logstate.Mismatch
}

// dueAudit returns the oldest base that awaits its audit, and the next one.
func dueAudit(backups []metav1.PartialObjectMetadata, now time.Time) (previous, next logstate.Base, due bool) {
	for i := range backups {
		n, awaits := logstate.AwaitsAudit(&backups[i], backups, now)
		if b, _ := logstate.BaseOf(&backups[i]); awaits && (!due || logstate.CompareBases(b, previous) < 0) {
			previous, next, due = b, n, true
		}
	}
	return previous, next, due
}

// auditNext runs at most one audit of an etcd, and returns when to try again. Its result triggers the next one.
func (r *Reconciler) auditNext(ctx context.Context, key client.ObjectKey) (time.Duration, error) {
	a := &audit{Reconciler: r, key: key}
	if due, err := a.choose(ctx, r.Metadata); err != nil || !due {
		return 0, err
	}
	if due, err := a.choose(ctx, r.Reader); err != nil || !due {
		return 0, err
	}
	if a.previous.AuditAttempts >= maxAttempts {
		return 0, a.skip(ctx, fmt.Errorf("the controller was killed %d times while it ran", a.previous.AuditAttempts))
	}
	finding, damaged, err := a.compare(ctx)
	if err == nil && finding != "" { // a download can be corrupted in transit
		finding, damaged, err = a.compare(ctx)
	}
	switch {
	case err == nil && finding == "":
		return 0, a.pass(ctx)
	case err == nil:
		return 0, a.fail(ctx, finding, damaged)
	case ctx.Err() != nil, errors.Is(err, errBasesChanged):
		return auditRetry, a.postpone(ctx)
	case fault.ClassOf(err) == fault.Terminal:
		return 0, a.skip(ctx, err)
	}
	log.FromContext(ctx).Error(err, "cannot audit a change log yet", "backup", a.previous.Backup)
	return auditRetry, a.postpone(ctx)
}

func (a *audit) choose(ctx context.Context, from client.Reader) (due bool, err error) {
	backups, err := logstate.Backups(ctx, from, a.key)
	a.previous, a.next, due = dueAudit(backups, a.Now())
	return due, err
}

// stillDue returns errBasesChanged if another audit, or none, is due by now.
func (a *audit) stillDue(ctx context.Context) error {
	again := &audit{Reconciler: a.Reconciler, key: a.key}
	due, err := again.choose(ctx, a.Reader)
	if err == nil && (!due || again.previous.Backup != a.previous.Backup || again.next.Backup != a.next.Backup) {
		return errBasesChanged
	}
	return err
}

// compare returns what is wrong with the log, or "". damaged means that it could not be read, which a restore notices too.
func (a *audit) compare(ctx context.Context) (finding string, damaged bool, err error) {
	a.confirmed = logstate.Mismatch{LogID: a.previous.LogID, From: a.previous.Revision, To: a.next.Revision, Since: a.previous.Start}
	previous, err := a.source(ctx, a.previous.Backup)
	if err != nil {
		return "", false, err
	}
	next, err := a.source(ctx, a.next.Backup)
	if err != nil {
		return "", false, err
	}
	task := verifier.Task{Started: a.start, Timeout: auditTimeout, Interruptions: a.previous.AuditAttempts}
	finding, err = a.Store.Audit(ctx, a.key.Namespace, previous, next, task, func(ctx context.Context) (worker.AuditedLog, error) {
		return a.findLog(ctx, previous, next)
	})
	late := !a.started.IsZero() && a.Now().Sub(a.started) > auditTimeout-time.Minute // otherwise only one request has timed out
	switch {
	case errors.Is(err, changelog.ErrDamaged), errors.Is(err, changelog.ErrUnreachable), errors.Is(err, changelog.ErrNoLog):
		return status.Brief(err.Error()), true, nil
	case errors.Is(err, context.DeadlineExceeded) && late:
		return "", false, fault.Terminalf(backupsv1alpha1.ReasonDeadlineExceeded, "it did not end within %s", auditTimeout)
	}
	return finding, false, err
}

func (a *audit) source(ctx context.Context, name string) (location.Source, error) {
	b := &backupsv1alpha1.Backup{}
	if err := a.Reader.Get(ctx, client.ObjectKey{Namespace: a.key.Namespace, Name: name}, b); err != nil {
		return location.Source{}, fmt.Errorf("read Backup %q: %w", name, err)
	}
	return a.Sources.Source(ctx, b)
}

// start counts the attempt once it has a worker, so that the next leader knows if this one is killed during it.
func (a *audit) start(ctx context.Context, interruptions int) error {
	a.started = a.Now()
	if err := a.stillDue(ctx); err != nil {
		return err
	}
	return a.update(ctx, func(b *logstate.Base) { b.AuditAttempts = interruptions })
}

// findLog returns the log between the two bases.
func (a *audit) findLog(ctx context.Context, previous, next location.Source) (none worker.AuditedLog, _ error) {
	keys, err := logstate.TrustedKeys(ctx, a.Reader, a.Namespace)
	if err != nil {
		return none, err
	}
	dir, err := a.Store.LogDirectory(ctx, a.key.Namespace, previous)
	if err != nil {
		return none, err
	}
	from, err := changelog.FindBase(ctx, dir, keys, a.key.Namespace, previous.Checksum)
	if err != nil {
		return none, err
	}
	to, err := changelog.FindBase(ctx, dir, keys, a.key.Namespace, next.Checksum)
	if err != nil {
		return none, err
	}
	if from.LogID != to.LogID || to.Revision < from.Revision {
		return none, fault.Terminalf(backupsv1alpha1.ReasonChangeLogNotFound, "the two Backups are not successive bases of one log")
	}
	a.confirmed.LogID, a.confirmed.From, a.confirmed.To = from.LogID, from.Revision, to.Revision
	s, _, err := logstate.Get(ctx, a.Reader, a.Namespace, a.key.Namespace, a.key.Name)
	if err != nil {
		return none, err
	}
	l, known := s.Log(from.LogID)
	if !known {
		return none, fault.Terminalf(backupsv1alpha1.ReasonChangeLogNotFound, "the head of the log is lost")
	}
	return worker.AuditedLog{Keys: keys, Base: from, Head: l.Head, To: to.Revision, Filter: l.Filter}, nil
}

func (a *audit) pass(ctx context.Context) error {
	err := a.updateLedger(ctx, a.key, func(s *logstate.State) bool {
		failed := s.Ledger.AuditFailed
		s.Ledger.AuditFailed = false
		return failed
	})
	if err != nil {
		return errors.Join(err, a.postpone(ctx))
	}
	return a.finish(ctx, logstate.AuditPassed)
}

// fail saves the mismatch in the ledger first, because restores and the other bases' windows rely on that.
func (a *audit) fail(ctx context.Context, finding string, damaged bool) error {
	err := a.stillDue(ctx)
	if errors.Is(err, errBasesChanged) { // that explains the finding
		return a.postpone(ctx)
	} else if err != nil {
		return errors.Join(err, a.postpone(ctx))
	}
	m := a.confirmed
	m.Finding, m.Damaged = finding, damaged
	err = a.updateLedger(ctx, a.key, func(s *logstate.State) bool {
		others := slices.DeleteFunc(s.Ledger.Mismatches, func(o logstate.Mismatch) bool { return o.LogID == m.LogID && o.From == m.From })
		s.Ledger.Mismatches, s.Ledger.AuditFailed = append(others[max(0, len(others)+1-maxMismatches):], m), true
		return true
	})
	if err != nil {
		return errors.Join(err, a.postpone(ctx))
	}
	log.FromContext(ctx).Info("a change log failed its audit", "backup", a.previous.Backup, "next", a.next.Backup, "log", m.LogID)
	return a.finish(ctx, logstate.AuditMismatch)
}

func (a *audit) skip(ctx context.Context, cause error) error {
	b := &backupsv1alpha1.Backup{}
	if err := a.Reader.Get(ctx, client.ObjectKey{Namespace: a.key.Namespace, Name: a.previous.Backup}, b); err != nil {
		return client.IgnoreNotFound(err)
	}
	a.Events.Eventf(b, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonAuditSkipped, "Audit", "%s", statemachine.EventNote(
		fmt.Sprintf("The audit of the change log up to Backup %q was skipped, and its window stays usable: %v", a.next.Backup, cause)))
	log.FromContext(ctx).Error(cause, "skipped the audit of a change log", "backup", a.previous.Backup)
	return a.finish(ctx, logstate.AuditSkipped)
}

func (a *audit) finish(ctx context.Context, result string) error {
	metrics.ChangeLogAudits.WithLabelValues(result).Inc()
	return a.update(ctx, func(b *logstate.Base) { b.Audit, b.AuditAttempts = result, 0 })
}

// postpone ends an attempt without a result.
func (a *audit) postpone(ctx context.Context) error {
	if a.started.IsZero() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	return a.update(ctx, func(b *logstate.Base) { b.AuditAttempts = a.previous.AuditAttempts })
}

// update changes the annotation of the previous base, if it still has one.
func (a *audit) update(ctx context.Context, change func(*logstate.Base)) error {
	return client.IgnoreNotFound(retry.RetryOnConflict(retry.DefaultRetry, func() error {
		o := apis.Metadata(backupsv1alpha1.GroupVersion.WithKind("Backup"))
		if err := a.Reader.Get(ctx, client.ObjectKey{Namespace: a.key.Namespace, Name: a.previous.Backup}, o); err != nil {
			return err
		}
		b, ok := logstate.BaseOf(o)
		if change(&b); !ok {
			return nil
		}
		return a.annotate(ctx, o, &b)
	}))
}

// updateLedger saves a change of the ledger, if change reports one. It repeats that when the writer moves the head in between.
func (r *Reconciler) updateLedger(ctx context.Context, key client.ObjectKey, change func(*logstate.State) bool) error {
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		s, found, err := logstate.Get(ctx, r.Reader, r.Namespace, key.Namespace, key.Name)
		if found && change(&s) {
			_, err = logstate.Save(ctx, r.Client, s)
		}
		return err
	})
}
