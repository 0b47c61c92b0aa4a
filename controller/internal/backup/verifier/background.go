package verifier

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// manifestTimeout bounds the download of a copy's manifest.
const manifestTimeout = 10 * time.Minute

// Task has the settings for a background task, such as a verification. Such a task waits behind restores, and starts
// over if a restore takes its worker.
type Task struct {
	// Started, if set, is called each time that the task has got a worker, before any download. It should save the
	// number that it gets. If the controller is killed during the attempt, that number is the next attempt's
	// Interruptions. An attempt in a Job does not raise the number, because a Job cannot kill the controller.
	Started func(ctx context.Context, interruptions int) error
	// Timeout limits an attempt once it has a worker, and 0 means no limit. The error of a timeout wraps
	// context.DeadlineExceeded.
	Timeout time.Duration
	// Interruptions counts the earlier attempts during which the controller was killed. After an interruption, the task
	// is treated as if its snapshot were large: it runs in a Job, or without Jobs one at a time. That keeps a task that
	// kills the controller from interrupting the same other tasks again.
	Interruptions int
	// WithDigest makes a verification also compute Outcome.Digest.
	WithDigest bool
}

// runAttempt runs do once on a worker, with the task's callback and timeout.
func (t Task) runAttempt(ctx context.Context, w *worker.Worker, do func(context.Context, *worker.Worker) error) error {
	if t.Started != nil {
		interruptionsIfKilled := t.Interruptions
		if w.InController() {
			interruptionsIfKilled++
		}
		if err := t.Started(ctx, interruptionsIfKilled); err != nil {
			return err
		}
	}
	if t.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.Timeout)
		defer cancel()
	}

	err := do(ctx, w)
	if err != nil && ctx.Err() != nil {
		// After the context has ended, a failure says nothing about the snapshot.
		return ctx.Err()
	}
	return err
}

// inBackground waits for a worker, and runs do on it. If a worker in the controller has too little memory, inBackground
// runs do again in a Job. A task that was interrupted before gets a worker for large snapshots from the start.
func (v *Verifier) inBackground(
	ctx context.Context, owner string, needs worker.Needs, task Task, do func(context.Context, *worker.Worker) error,
) error {
	attempt := func(ctx context.Context, w *worker.Worker) error { return task.runAttempt(ctx, w, do) }
	asIfLarge := needs
	asIfLarge.SnapshotBytes = max(needs.SnapshotBytes, v.Workers.SmallBytes+1)
	asIfLarge.NoFallback = true // The task has killed the controller, or has not fitted into it.
	if task.Interruptions != 0 {
		return v.Workers.Background(ctx, owner, asIfLarge, attempt)
	}

	err := v.Workers.Background(ctx, owner, needs, attempt)

	lackedMemory := fault.ReasonOf(err, "") == backupsv1alpha1.ReasonMemoryTooSmall
	canMoveToJob := !v.Workers.Launches(needs) && v.Workers.Launches(asIfLarge)
	if lackedMemory && canMoveToJob {
		return v.Workers.Background(ctx, owner, asIfLarge, attempt)
	}
	return err
}

// These constants name the argument testRestore.
const (
	withTestRestore    = true
	withoutTestRestore = false
)

// backgroundNeeds sizes the worker of a task on one snapshot.
func backgroundNeeds(namespace, purpose string, size int64, testRestore bool) worker.Needs {
	needs := worker.Needs{
		Namespace:     namespace,
		Purpose:       purpose,
		SnapshotBytes: size,
		ScratchBytes:  size,
		TestRestore:   testRestore,
	}
	if testRestore {
		// The data directory of the temporary etcd holds a second copy of the database.
		needs.ScratchBytes += artifact.PrepareNeed(size)
	}
	return needs
}

// Outcome is the result of a verification that passed. The test restore may still have failed.
type Outcome struct {
	Facts          database.Facts
	TestRestore    worker.TestRestoreResult
	TestRestoreErr error
	// Digest is a hash of the snapshot's keys, for the audit of a change log. It is empty if it was not computed.
	Digest string
}

