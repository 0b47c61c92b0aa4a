// Package source opens the snapshot that a command's argument names: a file, or a Backup, which it downloads.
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

// Options are the flags that say how a Backup is downloaded.
type Options struct {
	endpoint, caBundle, downloadDir string
	// Etcd is the value of --etcd.
	Etcd                string
	controllerNamespace string
}

// AddFlags adds the flags to a command.
func (o *Options) AddFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.endpoint, "endpoint", "", "S3 endpoint `URL` to use instead of the strategy's, such as a port-forward")
	cmd.Flags().StringVar(&o.caBundle, "ca-bundle", "", "PEM `file` with the store's private CA (default: $AWS_CA_BUNDLE)")
	cmd.Flags().StringVar(&o.downloadDir, "download-dir", "",
		"Keep downloaded snapshots in this `directory`, and reuse them. They contain all Secrets of their control planes")
	cobra.CheckErr(cmd.MarkFlagDirname("download-dir"))
}

// Snapshot is an open snapshot.
type Snapshot struct {
	File *os.File
	// Record is what the file must match.
	Record artifact.Record
	// ControlPlanes are those that a Backup knows by name.
	ControlPlanes []backupstrategy.ManifestControlPlane

	verified bool
	remedy   string // for a file that is not valid
}

// backupPrefixes may precede the name of a Backup, as in the output of "kubectl get -o name".
var backupPrefixes = []string{"backup/", "backups/", "backup.backups.cozystack.io/", "backups.backups.cozystack.io/"}

// BackupName returns the Backup that an argument names, or "" for a file: one that exists, a path, or a name that ends in ".db".
func BackupName(arg string) string {
	if info, err := os.Stat(arg); err == nil && !info.IsDir() {
		return ""
	}
	for _, prefix := range backupPrefixes {
		if name, ok := strings.CutPrefix(arg, prefix); ok && !strings.HasSuffix(name, ".db") {
			arg = name
			break
		}
	}
	if arg == "-" || strings.Contains(filepath.ToSlash(arg), "/") || strings.HasSuffix(arg, ".db") {
		return ""
	}
	return arg
}

// IsFile reports whether an argument names a file, and not a Backup.
func IsFile(arg string) bool { return BackupName(arg) == "" }

// Open opens a file, or downloads a Backup. Only the latter needs a cluster.
func (o Options) Open(ctx context.Context, env *command.Env, arg string) (*Snapshot, error) {
	if name := BackupName(arg); name != "" {
		return o.openBackup(ctx, env, name)
	}
	// Opening a pipe could block, and a snapshot is read in random order.
	info, err := os.Stat(arg)
	switch {
	case arg == "-" && err != nil, err == nil && !info.Mode().IsRegular():
		return nil, command.Errorf(command.ExitUsage, "%s is not a regular file. Save the snapshot to a file, and pass its path", arg)
	case errors.Is(err, os.ErrNotExist):
		return nil, command.Errorf(command.ExitNotFound, "the snapshot file %q does not exist", arg)
	}
	f, err := os.Open(arg)
	if err != nil {
		return nil, err
	}
	return &Snapshot{File: f, Record: artifact.Record{AllowBare: true}}, nil
}

// WhileVerifying calls read, and meanwhile checks the file's sha256. What read has found may be used only if the error is nil.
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
	if err := <-verified; fault.ClassOf(err) == fault.Terminal {
		return fmt.Errorf("%s is not a valid snapshot: %w%s", s.File.Name(), err, s.remedy)
	} else if err != nil {
		return fmt.Errorf("%s: %w", s.File.Name(), err)
	}
	return readErr
}

// Close closes the file. That removes a download, unless it is kept.
func (s *Snapshot) Close() { _ = s.File.Close() }
