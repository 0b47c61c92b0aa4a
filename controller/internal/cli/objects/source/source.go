// Package source opens the snapshot that a command's argument names: a file, or a Backup, which it downloads. It also
// reads the change log that follows a Backup, and builds the snapshot of a point in time from both.
package source

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// Options are the flags that say how a Backup and its change log are downloaded.
type Options struct {
	// Etcd is the value of --etcd.
	Etcd string

	endpoint            string
	caBundle            string
	downloadDir         string
	controllerNamespace string
}

// AddFlags adds the flags to a command.
func (o *Options) AddFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.endpoint, "endpoint", "",
		"S3 endpoint `URL` to use instead of the strategy's, such as a port-forward")
	cmd.Flags().StringVar(&o.caBundle, "ca-bundle", "",
		"PEM `file` with the store's private CA (default: $AWS_CA_BUNDLE)")
	cmd.Flags().StringVar(&o.downloadDir, "download-dir", "",
		"Keep downloaded snapshots in this `directory`, and reuse them. "+
			"They contain all Secrets of their control planes")
	cobra.CheckErr(cmd.MarkFlagDirname("download-dir"))
	cmd.Flags().StringVar(&o.controllerNamespace, "controller-namespace", "",
		"The `namespace` with the Secret of a private store and the public keys of the change log (default: "+
			defaultControllerNamespace+"; for the keys, what the base records)")
}

// Snapshot is an open snapshot file.
type Snapshot struct {
	File *os.File
	// Record has the size and the checksum that the file must have.
	Record artifact.Record
	// ControlPlanes has the names of the control planes in a Backup. It is empty for a file.
	ControlPlanes backupstrategy.ControlPlanes

	// verified means that the file's sha256 need not be checked, because this run has just written the file.
	verified bool
	// remedy is appended to the error for a file that is not valid.
	remedy string
}

// backupPrefixes may precede the name of a Backup, as in the output of "kubectl get -o name".
var backupPrefixes = []string{"backup/", "backups/", "backup.backups.cozystack.io/", "backups.backups.cozystack.io/"}

// BackupName returns the name of the Backup that an argument names, or "" if the argument names a file. It names a file
// if that file exists, or if it looks like a path, ends in ".db" or is "-".
func BackupName(arg string) string {
	if info, err := os.Stat(arg); err == nil && !info.IsDir() {
		return ""
	}
	if strings.HasSuffix(arg, ".db") {
		return ""
	}

	name := withoutBackupPrefix(arg)
	isPath := strings.Contains(filepath.ToSlash(name), "/")
	if isPath || name == "-" {
		return ""
	}
	return name
}

func withoutBackupPrefix(arg string) string {
	for _, prefix := range backupPrefixes {
		if name, ok := strings.CutPrefix(arg, prefix); ok {
			return name
		}
	}
	return arg
}

// IsFile reports whether an argument names a file, and not a Backup.
func IsFile(arg string) bool { return BackupName(arg) == "" }

// Open opens a file, or downloads a Backup. Only a Backup needs a cluster.
func (o Options) Open(ctx context.Context, env *command.Env, arg string) (*Snapshot, error) {
	if name := BackupName(arg); name != "" {
		return o.openBackup(ctx, env, name)
	}
	return openFile(arg)
}

// openFile opens a snapshot file. It refuses stdin and pipes, because a snapshot is read in random order. It checks
// for them first, because opening a pipe could block.
func openFile(path string) (*Snapshot, error) {
	info, err := os.Stat(path)
	meansStdin := path == "-" && err != nil
	isSpecialFile := err == nil && !info.Mode().IsRegular()
	if meansStdin || isSpecialFile {
		return nil, command.Errorf(command.ExitUsage,
			"%s is not a regular file. Save the snapshot to a file, and pass its path", path)
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil, command.Errorf(command.ExitNotFound, "the snapshot file %q does not exist", path)
	}

	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	// AllowBare also accepts a database that was copied from a data directory, and so lacks etcd's trailing sha256.
	return &Snapshot{File: file, Record: artifact.Record{AllowBare: true}}, nil
}

// WhileVerifying calls read, and checks the file's sha256 at the same time. The caller may use what read has found only
// if the error is nil.
func (s *Snapshot) WhileVerifying(ctx context.Context, read func() error) error {
	verified := make(chan error, 1)
	go func() {
		var err error
		if !s.verified {
			_, err = artifact.Verify(ctx, s.File, s.Record)
		}
		verified <- err
	}()
	readErr := read()

	// A corrupt file explains an error of read, so the result of the verification comes first.
	verifyErr := <-verified
	if fault.ClassOf(verifyErr) == fault.Terminal {
		return fmt.Errorf("%s is not a valid snapshot: %w%s", s.File.Name(), verifyErr, s.remedy)
	}
	if verifyErr != nil {
		return fmt.Errorf("%s: %w", s.File.Name(), verifyErr)
	}
	return readErr
}

// Close closes the file. That also deletes a download, unless it is in --download-dir.
func (s *Snapshot) Close() { _ = s.File.Close() }
