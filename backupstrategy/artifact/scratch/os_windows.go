package scratch

import (
	"cmp"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// TempFile creates a file that disappears when it is closed or the process dies. An empty dir means the user's
// temporary directory.
func TempFile(dir string) (*os.File, error) {
	path := filepath.Join(cmp.Or(dir, os.TempDir()), tempPrefix+rand.Text())
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0o600)
	if err != nil {
		return nil, Failed(err)
	}
	return f, nil
}

// Duplicate returns a second handle of an open file. Closing one leaves the other open.
func Duplicate(f *os.File) (*os.File, error) {
	var handle windows.Handle
	self := windows.CurrentProcess()
	source := windows.Handle(f.Fd())
	err := windows.DuplicateHandle(self, source, self, &handle, 0, false, windows.DUPLICATE_SAME_ACCESS)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(handle), f.Name()), nil
}

// Only the controller uses a Folder, and it does not run on Windows.

func tryLock(*os.File) error { return errors.ErrUnsupported }

func freeBytes(string) (int64, error) { return 0, errors.ErrUnsupported }
