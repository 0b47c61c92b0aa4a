// Package volumereader reads the data directory of a member that does not respond, through a short-lived Pod on the member's node. Run is
// the program in that Pod, and Readers is the controller's side.
package volumereader

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

// NoData is the Problem of a volume on which etcd has not stored anything.
const NoData = "it holds no etcd data"

// Report describes a data directory.
type Report struct {
	// Problem explains why the database is unusable. The other fields are then unset.
	Problem   string `json:"problem,omitempty"`
	Revision  int64  `json:"revision"`
	RaftIndex uint64 `json:"raftIndex"`
	// LogProblem explains why Log is unset. The database is usable without the log.
	LogProblem string `json:"logProblem,omitempty"`
	Log        Log    `json:"log"`
}

var errChanged = errors.New("the database changed while it was read: an etcd is writing to it")

// dataDir is the path of etcd's data directory.
type dataDir string

func (d dataDir) database() string { return filepath.Join(string(d), "member", "snap", "db") }
func (d dataDir) log() string      { return filepath.Join(string(d), "member", "wal") }

// hash returns the size and the sha256 of the database's pages. It opens the file each time, because etcd may replace it.
func (d dataDir) hash() (size int64, sum string, err error) {
	f, err := os.Open(d.database())
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return 0, "", err
	}
	if size, err = database.UsedSize(f, info.Size()); err != nil {
		return 0, "", err
	}
	h := sha256.New()
	if _, err := io.CopyN(h, f, size); err != nil {
		return 0, "", fmt.Errorf("read %s: %w", f.Name(), err)
	}
	return size, hex.EncodeToString(h.Sum(nil)), nil
}

// A member without quorum writes to its database only when it starts, so a few attempts are enough even if it crashes repeatedly.
const (
	maxAttempts  = 10
	attemptPause = time.Second
)

// report verifies every page of the database, and compares it with the log.
func (d dataDir) report(ctx context.Context) Report {
	r, err := d.inspectUnchanged(ctx)
	for attempt := 1; errors.Is(err, errChanged) && attempt < maxAttempts; attempt++ {
		backoff.Sleep(ctx, attemptPause)
		r, err = d.inspectUnchanged(ctx)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && r.RaftIndex == 0:
		return Report{Problem: NoData}
	case err != nil:
		return Report{Problem: err.Error()}
	}
	return r
}

// inspectUnchanged returns errChanged rather than a result or an error that a concurrent write may have caused.
func (d dataDir) inspectUnchanged(ctx context.Context) (Report, error) {
	size, before, err := d.hash()
	if err != nil {
		return Report{}, err
	}
	r, err := d.inspect(ctx, size)
	if _, after, hashErr := d.hash(); hashErr != nil || after != before {
		return Report{}, errChanged
	}
	return r, err
}

func (d dataDir) inspect(ctx context.Context, size int64) (Report, error) {
	f, err := os.Open(d.database())
	if err != nil {
		return Report{}, err
	}
	defer func() { _ = f.Close() }()
	facts, err := database.Peek(ctx, f, size)
	if err != nil {
		return Report{}, err
	}
	r := Report{Revision: max(facts.Revision, facts.CompactedRevision), RaftIndex: facts.ConsistentIndex}
	err = database.RevisionsOfFile(ctx, f, size, func(revision database.Revision) error {
		r.Revision = max(r.Revision, revision.Main)
		return nil
	})
	if err != nil {
		return Report{}, err
	}
	if r.Log, err = readLog(d.log(), r.RaftIndex); err != nil {
		r.LogProblem = err.Error()
	}
	return r, nil
}
