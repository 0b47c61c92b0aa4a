// Package volumereader reads the data directory of a member that does not respond. It does so through a reader, which
// is a short-lived Pod that mounts the member's volume.
//
//   - Readers is the controller's side: readers.go manages the Pods, pod.go builds them, and client.go calls them.
//   - Run is the program in the Pod: server.go serves the requests, datadir.go reads the database, and wal.go reads the
//     write-ahead log.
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

func (d dataDir) databasePath() string { return filepath.Join(string(d), "member", "snap", "db") }

func (d dataDir) walPath() string { return filepath.Join(string(d), "member", "wal") }

// hashDatabase returns the size and the sha256 of the database's pages. It opens the file each time, because etcd may
// replace the file.
func (d dataDir) hashDatabase() (size int64, sum string, err error) {
	file, err := os.Open(d.databasePath())
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = file.Close() }()

	info, err := file.Stat()
	if err != nil {
		return 0, "", err
	}
	size, err = database.UsedSize(file, info.Size())
	if err != nil {
		return 0, "", err
	}

	hash := sha256.New()
	if _, err := io.CopyN(hash, file, size); err != nil {
		return 0, "", fmt.Errorf("read %s: %w", file.Name(), err)
	}
	return size, hex.EncodeToString(hash.Sum(nil)), nil
}

// A member without quorum writes to its database only when it starts. So a few attempts to read the database are
// enough, even if the member crashes and restarts repeatedly.
const (
	maxAttempts  = 10
	attemptPause = time.Second
)

// report verifies every page of the database, and compares the database with the write-ahead log.
func (d dataDir) report(ctx context.Context) Report {
	report, err := d.inspectUnchanged(ctx)
	for attempt := 1; attempt < maxAttempts && errors.Is(err, errChanged); attempt++ {
		backoff.Sleep(ctx, attemptPause)
		report, err = d.inspectUnchanged(ctx)
	}

	if errors.Is(err, fs.ErrNotExist) {
		return Report{Problem: NoData}
	}
	if err != nil {
		return Report{Problem: err.Error()}
	}
	if report.RaftIndex == 0 {
		// etcd has created the database, but has not applied any entry to it.
		return Report{Problem: NoData}
	}
	return report
}

// inspectUnchanged inspects the data directory, and returns errChanged if the database has changed meanwhile. A
// concurrent write may cause a wrong result or a false error, so neither is returned in that case.
func (d dataDir) inspectUnchanged(ctx context.Context) (Report, error) {
	size, hashBefore, err := d.hashDatabase()
	if err != nil {
		return Report{}, err
	}

	report, inspectErr := d.inspect(ctx, size)

	_, hashAfter, err := d.hashDatabase()
	if err != nil {
		// The database could be hashed a moment ago, so this error also means that it has changed.
		return Report{}, errChanged
	}
	if hashAfter != hashBefore {
		return Report{}, errChanged
	}
	return report, inspectErr
}

// inspect reads the first size bytes of the database, and then the write-ahead log.
func (d dataDir) inspect(ctx context.Context, size int64) (Report, error) {
	file, err := os.Open(d.databasePath())
	if err != nil {
		return Report{}, err
	}
	defer func() { _ = file.Close() }()

	facts, err := database.Peek(ctx, file, size)
	if err != nil {
		return Report{}, err
	}
	// A compaction can remove the last entries of the history, so the compacted revision may be the highest.
	report := Report{Revision: max(facts.Revision, facts.CompactedRevision), RaftIndex: facts.ConsistentIndex}
	err = database.RevisionsOfFile(ctx, file, size, func(revision database.Revision) error {
		report.Revision = max(report.Revision, revision.Main)
		return nil
	})
	if err != nil {
		return Report{}, err
	}

	report.Log, err = readLog(d.walPath(), report.RaftIndex)
	if err != nil {
		report.LogProblem = err.Error()
	}
	return report, nil
}
