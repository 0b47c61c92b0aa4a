package verifier

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// Task describes work that waits behind restores. It starts over if a restore takes its worker.
type Task struct {
	// Started, if set, is called whenever the task has got a worker, before any download. It gets the Interruptions to save in case the
	// controller is killed. An attempt in a Job adds none, because it cannot be the cause.
	Started func(ctx context.Context, interruptions int) error
	// Timeout counts from then, and 0 means none. The error wraps context.DeadlineExceeded.
	Timeout time.Duration
	// Interruptions counts the earlier attempts during which the controller was killed. The task then counts as large: it runs in a
	// Job, or else one at a time, so that a task that kills the controller does not interrupt the same others again.
	Interruptions int
}

func (v *Verifier) inBackground(
	ctx context.Context, owner string, n worker.Needs, t Task, do func(context.Context, *worker.Worker) error,
) error {
	run := func(ctx context.Context, w *worker.Worker) error {
		if t.Started != nil {
			interruptions := t.Interruptions
			if w.InController() {
				interruptions++
			}
			if err := t.Started(ctx, interruptions); err != nil {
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
			return ctx.Err() // whatever failed, it says nothing about the snapshot
		}
		return err
	}
	large := n
	large.SnapshotBytes = max(n.SnapshotBytes, v.Workers.SmallBytes+1)
	if t.Interruptions == 0 {
		err := v.Workers.Background(ctx, owner, n, run)
		if v.Workers.Launches(n) || !v.Workers.Launches(large) || fault.ReasonOf(err, "") != backupsv1alpha1.ReasonMemoryTooSmall {
			return err
		}
	}
	return v.Workers.Background(ctx, owner, large, run)
}

// backgroundNeeds sizes the worker of a task on one snapshot.
func backgroundNeeds(namespace, purpose string, size int64, testRestore bool) worker.Needs {
	n := worker.Needs{Namespace: namespace, Purpose: purpose, SnapshotBytes: size, ScratchBytes: size, TestRestore: testRestore}
	if testRestore {
		n.ScratchBytes += artifact.PrepareNeed(size)
	}
	return n
}

// Outcome is the result of a verification that passed. The test restore may still have failed.
type Outcome struct {
	Facts          artifact.Facts
	TestRestore    worker.TestRestoreResult
	TestRestoreErr error
}

// VerifyInBackground checks the primary object as Verify does, and optionally runs a test restore.
func (v *Verifier) VerifyInBackground(
	ctx context.Context, namespace string, source location.Source, testRestore bool, t Task,
) (Outcome, error) {
	var o *Outcome // it outlives a second attempt that gets no worker
	n := backgroundNeeds(namespace, "verification", v.sizeOf(ctx, namespace, source), testRestore)
	err := v.inBackground(ctx, namespace, n, t, func(ctx context.Context, w *worker.Worker) error {
		o = nil
		r, err := v.checkPrimary(ctx, w, namespace, source)
		if err != nil {
			return err
		}
		if o = (&Outcome{Facts: r.Facts}); testRestore {
			o.TestRestore, err = v.testRestore(ctx, w, t)
		}
		return err
	})
	if o == nil || ctx.Err() != nil {
		return Outcome{}, cmp.Or(err, ctx.Err())
	}
	o.TestRestoreErr = err
	return *o, nil
}

func (v *Verifier) testRestore(ctx context.Context, w *worker.Worker, t Task) (worker.TestRestoreResult, error) {
	if v.Workers.Launcher != nil { // an interrupted task runs in a Job, which cannot kill the controller
		t.Interruptions = 0
	}
	r, err := w.Do(ctx, worker.RunTestRestore{Interruptions: t.Interruptions})
	return r.TestRestore, err
}

func (v *Verifier) checkPrimary(ctx context.Context, w *worker.Worker, namespace string, source location.Source) (worker.Result, error) {
	object, err := v.object(ctx, namespace, source)
	if err != nil {
		return worker.Result{}, err
	}
	return check(ctx, w, object)
}

// check downloads and inspects a snapshot, and refuses one that cannot be restored.
func check(ctx context.Context, w *worker.Worker, object worker.Object) (r worker.Result, err error) {
	if _, err := w.Do(ctx, worker.Download{Object: object}); err != nil {
		return r, err
	}
	if r, err = w.Do(ctx, worker.Inspect{}); err != nil {
		return r, err
	}
	if member := corruptMember(r.Facts.Alarms); member != "" {
		return r, fault.Terminalf(backupsv1alpha1.ReasonCorruptAlarm,
			"the snapshot was taken under a CORRUPT alarm of member %s, so it cannot be restored", member)
	}
	return r, nil
}

// Audit compares one base plus its change log with the next base, and returns how they differ, or "". It calls log once it has a worker.
func (v *Verifier) Audit(
	ctx context.Context, namespace string, previous, next location.Source, t Task, log func(context.Context) (worker.AuditedLog, error),
) (finding string, err error) {
	n := backgroundNeeds(namespace, "audit", max(previous.SizeBytes, next.SizeBytes), false)
	n.ScratchBytes = previous.SizeBytes + 2*next.SizeBytes
	err = v.inBackground(ctx, namespace, n, t, func(ctx context.Context, w *worker.Worker) error {
		l, err := log(ctx)
		if err != nil {
			return err
		}
		task := worker.Audit{Filter: l.Filter}
		for i, source := range []location.Source{previous, next} {
			if task.Bases[i], err = v.object(ctx, namespace, source); err != nil {
				return err
			}
		}
		task.Log = worker.Log{
			Beside: task.Bases[0], Namespace: namespace, Keys: l.Keys, Base: l.Base, Head: &l.Head, Target: changelog.Target{Revision: l.To},
		}
		r, err := w.Do(ctx, task)
		finding = r.Finding
		return err
	})
	return finding, err
}

// MirrorError is an error of a write to a mirror, as opposed to one of the primary store or the worker.
type MirrorError struct{ Err error }

// Error implements error.
func (e *MirrorError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *MirrorError) Unwrap() error { return e.Err }

// mirrorOwner gives each mirror its own share of the workers, so that a slow one cannot take them all. No namespace has such a name.
func mirrorOwner(name string) string { return "mirror/" + name }

// Copy verifies the primary object, and writes it to a mirror. In between, prepare returns the mirror and the request without its Snapshot
// and Recipients. If the mirror is nil, nothing is written.
func (v *Verifier) Copy(
	ctx context.Context, namespace string, source location.Source, mirrorName string, t Task,
	prepare func(context.Context, Verified) (*offsite.Mirror, mirror.Request, error),
) (stored mirror.Stored, err error) {
	n := backgroundNeeds(namespace, "copy", v.sizeOf(ctx, namespace, source), false)
	err = v.inBackground(ctx, mirrorOwner(mirrorName), n, t, func(ctx context.Context, w *worker.Worker) error {
		r, err := v.checkPrimary(ctx, w, namespace, source)
		if err != nil {
			return err
		}
		m, request, err := prepare(ctx, verifiedOf(r.Sums.Size, r.Sums.Checksum(), r.Facts))
		if m == nil || err != nil {
			return err
		}
		task := worker.WriteCopy{Bucket: bucketOf(m), Prefix: m.Bucket.Prefix, Recipients: m.RecipientKeys}
		if task.Request, err = json.Marshal(request); err != nil {
			return fmt.Errorf("encode the request for copy %s: %w", request.Name, err)
		}
		if r, err = w.Do(ctx, task); worker.IsTaskError(err) {
			err = &MirrorError{Err: err}
		}
		stored = r.Stored
		return err
	})
	return stored, err
}

// TestRestoreCopy decrypts, verifies and test-restores a copy.
func (v *Verifier) TestRestoreCopy(ctx context.Context, m *offsite.Mirror, stored mirror.Stored, t Task) error {
	opening, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	object, err := copyObject(opening, m, stored.Name, stored.Manifest.Version)
	if err != nil {
		return err
	}
	n := backgroundNeeds(stored.Name.Namespace, "copy-check", object.SizeBytes, true)
	return v.inBackground(ctx, mirrorOwner(m.Name), n, t, func(ctx context.Context, w *worker.Worker) error {
		if _, err := check(ctx, w, object); err != nil {
			return err
		}
		_, err := v.testRestore(ctx, w, t)
		return err
	})
}

// manifestTimeout bounds the download of a copy's manifest.
const manifestTimeout = 10 * time.Minute
