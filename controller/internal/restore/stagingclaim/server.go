package stagingclaim

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
)

// Command is the subcommand of the controller's binary that a writer runs.
const Command = "receive-snapshot"

var program = helperpod.Server{Command: Command, DirFlag: "dir", Purpose: "a restore", CPURequest: "50m"}

// The controller sends the snapshot in a PUT request, with its checksum in a header.
const (
	snapshotURLPath = "/snapshot"
	checksumHeader  = "Snapshot-Checksum"
)

// Run runs Command with its arguments. In the init container, it creates the writer's key. Otherwise it receives
// snapshots until the context ends.
func Run(ctx context.Context, args []string) error {
	return program.Run(ctx, args, newHandler)
}

func newHandler(dir string) http.Handler {
	var storing sync.Mutex
	mux := http.NewServeMux()
	mux.HandleFunc("PUT "+snapshotURLPath, func(w http.ResponseWriter, r *http.Request) {
		storing.Lock()
		defer storing.Unlock()

		switch err := store(dir, r.Body, r.Header.Get(checksumHeader)); {
		case errors.Is(err, syscall.ENOSPC):
			http.Error(w, err.Error(), http.StatusInsufficientStorage)
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return mux
}

// store replaces the snapshot in a directory. The file gets its name only when it is complete and on disk, because the
// operator restores it without checking its hash.
func store(dir string, snapshot io.Reader, checksum string) error {
	final := filepath.Join(dir, backupsv1alpha1.StagedFile)
	partial := final + ".partial"
	// The volume may be too small for two snapshots.
	if err := os.RemoveAll(final); err != nil {
		return err
	}

	file, err := os.Create(partial)
	if err != nil {
		return err
	}
	hash := sha256.New()
	_, err = io.CopyBuffer(io.MultiWriter(file, hash), snapshot, make([]byte, 1<<20))
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if received := "sha256:" + hex.EncodeToString(hash.Sum(nil)); received != checksum {
		return fmt.Errorf("the snapshot has the checksum %s, but %s was announced", received, checksum)
	}

	if err := os.Rename(partial, final); err != nil {
		return err
	}
	directory, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(directory.Sync(), directory.Close())
}
