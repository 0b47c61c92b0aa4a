// Package verifier starts a snapshot in an etcd that is thrown away again, on loopback, and reads it back.
package verifier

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
	dataName = "drill"
	// patience is how long etcd may take to start, and perGiB what it gets for reading its data into its index.
	patience = time.Minute
	perGiB   = time.Minute
)

// TestRestore starts snapshots.
type TestRestore struct {
	Tools  artifact.Tools
	Dialer etcd.Dialer
	// Memory that the etcd may take; 0 means any. What it maps of its file does not count, as the system takes that back.
	Memory int64
}

// Result is what the etcd says of the snapshot.
type Result struct {
	Version  string
	Revision int64
	Keys     int64
	Hash     uint32 // of its key space, as every member of a cluster with these data has it
}

// Run starts a snapshot that is proven, and holds what etcd says against the facts of the file. A terminal fault of reason DataMismatch or BootstrapFailed is the snapshot's own.
func (d TestRestore) Run(ctx context.Context, w *artifact.Workspace, file artifact.File, facts artifact.Facts) (Result, error) {
	if err := d.checkMemory(ctx, file); err != nil {
		return Result{}, err
	}
	if err := w.Need(artifact.PrepareNeed(file.Sums.Size)); err != nil {
		return Result{}, err
	}
	minor := facts.Minor()
	binary, err := d.Tools.Etcd(minor)
	if err != nil {
		return Result{}, err
	}
	defer func() { _ = os.RemoveAll(w.Path(dataName)) }()
	if err := artifact.Unpack(ctx, w, file, d.Tools, minor, dataName); err != nil {
		return Result{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience+time.Duration(file.Sums.Size>>30)*perGiB)
	defer cancel()
	ctx, exceeded := context.WithCancelCause(ctx)
	defer exceeded(nil)
	s, err := start(ctx, binary, w.Dir, memoryLimit{bytes: d.Memory, exceeded: exceeded})
	if err != nil {
		return Result{}, err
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
		return got, fault.Terminalf(backupsv1alpha1.ReasonDataMismatch, "etcd %s started from the snapshot has %s at revision %d, and the file holds %d at %d",
			got.Version, text.Count(got.Keys, "key"), got.Revision, facts.Keys.Keys, facts.Revision)
	}
	return got, nil
}

// read waits until the etcd serves, and reads it.
func (d TestRestore) read(ctx context.Context, s *server) (Result, error) {
	reader, err := d.Dialer.Dial(s.target)
	if err != nil {
		return Result{}, err
	}
	defer func() { _ = reader.Close() }()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	var status etcd.Status
	for status.Leader == 0 {
		select {
		case <-s.ended:
			return Result{}, s.failure()
		case <-ctx.Done():
			return Result{}, fmt.Errorf("the etcd of the drill does not serve: %w: %s", ctx.Err(), s.output.String())
		case <-tick.C:
		}
		asking, cancel := context.WithTimeout(ctx, time.Second)
		status, err = reader.Status(asking)
		cancel()
		if err != nil {
			status = etcd.Status{}
		}
	}
	got := Result{Version: status.Version, Revision: status.Revision}
	if got.Keys, err = reader.CountKeys(ctx, 0); err != nil {
		return got, err
	}
	hash, err := reader.HashKV(ctx, 0)
	got.Hash = hash.Hash
	return got, err
}
