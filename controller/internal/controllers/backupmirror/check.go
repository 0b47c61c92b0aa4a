package backupmirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// checkSlice is how long a check runs before its progress is saved and the spec is read again.
	checkSlice = 30 * time.Second
	// maxDamaged keeps the status small. The condition is False either way.
	maxDamaged = 100
	// damagedLog is a suffix for a copy's name in status.damagedCopies. It means that the copy's change log is damaged,
	// rather than its snapshot.
	damagedLog = "/changelog"
	// retryCopyFor is how long a check retries one copy. It applies if the store fails for that copy only, or if no
	// worker is available.
	retryCopyFor = time.Hour
	// saveTimeout bounds the saving of progress, which also runs while the controller shuts down.
	saveTimeout = 5 * time.Second
)

// target is a copy to check.
type target struct {
	mirror.Entry
	nameText string // the copy's name, as the status records it
	newest   bool   // it is the newest complete copy of its application
}

// targetsAfter returns the copies whose names sort after last, sorted by name. The entries must be newest first,
// because the first complete entry of an application counts as its newest.
func targetsAfter(entries []mirror.Entry, last string) []target {
	var targets []target
	type applicationKey struct{ namespace, name string }
	hasComplete := map[applicationKey]bool{}
	for _, e := range entries {
		application := applicationKey{namespace: e.Name.Namespace, name: e.Name.Application}
		t := target{Entry: e, nameText: e.Name.String(), newest: e.Complete && !hasComplete[application]}
		if e.Complete {
			hasComplete[application] = true
		}
		if t.nameText > last {
			targets = append(targets, t)
		}
	}
	slices.SortFunc(targets, func(a, b target) int { return strings.Compare(a.nameText, b.nameText) })
	return targets
}

// checker runs a check for one checkSlice. A check verifies the mirror's copies in the order of their names. If it has
// the private keys (identities), it also restores the newest copy of each application as a test.
type checker struct {
	*Reconciler
	mirror     *mirrorv1alpha1.BackupMirror
	open       *mirroring.Mirror
	identities []age.Identity
	progress   mirrorv1alpha1.CheckStatus
}

// check starts or continues the check of a mirror's copies, and returns when to call it again.
func (r *Reconciler) check(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, open *mirroring.Mirror, entries []mirror.Entry,
) (time.Duration, error) {
	if open.ReadOnly || open.CheckInterval == 0 {
		return listInterval, r.forgetChecks(ctx, m)
	}

	now := r.Now()
	c := &checker{Reconciler: r, mirror: m, open: open}
	c.progress = mirrorv1alpha1.CheckStatus{Generation: m.Generation, StartedAt: metav1.NewTime(now)}
	last := m.Status.Check
	sameSpec := last != nil && last.Generation == m.Generation
	switch {
	case sameSpec && last.CompletedAt == nil: // the last check is unfinished
		c.progress = *last
	case sameSpec && now.Before(last.CompletedAt.Add(open.CheckInterval)): // the next check is not due yet
		return last.CompletedAt.Add(open.CheckInterval).Sub(now), nil
	case !slices.ContainsFunc(entries, func(e mirror.Entry) bool { return e.Complete }):
		return listInterval, nil
	}

	var err error
	c.identities, err = open.Identities(ctx)
	if fault.ClassOf(err) == fault.Terminal {
		c.progress.TestRestoreProblem = err.Error()
	} else if err != nil {
		return 0, err
	}

	blocked := c.run(ctx, targetsAfter(entries, c.progress.LastCopy), now.Add(checkSlice))

	saveCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	if err := c.save(saveCtx, c.progress, blocked); err != nil {
		return 0, err
	}
	if blocked != nil {
		return 0, storeError{blocked}
	}
	return 0, nil
}

// forgetChecks removes the results of earlier checks from the status of a mirror that is no longer checked.
func (r *Reconciler) forgetChecks(ctx context.Context, m *mirrorv1alpha1.BackupMirror) error {
	if m.Status.Check == nil {
		return nil
	}
	return r.updateStatus(ctx, m, func(s *mirrorv1alpha1.BackupMirrorStatus, c status.Conditions) {
		s.Check = nil
		meta.RemoveStatusCondition(c.List, mirrorv1alpha1.ConditionTestRestored)
		reportDamage(s, c, nil)
	})
}

// run checks the targets until the given time. It returns an error only if a copy must be tried again. The next slice
// then starts with that copy.
func (c *checker) run(ctx context.Context, targets []target, until time.Time) error {
	for _, t := range targets {
		if c.Now().After(until) {
			return nil
		}

		// The snapshot is checked even if its change log is unreadable.
		err := c.checkLog(ctx, t)
		if err == nil || c.givesUp(ctx, err) {
			err = cmp.Or(c.checkOne(ctx, t), err)
		}
		if err != nil {
			if !c.givesUp(ctx, err) {
				return err
			}
			log.FromContext(ctx).Error(err, "a copy is unreadable", "copy", t.nameText)
			c.progress.Unreadable++
			problem := status.Truncate(fmt.Sprintf("copy %s: %s", t.nameText, err))
			c.progress.ReadProblem = cmp.Or(c.progress.ReadProblem, problem)
		}
		c.progress.LastCopy = t.nameText
		c.progress.RetryingSince = nil
	}
	c.progress.CompletedAt = new(metav1.NewTime(c.Now()))
	return nil
}

