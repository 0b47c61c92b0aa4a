// Package scratch manages the folder in which snapshots are unpacked. It allocates slots and disk space, and cleans up after a crash.
package scratch

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	workspacePattern = "artifact-*"
	lockName         = "lock"
	tempPrefix       = ".cozy-etcd-"
	// reserveBytes are left free for other users of the volume.
	reserveBytes = 64 << 20
)

// Folder limits how many snapshots are unpacked at a time. A waiting workspace keeps its files unless another one needs the space.
type Folder struct {
	dir   string
	limit int64
	slots *slotQueue

	mu      sync.Mutex
	open    map[*Workspace]struct{}
	loans   map[*loan]struct{}
	opening int           // calls of Open in progress
	changed chan struct{} // closed when a workspace releases space or a slot
}

// New initializes a folder. The limit applies to the total size of all files; 0 means unlimited. Up to parallel workspaces, at least 1, are
// active at a time. New removes workspaces that a dead process left behind, but none that any process still uses.
func New(dir string, limit int64, parallel int) (*Folder, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, Failed(err)
	}
	left, err := filepath.Glob(filepath.Join(dir, workspacePattern))
	if err != nil {
		return nil, err
	}
	for _, old := range left {
		removeIfUnused(old)
	}
	return &Folder{
		dir: dir, limit: limit, slots: newSlotQueue(max(parallel, 1)), open: map[*Workspace]struct{}{}, changed: make(chan struct{}),
		loans: map[*loan]struct{}{},
	}, nil
}

// Open creates a workspace, and waits for a slot and for the needed space.
func (s *Folder) Open(ctx context.Context, need int64) (*Workspace, error) {
	done, err := s.reclaim(ctx, need)
	defer done()
	if err != nil {
		return nil, err
	}
	return s.newWorkspace(ctx, need, nil)
}

func (s *Folder) newWorkspace(ctx context.Context, need int64, l *loan) (*Workspace, error) {
	if err := s.checkLimit(0, need); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(s.dir, workspacePattern)
	if err != nil {
		return nil, Failed(err)
	}
	lock, err := os.OpenFile(filepath.Join(dir, lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err == nil {
		err = tryLock(lock)
	}
	if err != nil {
		_ = os.RemoveAll(dir)
		return nil, Failed(err)
	}
	w := &Workspace{Dir: dir, scratch: s, lock: lock, need: need, phase: paused, loan: l}
	s.mu.Lock()
	s.open[w] = struct{}{}
	s.mu.Unlock()
	if err := s.activate(ctx, w); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

// Workspace is the folder of one artifact.
type Workspace struct {
	Dir     string
	scratch *Folder
	lock    *os.File

	// These fields are managed by the Folder.
	phase     phase
	need      int64 // expected maximum size
	truncated bool  // the partial download was truncated
	loan      *loan // nil unless borrowed
}

// Need reserves space for more bytes. The limit applies to the existing files and the new bytes together.
func (w *Workspace) Need(more int64) error {
	w.scratch.mu.Lock()
	defer w.scratch.mu.Unlock()
	used, err := dirSize(w.Dir)
	if err != nil {
		return Failed(err)
	}
	w.need = max(w.need, used+more)
	return w.scratch.ensureSpace(w, used, more)
}

// dirSize returns the size of all files under a directory. Files of other workspaces may be deleted during the walk.
func dirSize(dir string) (total int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var info fs.FileInfo
			if info, err = entry.Info(); err == nil {
				total += info.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return total, err
}

// Path returns the path of a file in the workspace.
func (w *Workspace) Path(name string) string { return filepath.Join(w.Dir, name) }

// Close removes the workspace and frees its slot. It is safe to call more than once.
func (w *Workspace) Close() error {
	if w.lock == nil {
		return nil
	}
	err := os.RemoveAll(w.Dir)
	_ = w.lock.Close()
	w.lock = nil
	w.scratch.setPhase(w, closed)
	if w.loan != nil {
		w.scratch.endLoan(w.loan)
	}
	return err
}

// removeIfUnused removes a workspace unless it is locked.
func removeIfUnused(dir string) {
	lock, err := os.Open(filepath.Join(dir, lockName))
	if errors.Is(err, os.ErrNotExist) {
		_ = os.RemoveAll(dir)
		return
	}
	if err != nil {
		return
	}
	defer func() { _ = lock.Close() }()
	if tryLock(lock) == nil {
		_ = os.RemoveAll(dir)
	}
}

// Failed wraps a file system error, and recognizes a full volume. All such errors are terminal, because only this process uses the folder.
// It returns nil for nil.
func Failed(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall, "scratch space ran out: %w", err)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonScratchUnusable, "scratch space cannot be used: %w", err)
}
