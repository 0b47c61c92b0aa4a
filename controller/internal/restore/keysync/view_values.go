package keysync

import (
	"errors"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

const (
	// maxViewFileBytes limits the scratch space of one view. Each write to a key counts, because the file only grows.
	maxViewFileBytes = 256 << 20
	// viewFileStep is how much scratch space is reserved ahead of its use.
	viewFileStep = 4 << 20
)

// valueFile keeps the values of a view in the controller's scratch space. It can be read during a call of add.
type valueFile struct {
	space          *scratch.Workspace
	file           *os.File
	size, reserved int64
}

// storedValue is the position of a value in a valueFile.
type storedValue struct {
	at   int64
	size int
}

// newValueFile takes the workspace over.
func newValueFile(space *scratch.Workspace) (*valueFile, error) {
	file, err := os.OpenFile(space.Path("live-values"), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, errors.Join(err, space.Close())
	}
	return &valueFile{space: space, file: file}, nil
}

func (f *valueFile) add(value []byte) (storedValue, error) {
	end := f.size + int64(len(value))
	if end > maxViewFileBytes {
		return storedValue{}, errTooManyDifferences
	}
	if end > f.reserved {
		f.reserved = end + viewFileStep
		if err := f.space.Need(f.reserved - f.size); err != nil {
			return storedValue{}, err
		}
	}
	if _, err := f.file.WriteAt(value, f.size); err != nil {
		return storedValue{}, err
	}

	stored := storedValue{at: f.size, size: len(value)}
	f.size = end
	return stored, nil
}

func (f *valueFile) read(stored storedValue) ([]byte, error) {
	value := make([]byte, stored.size)
	_, err := f.file.ReadAt(value, stored.at)
	return value, err
}

// remove deletes the file. It is safe to call more than once, and on nil.
func (f *valueFile) remove() error {
	if f == nil {
		return nil
	}
	_ = f.file.Close()
	return f.space.Close()
}
