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

var errNoSlot = errors.New("all slots are in use")

// Folder limits how many snapshots are unpacked at a time, and reserves the space that each needs.
type Folder struct {
	dir   string
	limit int64
	slots int

	mu      sync.Mutex
	open    map[*Workspace]struct{}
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
	return &Folder{dir: dir, limit: limit, slots: max(parallel, 1), open: map[*Workspace]struct{}{}, changed: make(chan struct{})}, nil
}

// Open creates a workspace, and waits for a slot and for the needed space.
func (s *Folder) Open(ctx context.Context, need int64) (*Workspace, error) {
	for {
		w, changed, err := s.tryOpen(need, nil)
		if changed == nil {
			return w, err
		}
		if err := Await(ctx, changed); err != nil {
			return nil, err
		}
	}
}

// tryOpen returns a channel together with its error if it is worth waiting. Only a borrower has a cancel function.
func (s *Folder) tryOpen(need int64, cancel *context.CancelFunc) (*Workspace, <-chan struct{}, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	active := 0
	for w := range s.open {
		if w.active {
			active++
		}
	}
	err := s.ensureSpace(nil, 0, need)
	if err == nil && active >= s.slots {
		err = errNoSlot
	}
	if errors.Is(err, errNoSlot) || errors.Is(err, errInUse) {
		if cancel == nil {
			s.cancelBorrowers(err)
		}
		return nil, s.changed, err
	}
	if err != nil {
		return nil, nil, err
	}
	w := &Workspace{scratch: s, need: need, active: true, cancel: cancel}
	if err := w.create(); err != nil {
		return nil, nil, Failed(err)
	}
	s.open[w] = struct{}{}
	return w, nil, nil
}

// Workspace is the folder of one artifact.
type Workspace struct {
	Dir     string
	scratch *Folder
	lock    *os.File
	cancel  *context.CancelFunc // nil unless borrowed; a pointer keeps the type comparable

	// The Folder's lock guards these.
	active bool  // it holds a slot
	need   int64 // expected maximum size
}

func (w *Workspace) create() (err error) {
	if w.Dir, err = os.MkdirTemp(w.scratch.dir, workspacePattern); err != nil {
		return err
	}
	if w.lock, err = os.OpenFile(w.Path(lockName), os.O_CREATE|os.O_RDWR, 0o600); err == nil {
		err = tryLock(w.lock)
	}
	if err != nil {
		_, _ = w.lock.Close(), os.RemoveAll(w.Dir)
	}
	return err
}

// Need reserves space for more bytes. The limit applies to the existing files and the new bytes together.
func (w *Workspace) Need(more int64) error {
	w.scratch.mu.Lock()
	defer w.scratch.mu.Unlock()
	used, err := dirSize(w.Dir)
	if err != nil {
		return Failed(err)
	}
	if err := w.scratch.ensureSpace(w, used, more); err != nil {
		return err
	}
	w.need = max(w.need, used+more)
	return nil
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
	w.scratch.change(func() { delete(w.scratch.open, w) })
	if w.cancel != nil {
		(*w.cancel)()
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