// givesUp reports whether the check skips the current copy. It does so only if the store answers other requests, and
// either refuses this copy or has failed to send it for retryCopyFor.
func (c *checker) givesUp(ctx context.Context, err error) bool {
	refused := errors.Is(err, store.ErrRefused) || errors.Is(err, store.ErrForbidden)
	notSent := errors.Is(err, store.ErrUnavailable) ||
		errors.Is(err, store.ErrChanged) ||
		errors.Is(err, context.DeadlineExceeded)
	if !refused && !notSent {
		return false
	}
	if probeStore(ctx, c.open) != nil {
		// The whole store fails, so the time does not count against this copy.
		c.progress.RetryingSince = nil
		return false
	}
	return c.retriedEnough() || refused
}

// retriedEnough notes when the current copy first failed, and reports whether that was retryCopyFor ago.
func (c *checker) retriedEnough() bool {
	c.progress.RetryingSince = cmp.Or(c.progress.RetryingSince, new(metav1.NewTime(c.Now())))
	return c.Now().Sub(c.progress.RetryingSince.Time) >= retryCopyFor
}

// checkOne checks the snapshot of one copy, and updates the list of damaged copies.
func (c *checker) checkOne(ctx context.Context, t target) error {
	limited, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	stored, err := c.open.Bucket.Stat(limited, t.Name)
	if errors.Is(err, store.ErrNotFound) {
		return nil // it has no manifest yet, or was deleted since the listing
	}

	tested := false
	wantsTestRestore := t.newest && len(c.identities) > 0
	if err == nil && wantsTestRestore {
		tested, err = c.testRestore(ctx, stored)
	}
	if err == nil && !tested { // a test restore has compared the hash of the ciphertext too
		limited, cancel := context.WithTimeout(ctx, timeoutFor(t.SizeBytes))
		defer cancel()
		err = c.open.Bucket.Check(limited, stored)
	}
	if err != nil && !isMissingOrDamaged(err) {
		return err
	}

	// From here on, an error means that the copy is damaged.
	c.progress.Checked++
	if err == nil && !slices.Contains(c.mirror.Status.DamagedCopies, t.nameText) {
		return nil
	}
	if err != nil {
		log.FromContext(ctx).Error(err, "a copy is damaged", "copy", t.nameText)
	}
	c.listings.Delete(c.mirror.Name) // the next listing marks its Backup
	return c.saveDamage(ctx, c.mirror, t.nameText, err)
}

// checkLog checks the change log of a copy, and updates the list of damaged copies. It reads only the log of an etcd's
// newest copy, because a recovery would use that log. The segments of older copies are too many to download, so their
// logs count as intact.
func (c *checker) checkLog(ctx context.Context, t target) (err error) {
	if t.newest {
		limited, cancel := context.WithTimeout(ctx, timeoutFor(t.SizeBytes))
		defer cancel()
		err = c.open.Bucket.CheckLog(limited, t.Name)
		if err != nil && !isMissingOrDamaged(err) {
			return err
		}
	}

	// From here on, an error means that the change log is damaged.
	if err == nil && !slices.Contains(c.mirror.Status.DamagedCopies, t.nameText+damagedLog) {
		return nil
	}
	if err != nil {
		err = fmt.Errorf("%w. A change log is not written again: take a new Backup", err)
		log.FromContext(ctx).Error(err, "the change log of a copy is damaged", "copy", t.nameText)
	}
	return c.saveDamage(ctx, c.mirror, t.nameText+damagedLog, err)
}

// testRestore reports whether an etcd started from a copy. Its error means that the copy is damaged, or that the test
// must be repeated.
func (c *checker) testRestore(ctx context.Context, stored mirror.Stored) (bool, error) {
	// A test restore may kill the controller, for example by using too much memory. So the test is saved as failed
	// before it runs, and a restarted controller skips this copy.
	progressIfKilled := c.progress
	progressIfKilled.LastCopy = stored.Name.String()
	progressIfKilled.TestRestoreProblem = cmp.Or(progressIfKilled.TestRestoreProblem,
		fmt.Sprintf("copy %s: the controller was killed during its test restore. "+
			"If it ran out of memory, raise resources.limits.memory of its chart", stored.Name))

	var saveErr error
	err := c.Verifier.TestRestoreCopy(ctx, c.open, stored, verifier.Task{
		Timeout: timeoutFor(stored.Data.SizeBytes),
		Started: func(ctx context.Context, interruptions int) error {
			if mayKillController := interruptions > 0; mayKillController { // it is 0 for a worker in a Job
				saveErr = c.save(ctx, progressIfKilled, nil)
			}
			return saveErr
		},
	})
	if err == nil {
		c.progress.TestRestored++
		return true, nil
	}

	interrupted := ctx.Err() != nil || saveErr != nil
	if interrupted || errors.Is(err, store.ErrUnavailable) {
		return false, err
	}
	if workerUnavailable(err) && !c.retriedEnough() {
		return false, err
	}

	if errors.Is(err, mirror.ErrWrongKey) {
		err = fmt.Errorf("%w: add its key to %s in Secret %q", err, mirrorv1alpha1.IdentityKey, c.open.IdentitySecret)
	}
	problem := status.Truncate(fmt.Sprintf("copy %s: %s", stored.Name, err))
	c.progress.TestRestoreProblem = cmp.Or(c.progress.TestRestoreProblem, problem)
	if errors.Is(err, mirror.ErrDamaged) {
		return false, err
	}
	return false, nil
}

