package source

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// systemTempDir makes scratch.TempFile use the default directory for temporary files.
const systemTempDir = ""

// checkEndpoint rejects an invalid --endpoint before any request is made.
func (o Options) checkEndpoint() error {
	if o.endpoint == "" {
		return nil
	}
	if _, err := backupstrategy.CanonicalEndpoint(o.endpoint); err != nil {
		return command.Errorf(command.ExitUsage, "--endpoint: %w", err)
	}
	return nil
}

// openBackup reads the Backup with this name, and downloads its snapshot.
func (o Options) openBackup(ctx context.Context, env *command.Env, name string) (*Snapshot, error) {
	if err := o.checkEndpoint(); err != nil {
		return nil, err
	}
	c, namespace, err := env.Connect()
	if err != nil {
		return nil, fmt.Errorf("%q is not a file, and cannot be read as a Backup: %w", name, err)
	}
	backup, err := ReadBackup(ctx, c, hint.NewScope(env.Flags, namespace), name)
	if err != nil {
		return nil, err
	}
	return o.fetch(ctx, env, c, backup)
}

// ReadBackup returns a Backup that has a snapshot of its own, from the namespace of hints.
func ReadBackup(ctx context.Context, c client.Reader, hints hint.Scope, name string) (*backupsv1alpha1.Backup, error) {
	namespace := hints.Namespace
	backup := &backupsv1alpha1.Backup{}
	err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, backup)
	if apierrors.IsNotFound(err) {
		return nil, command.Errorf(command.ExitNotFound, "%q is neither a file nor a Backup in namespace %q. "+
			"-n is the tenant's namespace on the management cluster, not a namespace inside a control plane",
			name, namespace)
	}
	if err != nil {
		return nil, fmt.Errorf("read Backup %q: %w", name, err)
	}

	if err := command.RefuseCozystackBackup(backup, hints); err != nil {
		return nil, err
	}
	if err := command.RefuseReference(backup, hints); err != nil {
		return nil, err
	}
	return backup, nil
}

// fetch downloads the snapshot of a Backup, or opens an earlier download in --download-dir.
func (o Options) fetch(
	ctx context.Context, env *command.Env, c client.Client, backup *backupsv1alpha1.Backup,
) (*Snapshot, error) {
	snapshot := &Snapshot{ControlPlanes: controlPlanesOf(ctx, c, backup)}
	if stored := backup.Status.Artifact; stored != nil {
		snapshot.Record = artifact.Record{SizeBytes: stored.SizeBytes, Checksum: stored.Checksum}
	}
	download := func(out *os.File) error {
		// A download checks the checksum itself. Only a file from an earlier run must still be verified.
		snapshot.verified = true
		return o.download(ctx, env, c, backup, snapshot.Record, out)
	}

	var err error
	if o.downloadDir == "" {
		snapshot.File, err = intoTempFile(download)
	} else {
		snapshot.remedy = ". Delete the file to download the Backup again"
		snapshot.File, err = intoKeptFile(filepath.Join(o.downloadDir, keptFileName(backup)), download)
	}
	if err != nil {
		return nil, withMirrorAdvice(err, backup)
	}
	return snapshot, nil
}

// keptFileName names the file of a Backup in --download-dir. The UID distinguishes Backups of the same name, even in
// different clusters. The name and the UID are shortened, because the length of a file name is limited.
func keptFileName(backup *backupsv1alpha1.Backup) string {
	return fmt.Sprintf("%s_%.150s_%.8s.db", backup.Namespace, backup.Name, backup.UID)
}

// withMirrorAdvice extends the error of a download with the location of a copy, if a mirror has one.
func withMirrorAdvice(err error, backup *backupsv1alpha1.Backup) error {
	copies := mirroring.CopiesOf(backup)
	if len(copies) == 0 {
		return err
	}
	return fmt.Errorf("%w\nThis command reads only the primary store. BackupMirror %q has the copy %s: "+
		"download and decrypt it as in %s, and pass the file",
		err, copies[0].Mirror, copies[0].Stored.Name, manual.DecryptCopy)
}

// controlPlanesOf returns the control planes that a Backup lists, or else those that are in its namespace now. It
// ignores errors, because a user can still select a nameless control plane by its prefix.
func controlPlanesOf(
	ctx context.Context, c client.Reader, backup *backupsv1alpha1.Backup,
) backupstrategy.ControlPlanes {
	controlPlanes := backupstrategy.ControlPlanesIn(backup)
	if controlPlanes.Recorded() {
		return controlPlanes
	}

	current := &kamajiv1alpha1.TenantControlPlaneList{}
	if err := c.List(ctx, current, client.InNamespace(backup.Namespace)); err != nil {
		return controlPlanes
	}
	for i := range current.Items {
		controlPlane := &current.Items[i]
		controlPlanes = append(controlPlanes, backupstrategy.ManifestControlPlane{
			Namespace:       controlPlane.Namespace,
			Name:            controlPlane.Name,
			DataStoreSchema: kamaji.SchemaOf(controlPlane),
		})
	}
	return controlPlanes
}

// intoTempFile downloads into a file that disappears however the process ends.
func intoTempFile(download func(*os.File) error) (*os.File, error) {
	f, err := scratch.TempFile(systemTempDir)
	if err != nil {
		return nil, fmt.Errorf("%w. Select another directory with --download-dir", err)
	}
	if err := download(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// intoKeptFile opens an earlier download at the path, or else downloads to that path. The file gets its name only when
// it is complete.
func intoKeptFile(path string, download func(*os.File) error) (*os.File, error) {
	earlier, err := os.Open(path)
	if err == nil {
		return earlier, nil
	}
	if !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}

	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("--download-dir: %w", err)
	}
	partial, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".partial-")
	if err != nil {
		return nil, fmt.Errorf("--download-dir: %w", err)
	}
	defer func() { _ = os.Remove(partial.Name()) }()

	if err := errors.Join(download(partial), partial.Close()); err != nil {
		return nil, err
	}
	if err := os.Rename(partial.Name(), path); err != nil {
		return nil, fmt.Errorf("--download-dir: %w", err)
	}
	return os.Open(path)
}

// download writes the snapshot of a Backup to out, and checks it against the expected size and checksum.
func (o Options) download(
	ctx context.Context, env *command.Env, c client.Client, backup *backupsv1alpha1.Backup,
	expected artifact.Record, out *os.File,
) error {
	bucket, err := o.openBucket(ctx, c, backup)
	if err != nil {
		return err
	}

	reader := &progressReader{Reader: bucket, env: env, backup: backup.Name}
	err = artifact.Download(ctx, reader, bucket.snapshotKey, expected, out)
	if errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("download Backup %q: %w. Select another directory with --download-dir", backup.Name, err)
	}
	if err != nil {
		return fmt.Errorf("download Backup %q: %w%s", backup.Name, err, bucket.remedy(err))
	}
	return nil
}
