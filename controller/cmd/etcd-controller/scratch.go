package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// newVerifier opens the scratch directory and deletes the files that a previous process left there.
func (w *wiring) newVerifier() (*verifier.Verifier, error) {
	// The scratch directory allows any number of users, because the queue limits the workers.
	folder, err := scratch.New(w.scratchDir, w.scratchLimit, math.MaxInt)
	if err != nil {
		return nil, fmt.Errorf("--scratch-dir: %w", err)
	}
	queue, err := w.newQueue(worker.Environment{
		Scratch:           folder,
		Tools:             artifact.Tools{Dir: cmp.Or(w.etcdutlDir, etcdutlDir())},
		TestRestoreMemory: childMemory(),
	})
	if err != nil {
		return nil, err
	}
	return &verifier.Verifier{
		Reader: w.Uncached, CABundle: w.storeCA.PEM(), Credentials: w.copier,
		Workers:   queue,
		Mirrors:   mirroring.Opener{Reader: w.Uncached, Namespace: w.namespace},
		Namespace: w.namespace,
	}, nil
}

// etcdutlDir returns the first default directory that contains an etcdutl, or else the program's directory. A missing
// binary is reported when a restore needs it.
func etcdutlDir() string {
	bin, _ := filepath.Abs("bin") // The path must be absolute, because the tools run in another directory.
	program, err := os.Executable()
	if err != nil {
		return bin
	}
	programDir := filepath.Dir(program)
	for _, dir := range []string{programDir, filepath.Join(programDir, "bin"), bin} {
		if found, _ := filepath.Glob(filepath.Join(dir, "etcdutl-*")); len(found) > 0 {
			return dir
		}
	}
	return programDir
}
