package process

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestMain also acts as the child process, which writes 100 bytes at three offsets of a file.
func TestMain(m *testing.M) {
	name := os.Getenv("WRITE_TO")
	if name == "" {
		os.Exit(m.Run())
	}
	file, err := os.Create(name)
	if err != nil {
		panic(err)
	}
	for _, offset := range []int64{0, 1000, 50} {
		_, err := file.WriteAt(make([]byte, 100), offset)
		fmt.Println(offset, err)
	}
}

func TestChildGetsENOSPCBeyondItsFreeSpace(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	dir := t.TempDir()
	child, err := Start(t.Context(), Spec{
		Name:      "writer",
		Path:      self,
		Dir:       dir,
		Env:       []string{"WRITE_TO=data"},
		FreeSpace: func() int64 { return 500 },
	})
	require.NoError(t, err)
	require.NoError(t, child.Err())
	require.Equal(t, "0 <nil>\n1000 write data: no space left on device\n50 <nil>", child.LogTail(1000))

	own, err := os.Create(filepath.Join(dir, "own"))
	require.NoError(t, err)
	require.NoError(t, own.Truncate(1000), "the parent is not limited")
	require.NoError(t, own.Close())
}