// VerifyInBackground checks the hashes and pages of the snapshot in the primary store, and optionally runs a test
// restore. It never falls back on a mirror. A failure of the test restore is returned in the Outcome, not as the error.
//
// A test restore needs a larger worker. If there is no such worker, the snapshot is still verified on a smaller one.
func (v *Verifier) VerifyInBackground(
	ctx context.Context, namespace string, source location.Source, testRestore bool, task Task,
) (Outcome, error) {
	outcome, firstErr := v.verifyOnOneWorker(ctx, namespace, source, testRestore, task)
	retryWithoutTestRestore := testRestore && smallerWorkerMayHelp(firstErr)
	if !retryWithoutTestRestore {
		return outcome, firstErr
	}

	outcome, err := v.verifyOnOneWorker(ctx, namespace, source, withoutTestRestore, task)
	if err != nil {
		return Outcome{}, err
	}
	outcome.TestRestoreErr = firstErr
	return outcome, nil
}

// smallerWorkerMayHelp reports whether an error says that a worker did not start, or that its needs cannot be met.
func smallerWorkerMayHelp(err error) bool {
	reason := fault.ReasonOf(err, "")
	return reason == backupsv1alpha1.ReasonWorkerUnavailable || reason == backupsv1alpha1.ReasonScratchTooSmall
}

// verifyOnOneWorker runs the verification and the optional test restore on a worker that is sized for both.
func (v *Verifier) verifyOnOneWorker(
	ctx context.Context, namespace string, source location.Source, testRestore bool, task Task,
) (Outcome, error) {
	// outcome is set once the snapshot has passed the verification. It stays set if the test restore has to be repeated
	// but gets no worker, so that the verification still counts.
	var outcome *Outcome
	needs := backgroundNeeds(namespace, "verification", v.sizeOf(ctx, namespace, source), testRestore)
	err := v.inBackground(ctx, namespace, needs, task, func(ctx context.Context, w *worker.Worker) error {
		outcome = nil
		inspected, err := v.checkPrimaryObject(ctx, w, namespace, source)
		if err != nil {
			return err
		}

		outcome = &Outcome{Facts: inspected.Facts}
		if task.WithDigest {
			// Without a digest, the audit only has to download the snapshot. So a failed task is not an error.
			digested, err := w.Do(ctx, worker.Digest{})
			if err != nil && !worker.IsTaskError(err) {
				return err
			}
			outcome.Digest = digested.Digest
		}
		if !testRestore {
			return nil
		}
		outcome.TestRestore, err = v.runTestRestore(ctx, w, task)
		return err
	})

	if outcome == nil || ctx.Err() != nil {
		return Outcome{}, cmp.Or(err, ctx.Err())
	}
	outcome.TestRestoreErr = err
	return *outcome, nil
}

func (v *Verifier) runTestRestore(ctx context.Context, w *worker.Worker, task Task) (worker.TestRestoreResult, error) {
	// Each interruption halves the memory of the test restore, to protect the controller. A Job needs no such limit.
	interruptions := task.Interruptions
	if !w.InController() {
		interruptions = 0
	}
	result, err := w.Do(ctx, worker.RunTestRestore{Interruptions: interruptions})
	return result.TestRestore, err
}

func (v *Verifier) checkPrimaryObject(
	ctx context.Context, w *worker.Worker, namespace string, source location.Source,
) (worker.Result, error) {
	object, err := v.primaryObject(ctx, namespace, source)
	if err != nil {
		return worker.Result{}, err
	}
	return checkObject(ctx, w, object)
}

// checkObject has a worker download and inspect a snapshot. It returns an error if the snapshot cannot be restored.
func checkObject(ctx context.Context, w *worker.Worker, object worker.Object) (worker.Result, error) {
	if _, err := w.Do(ctx, worker.Download{Object: object}); err != nil {
		return worker.Result{}, err
	}
	inspected, err := w.Do(ctx, worker.Inspect{})
	if err != nil {
		return inspected, err
	}
	if member := corruptMember(inspected.Facts.Alarms); member != "" {
		return inspected, fault.Terminalf(backupsv1alpha1.ReasonCorruptAlarm,
			"the snapshot was taken under a CORRUPT alarm of member %s, so it cannot be restored", member)
	}
	return inspected, nil
}

