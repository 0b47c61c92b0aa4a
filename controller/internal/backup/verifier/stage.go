package verifier

import (
	"context"
	"fmt"
	"io"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// Stage creates the planned staged snapshot and uploads it. If the worker that verified the source is gone, Stage
// downloads the source again. That download must have the verified sha256. owner is the RestoreJob's UID.
func (v *Verifier) Stage(
	ctx context.Context, restore Restore, owner string, source location.Source, verified snapshotinfo.Verified, plan snapshotinfo.StagedSnapshot,
) (snapshotinfo.StagedSnapshot, error) {
	return v.stage(ctx, restore, source, verified, plan, func(w *worker.Worker, _ artifact.Prepared) error {
		primary, err := v.primaryObject(ctx, restore.Namespace, source)
		if err != nil {
			return err
		}
		// A slow object store must not block other restores, so a worker in the controller gives up its slot first.
		w.Yield()
		_, err = w.Do(ctx, worker.Upload{Bucket: primary.Bucket, Key: plan.Key, Owner: owner})
		return err
	})
}

// Send delivers a staged snapshot with this checksum. It calls write once, for the content.
type Send = func(ctx context.Context, checksum string, write func(io.Writer) error) error

// StageTo is Stage for a snapshot that is not staged in the store. Its content passes through the controller.
func (v *Verifier) StageTo(
	ctx context.Context, restore Restore, send Send, source location.Source, verified snapshotinfo.Verified, plan snapshotinfo.StagedSnapshot,
) (snapshotinfo.StagedSnapshot, error) {
	return v.stage(ctx, restore, source, verified, plan, func(w *worker.Worker, prepared artifact.Prepared) error {
		w.Yield()
		return send(ctx, prepared.Checksum, func(to io.Writer) error { return w.CopyStaged(ctx, to) })
	})
}

// stage has a worker create the staged snapshot, and then calls deliver.
func (v *Verifier) stage(
	ctx context.Context, restore Restore, source location.Source, verified snapshotinfo.Verified, plan snapshotinfo.StagedSnapshot,
	deliver func(*worker.Worker, artifact.Prepared) error,
) (snapshotinfo.StagedSnapshot, error) {
	// With a change log, verified describes the state after the log was applied, and not the object in the store. The
	// base's checksum and the log's hash chain then guarantee that a second download has the same result.
	if source.Log == nil {
		source.SizeBytes = verified.SizeBytes
		source.Checksum = verified.Checksum
	}

	w, needs, err := v.acquireWorker(ctx, restore, source)
	if err != nil {
		return plan, err
	}
	defer v.Workers.Keep(ctx, restore.ForQueue(), w)

	// Holds is the checksum of the snapshot that the worker has verified, or empty.
	hasVerifiedSnapshot := w.Holds != "" && w.Holds == verified.Checksum
	if !hasVerifiedSnapshot {
		if err := v.download(ctx, restore, w, needs, source, allKeys); err != nil {
			return plan, err
		}
	}

	w.Holds = "" // Prepare replaces the worker's snapshot
	result, err := w.Do(ctx, worker.Prepare{
		Bump:  plan.Bump,
		Minor: verified.Minor,
		Facts: database.Facts{
			DatabaseBytes: verified.DatabaseBytes,
			InUseBytes:    verified.InUseBytes,
			Revision:      verified.Revision,
			Revisions:     verified.Revisions,
		},
	})
	if err != nil {
		return plan, err
	}

	if err := deliver(w, result.Prepared); err != nil {
		return plan, err
	}

	plan.Revision = result.Prepared.Revision
	plan.SizeBytes = result.Prepared.SizeBytes
	plan.Checksum = result.Prepared.Checksum
	plan.Etcdutl = result.Prepared.Etcdutl
	return plan, nil
}

// Discard deletes a staged snapshot and all its versions. owner is the UID of a RestoreJob, and Discard refuses a key
// that was not staged for that job.
func (o *Objects) Discard(ctx context.Context, namespace, owner string, source location.Source, key string) error {
	stagedFor, isStaged := artifact.PreparedFor(key)
	if !isStaged || stagedFor != owner {
		return fmt.Errorf("%s is not a staged snapshot of RestoreJob %s", key, owner)
	}
	bucket, err := o.openStore(ctx, namespace, source)
	if err != nil {
		return err
	}
	return store.Purge(ctx, bucket, key)
}
