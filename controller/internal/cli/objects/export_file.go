package objects

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// newFile is a file with mode 0600 that gets its name only when it is complete, and never replaces another file.
type newFile struct {
	*os.File
	path string
}

// createNewFile fails at once if the path is taken, or its directory is not writable.
func createNewFile(path string) (*newFile, error) {
	if _, err := os.Lstat(path); err == nil {
		return nil, fileExists(path)
	}
	partial, err := os.CreateTemp(filepath.Dir(path), "cozy-etcd-export.partial-")
	if err != nil {
		return nil, fmt.Errorf("--file %s: %w", path, err)
	}
	return &newFile{File: partial, path: path}, nil
}

// commit gives the file its name. Unlike a rename, a link fails if that name has been taken meanwhile.
func (f *newFile) commit() error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", f.path, err)
	}
	err := os.Link(f.Name(), f.path)
	if errors.Is(err, os.ErrExist) {
		return fileExists(f.path)
	}
	if err != nil {
		return fmt.Errorf("--file: %w. Choose a path on a file system that has hard links", err)
	}
	return nil
}

// close removes the temporary name, and with it the file unless that was committed.
func (f *newFile) close() {
	_ = f.Close()
	_ = os.Remove(f.Name())
}

func fileExists(path string) error {
	return command.Errorf(command.ExitFailed, "%s exists, and is not overwritten. Set --file to a new file", path)
}
