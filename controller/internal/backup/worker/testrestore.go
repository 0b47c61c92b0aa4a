package worker

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	dataName = "test-restore"
	// etcd gets startTimeout to start, plus startTimeoutPerGiB to build its index.
	startTimeout       = time.Minute
	startTimeoutPerGiB = time.Minute
)

// TestRestore starts a snapshot in a temporary etcd on loopback and reads it back.
type TestRestore struct {
	Tools  artifact.Tools
	Dialer etcd.Dialer
	// Memory is the limit for that etcd in bytes, or 0 for none. Mapped files do not count, because the kernel can reclaim them.
	Memory int64
}

// TestRestoreResult is what the temporary etcd reports.
type TestRestoreResult struct {
	Version  string
	Revision int64
	Keys     int64
	Hash     uint32 // of the key space; the same on every member of a cluster with this data
}

// Run starts a verified snapshot and compares what etcd reports with the facts of the file. The reasons DataMismatch and BootstrapFailed
// mean that the snapshot itself is damaged.
func (d TestRestore) Run(ctx context.Context, w *artifact.Workspace, file artifact.File, facts artifact.Facts) (TestRestoreResult, error) {
	if err := d.checkMemory(ctx, file); err != nil {
		return TestRestoreResult{}, err
	}
	if err := w.Need(artifact.PrepareNeed(file.Sums.Size)); err != nil {
		return TestRestoreResult{}, err
	}
	minor := facts.Minor()
	binary, err := d.Tools.Etcd(minor)
	if err != nil {
		return TestRestoreResult{}, err
	}
	defer func() { _ = os.RemoveAll(w.Path(dataName)) }()
	if err := artifact.Unpack(ctx, w, file, d.Tools, minor, dataName); err != nil {
		return TestRestoreResult{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout+time.Duration(file.Sums.Size>>30)*startTimeoutPerGiB)
	defer cancel()
	ctx, exceeded := context.WithCancelCause(ctx)
	defer exceeded(nil)
	s, err := startEtcd(ctx, binary, w.Dir, memoryLimit{bytes: d.Memory, exceeded: exceeded})
	if err != nil {
		return TestRestoreResult{}, err
	}
	defer s.stop()
	got, err := d.read(ctx, s)
	if cause := context.Cause(ctx); fault.ReasonOf(cause, "") == backupsv1alpha1.ReasonMemoryTooSmall {
		return got, cause
	}
	if err != nil {
		return got, err
	}
	if got.Keys != facts.Keys.Keys || got.Revision != facts.Revision {
		return got, fault.Terminalf(backupsv1alpha1.ReasonDataMismatch,
			"etcd %s started from the snapshot has %s at revision %d, but the file has %d at revision %d",
			got.Version, text.Count(got.Keys, "key"), got.Revision, facts.Keys.Keys, facts.Revision)
	}
	return got, nil
}

// read waits until etcd has a leader, then counts and hashes its keys.
func (d TestRestore) read(ctx context.Context, s *server) (TestRestoreResult, error) {
	reader, err := d.Dialer.Dial(s.target)
	if err != nil {
		return TestRestoreResult{}, err
	}
	defer func() { _ = reader.Close() }()
	var status etcd.Status
	for err != nil || status.Leader == 0 {
		select {
		case <-s.ended:
			return TestRestoreResult{}, s.failure()
		case <-ctx.Done():
			return TestRestoreResult{}, fmt.Errorf("the etcd of the test restore did not become ready: %w: %q", ctx.Err(), s.output)
		case <-time.After(100 * time.Millisecond):
		}
		statusCtx, cancel := context.WithTimeout(ctx, time.Second)
		status, err = reader.Status(statusCtx)
		cancel()
	}
	got := TestRestoreResult{Version: status.Version, Revision: status.Revision}
	if got.Keys, err = reader.CountKeys(ctx, 0); err != nil {
		return got, err
	}
	hash, err := reader.HashKV(ctx, 0)
	got.Hash = hash.Hash
	return got, err
}