// workerUnavailable reports whether a worker could not start, has died, or lacks scratch space for now.
func workerUnavailable(err error) bool {
	reason := fault.ReasonOf(err, "")
	scratchIsFull := reason == backupsv1alpha1.ReasonScratchTooSmall && fault.ClassOf(err) == fault.Transient
	return reason == backupsv1alpha1.ReasonWorkerUnavailable || scratchIsFull
}

// save writes the progress, and the conditions if the check has ended or is blocked. If the current copy must be tried
// again, blocked is the cause. Otherwise it is nil.
func (c *checker) save(ctx context.Context, progress mirrorv1alpha1.CheckStatus, blocked error) error {
	return c.updateStatus(ctx, c.mirror, func(s *mirrorv1alpha1.BackupMirrorStatus, conditions status.Conditions) {
		s.Check = &progress
		isBlocked := blocked != nil && !errors.Is(blocked, context.Canceled)
		if progress.Unreadable > 0 {
			reportDamage(s, conditions, nil)
		} else if isBlocked && len(s.DamagedCopies) == 0 {
			conditions.Set(mirrorv1alpha1.ConditionChecked, metav1.ConditionUnknown,
				fault.ReasonOf(blocked, backupsv1alpha1.ReasonRetrying),
				"the check is blocked: %s", blocked)
		}
		if progress.CompletedAt == nil {
			return
		}

		reportDamage(s, conditions, nil)
		const condition = mirrorv1alpha1.ConditionTestRestored
		switch {
		case progress.TestRestoreProblem != "":
			conditions.Set(condition, metav1.ConditionFalse, mirrorv1alpha1.ReasonTestRestoreFailed,
				"%s", progress.TestRestoreProblem)
		case progress.TestRestored == 0:
			conditions.Set(condition, metav1.ConditionUnknown, mirrorv1alpha1.ReasonNoIdentity,
				"no copy was decrypted. For test restores, %s", c.open.KeyAdvice())
		default:
			conditions.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded,
				"etcd started from the newest copy of %s", text.Count(int(progress.TestRestored), "application"))
		}
	})
}

// saveDamage adds a copy to the mirror's status.damagedCopies. With a nil cause, it removes the copy from that list.
func (r *Reconciler) saveDamage(ctx context.Context, m *mirrorv1alpha1.BackupMirror, name string, cause error) error {
	return r.updateStatus(ctx, m, func(s *mirrorv1alpha1.BackupMirrorStatus, conditions status.Conditions) {
		setDamaged(s, conditions, name, cause)
	})
}

// setDamaged lists a copy as damaged, or with a nil cause removes it from the list.
func setDamaged(s *mirrorv1alpha1.BackupMirrorStatus, c status.Conditions, name string, cause error) {
	s.DamagedCopies = slices.DeleteFunc(s.DamagedCopies, func(listed string) bool { return listed == name })
	if cause != nil && len(s.DamagedCopies) < maxDamaged {
		s.DamagedCopies = append(s.DamagedCopies, name)
	}
	reportDamage(s, c, cause)
}

// reportDamage sets the Checked condition. The cause is the error of the latest damage, or nil.
func reportDamage(s *mirrorv1alpha1.BackupMirrorStatus, c status.Conditions, cause error) {
	const condition = mirrorv1alpha1.ConditionChecked
	switch {
	case cause != nil:
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonCopyDamaged,
			"status.damagedCopies lists the damaged copies. "+
				"Those whose Backup exists are written again. The latest: %s", cause)
	case len(s.DamagedCopies) > 0:
		return // the condition keeps the cause of the earlier damage
	case s.Check != nil && s.Check.Unreadable > 0:
		c.Set(condition, metav1.ConditionFalse, mirrorv1alpha1.ReasonCopyUnreadable,
			"could not read %d of the copies, and continued with the others. "+
				"Fix the cause, then edit the spec to check again. The first: %s",
			s.Check.Unreadable, s.Check.ReadProblem)
	case s.Check == nil || s.Check.CompletedAt == nil:
		meta.RemoveStatusCondition(c.List, condition)
	default:
		c.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded,
			"no copy is known to be damaged. The last check ended at %s",
			text.Time(s.Check.CompletedAt.Time))
	}
}
