package worker

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// dataDirName is the name of etcd's data directory in the workspace.
	dataDirName = "test-restore"
	// etcd gets startTimeout to start, plus startTimeoutPerGiB to build its index and to hash its data.
	startTimeout       = time.Minute
	startTimeoutPerGiB = time.Minute
	// A starting etcd is asked for its status every statusInterval, and has statusTimeout to answer.
	statusInterval = 100 * time.Millisecond
	statusTimeout  = time.Second
	// currentRevision asks etcd for its newest data.
	currentRevision = 0
)

// TestRestore starts a temporary etcd on loopback from a snapshot, and reads the data back.
type TestRestore struct {
	Tools  artifact.Tools
	Dialer etcd.Dialer
	// Memory is the memory limit for that etcd in bytes, or 0 for no limit. Mapped files do not count, because the
	// kernel can reclaim them.
	Memory int64
}

// TestRestoreResult is what the temporary etcd reports.
type TestRestoreResult struct {
	Version  string
	Revision int64
	Keys     int64
	// Hash is the hash of the key space. It is the same on every member of a cluster with this data.
	Hash uint32
}

// Run starts an etcd from a verified snapshot, and compares what that etcd reports with the facts of the file. An error
// with the reason DataMismatch or BootstrapFailed means that the snapshot itself is damaged.
func (t TestRestore) Run(
	ctx context.Context, space *scratch.Workspace, file artifact.File, facts database.Facts,
) (TestRestoreResult, error) {
	if err := t.checkMemory(ctx, file); err != nil {
		return TestRestoreResult{}, err
	}
	// Unpacking the snapshot into a data directory makes a second copy of the database.
	if err := space.Need(artifact.PrepareNeed(file.Sums.Size)); err != nil {
		return TestRestoreResult{}, err
	}
	minor := facts.Minor()
	binary, err := t.Tools.Etcd(minor)
	if err != nil {
		return TestRestoreResult{}, err
	}

	defer func() { _ = os.RemoveAll(space.Path(dataDirName)) }()
	if err := artifact.Unpack(ctx, space, file, t.Tools, minor, dataDirName); err != nil {
		return TestRestoreResult{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, etcdTimeout(file.Sums.Size))
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	server, err := startEtcd(ctx, binary, space.Dir, memoryLimit{bytes: t.Memory, onExceeded: abort})
	if err != nil {
		return TestRestoreResult{}, err
	}
	defer server.stop()

	reported, err := t.queryEtcd(ctx, server)
	// If etcd was stopped at its memory limit, an error of the query is only a consequence.
	if cause := context.Cause(ctx); fault.ReasonOf(cause, "") == backupsv1alpha1.ReasonMemoryTooSmall {
		return reported, cause
	}
	if err != nil {
		return reported, err
	}
	return reported, checkAgainstFile(reported, facts)
}

// etcdTimeout returns how long the temporary etcd may run for a snapshot of this size, which is rounded up to GiB.
func etcdTimeout(snapshotBytes int64) time.Duration {
	const gib = 1 << 30
	sizeGiB := (snapshotBytes + gib - 1) / gib
	return startTimeout + time.Duration(sizeGiB)*startTimeoutPerGiB
}

// checkAgainstFile returns an error if etcd reports other data than the inspection found in the snapshot file.
func checkAgainstFile(reported TestRestoreResult, facts database.Facts) error {
	if reported.Keys == facts.Keys.Keys && reported.Revision == facts.Revision {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonDataMismatch,
		"etcd %s started from the snapshot has %s at revision %d, but the file has %d at revision %d",
		reported.Version, text.Count(reported.Keys, "key"), reported.Revision, facts.Keys.Keys, facts.Revision)
}

// queryEtcd waits until etcd has a leader, then counts and hashes its keys.
func (t TestRestore) queryEtcd(ctx context.Context, server *etcdProcess) (TestRestoreResult, error) {
	reader, err := t.Dialer.Dial(server.target)
	if err != nil {
		return TestRestoreResult{}, err
	}
	defer func() { _ = reader.Close() }()

	status, err := awaitLeader(ctx, server, reader)
	if err != nil {
		return TestRestoreResult{}, err
	}

	reported := TestRestoreResult{Version: status.Version, Revision: status.Revision}
	reported.Keys, err = reader.CountKeys(ctx, currentRevision)
	if err != nil {
		return reported, err
	}
	hash, err := reader.HashKV(ctx, currentRevision)
	reported.Hash = hash.Hash
	return reported, err
}

// awaitLeader returns the first status that names a leader. Failed requests are repeated, because etcd is starting.
func awaitLeader(ctx context.Context, server *etcdProcess, reader etcd.Reader) (etcd.Status, error) {
	for {
		select {
		case <-server.ended:
			return etcd.Status{}, server.exitError()
		case <-ctx.Done():
			return etcd.Status{}, fmt.Errorf("the etcd of the test restore did not become ready: %w: %q",
				ctx.Err(), server.output)
		case <-time.After(statusInterval):
		}

		statusCtx, cancel := context.WithTimeout(ctx, statusTimeout)
		status, err := reader.Status(statusCtx)
		cancel()
		if err != nil {
			continue
		}
		if status.Leader != 0 {
			return status, nil
		}
	}
}
