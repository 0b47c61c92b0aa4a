// Package scratch manages the folder in which snapshots are unpacked. Each task gets a workspace, which is a subfolder
// with reserved disk space. A slot is one of the limited number of workspaces that may be active at a time. The package
// also cleans up after a crash.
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

// New initializes a folder. The limit applies to the total size of all files; 0 means unlimited. Up to parallel
// workspaces, at least 1, are active at a time. New removes the workspaces that a dead process left behind. It leaves
// alone those that a process still has locked.
func New(dir string, limit int64, parallel int) (*Folder, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, Failed(err)
	}

	leftovers, err := filepath.Glob(filepath.Join(dir, workspacePattern))
	if err != nil {
		return nil, err
	}

	for _, old := range leftovers {
		removeIfUnused(old)
	}
	return &Folder{
		dir:     dir,
		limit:   limit,
		slots:   max(parallel, 1),
		open:    map[*Workspace]struct{}{},
		changed: make(chan struct{}),
	}, nil
}

// Open waits for a slot and for need bytes of space, and then creates a workspace.
func (f *Folder) Open(ctx context.Context, need int64) (*Workspace, error) {
	for {
		w, changed, err := f.tryOpen(need)
		mustWait := changed != nil
		if !mustWait {
			return w, err
		}
		if err := Await(ctx, changed); err != nil {
			return nil, err
		}
	}
}

// tryOpen creates a workspace without waiting. If it fails only because other workspaces hold the slots or the space,
// it returns a channel together with the error. The channel is closed when another try may succeed.
func (f *Folder) tryOpen(need int64) (*Workspace, <-chan struct{}, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	active := 0
	for w := range f.open {
		if w.active {
			active++
		}
	}

	err := f.ensureSpaceForNew(need)
	if err == nil && active >= f.slots {
		err = errNoSlot
	}
	if errors.Is(err, errNoSlot) || errors.Is(err, errInUse) {
		return nil, f.changed, err
	}
	if err != nil {
		return nil, nil, err
	}

	w := &Workspace{folder: f, need: need, active: true}
	if err := w.create(); err != nil {
		return nil, nil, Failed(err)
	}

	f.open[w] = struct{}{}
	return w, nil, nil
}

// Workspace is the folder of one artifact.
type Workspace struct {
	Dir    string
	folder *Folder
	lock   *os.File

	// The Folder's lock guards these fields.
	active bool  // whether the workspace holds a slot
	need   int64 // expected maximum size
}

// create makes the workspace's directory, and locks a file in it so that New does not remove it as unused.
func (w *Workspace) create() (err error) {
	w.Dir, err = os.MkdirTemp(w.folder.dir, workspacePattern)
	if err != nil {
		return err
	}

	w.lock, err = os.OpenFile(w.Path(lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		_ = os.RemoveAll(w.Dir)
		return err
	}
	if err := tryLock(w.lock); err != nil {
		_ = w.lock.Close()
		_ = os.RemoveAll(w.Dir)
		return err
	}
	return nil
}

// Need reserves space for more bytes. The limit applies to the existing files and the new bytes together.
func (w *Workspace) Need(more int64) error {
	w.folder.mu.Lock()
	defer w.folder.mu.Unlock()
	used, err := dirSize(w.Dir)
	if err != nil {
		return Failed(err)
	}
	if err := w.folder.ensureSpace(w, used, more); err != nil {
		return err
	}

	w.need = max(w.need, used+more)
	return nil
}

// dirSize returns the size of all files under a directory. It skips a file that disappears during the walk. That can
// happen because usageOfOthers measures workspaces while their tasks are still running.
func dirSize(dir string) (total int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return ignoreNotExist(err)
		}
		if !entry.Type().IsRegular() {
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return ignoreNotExist(err)
		}
		total += info.Size()
		return nil
	})
	return total, err
}

func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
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
	w.folder.releaseAndWake(func() { delete(w.folder.open, w) })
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

// Failed wraps a file system error, and recognizes a full volume. All such errors are terminal, because only this
// process uses the folder. It returns nil for nil.
func Failed(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall, "scratch space ran out: %w", err)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonScratchUnusable, "scratch space cannot be used: %w", err)
}