// Audit applies the change log to the previous snapshot, and compares the result with the next snapshot. It returns how
// the two differ, or "" if they are equal. It calls describeLog only once it has a worker.
func (v *Verifier) Audit(
	ctx context.Context, namespace string, previous, next location.Source, task Task,
	describeLog func(context.Context) (worker.AuditedLog, error),
) (finding string, err error) {
	needs := backgroundNeeds(namespace, "audit", max(previous.SizeBytes, next.SizeBytes), withoutTestRestore)
	needs.ScratchBytes = previous.SizeBytes + 2*next.SizeBytes

	err = v.inBackground(ctx, namespace, needs, task, func(ctx context.Context, w *worker.Worker) error {
		log, err := describeLog(ctx)
		if err != nil {
			return err
		}
		previousObject, err := v.primaryObject(ctx, namespace, previous)
		if err != nil {
			return err
		}
		nextObject, err := v.primaryObject(ctx, namespace, next)
		if err != nil {
			return err
		}

		result, err := w.Do(ctx, worker.Audit{
			Previous:   previousObject,
			Next:       nextObject,
			NextDigest: log.NextDigest,
			Filter:     log.Filter,
			Log: worker.Log{
				Beside:    previousObject,
				Namespace: namespace,
				Keys:      log.Keys,
				Base:      log.Base,
				Head:      &log.Head,
				Target:    changelog.Target{Revision: log.To},
			},
		})
		finding = result.Finding
		return err
	})
	return finding, err
}

// MirrorError is the error of a write to a mirror, as opposed to an error of the primary store or the worker.
type MirrorError struct{ Err error }

// Error implements error.
func (e *MirrorError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *MirrorError) Unwrap() error { return e.Err }

// mirrorOwner returns the owner of a mirror's tasks in the workers' queue. Each mirror has its own share of the
// workers, so that a slow mirror cannot take them all. The slash keeps the name apart from those of namespaces.
func mirrorOwner(name string) string { return "mirror/" + name }

// Copy verifies the primary object, and writes it to a mirror. Between these steps it calls prepare, which returns the
// mirror and the request. The worker fills in the request's Snapshot and Recipients. If prepare returns no mirror,
// nothing is written.
func (v *Verifier) Copy(
	ctx context.Context, namespace string, source location.Source, mirrorName string, task Task,
	prepare func(context.Context, snapshotinfo.Verified) (*mirroring.Mirror, mirror.Request, error),
) (stored mirror.Stored, err error) {
	needs := backgroundNeeds(namespace, "copy", v.sizeOf(ctx, namespace, source), withoutTestRestore)
	err = v.inBackground(ctx, mirrorOwner(mirrorName), needs, task, func(ctx context.Context, w *worker.Worker) error {
		inspected, err := v.checkPrimaryObject(ctx, w, namespace, source)
		if err != nil {
			return err
		}
		verified := verifiedOf(inspected.Sums.Size, inspected.Sums.Checksum(), inspected.Facts)

		destination, request, err := prepare(ctx, verified)
		if err != nil {
			return err
		}
		if destination == nil {
			return nil
		}
		requestJSON, err := json.Marshal(request)
		if err != nil {
			return fmt.Errorf("encode the request for copy %s: %w", request.Name, err)
		}

		written, err := w.Do(ctx, worker.WriteCopy{
			Bucket:     bucketOf(destination),
			Prefix:     destination.Bucket.Prefix,
			Recipients: destination.RecipientKeys,
			Request:    requestJSON,
		})
		stored = written.Stored
		if worker.IsTaskError(err) {
			return &MirrorError{Err: err}
		}
		return err
	})
	return stored, err
}

// TestRestoreCopy decrypts, verifies and test-restores a copy.
func (v *Verifier) TestRestoreCopy(ctx context.Context, m *mirroring.Mirror, stored mirror.Stored, task Task) error {
	manifestCtx, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	object, _, err := describeCopy(manifestCtx, m, stored.Name, stored.Manifest.Version)
	if err != nil {
		return err
	}

	needs := backgroundNeeds(stored.Name.Namespace, "copy-check", object.SizeBytes, withTestRestore)
	return v.inBackground(ctx, mirrorOwner(m.Name), needs, task, func(ctx context.Context, w *worker.Worker) error {
		if _, err := checkObject(ctx, w, object); err != nil {
			return err
		}
		_, err := v.runTestRestore(ctx, w, task)
		return err
	})
}
