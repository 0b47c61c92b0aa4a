package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/bases"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

const defaultControllerNamespace = "cozy-etcd-system"

// EndUnverified is the warning for a log that was read without its head. The head says how far the log has been
// written, and is kept in the cluster and not in the bucket.
const EndUnverified = "The end of the change log is unverified, " +
	"because its head in the controller's namespace is missing or only administrators may read it. " +
	"All that was read has a valid signature, but later segments could have been removed from the bucket."

// AddLogFlags adds the flags that OpenLog needs besides those of AddFlags.
func (o *Options) AddLogFlags(env *command.Env, cmd *cobra.Command) {
	env.AddEtcdFlag(cmd, &o.Etcd)
}

// Log reads the change logs of one etcd.
type Log struct {
	*bases.Set

	options Options
	env     *command.Env
	// downloads has the open snapshots by the name of their Backup.
	downloads map[string]*Snapshot
}

// OpenLog reads the etcd's Backups. It makes no request to the store. controlPlane is the value of
// --control-plane, which decides among several etcds.
func (o Options) OpenLog(ctx context.Context, env *command.Env, controlPlane string) (*Log, error) {
	if err := o.checkEndpoint(); err != nil {
		return nil, err
	}
	c, namespace, err := env.Connect()
	if err != nil {
		return nil, err
	}
	etcd, err := command.FindEtcdOf(ctx, c, namespace, o.Etcd, controlPlane)
	if err != nil {
		return nil, err
	}
	set, err := bases.Load(ctx, env, etcd)
	if err != nil {
		return nil, err
	}
	return &Log{Set: set, options: o, env: env, downloads: map[string]*Snapshot{}}, nil
}

// Close closes the downloaded Backups.
func (l *Log) Close() {
	for _, s := range l.downloads {
		s.Close()
	}
}

// Download returns a Backup's snapshot, which stays open until Close. It downloads each Backup only once.
func (l *Log) Download(ctx context.Context, backup *backupsv1alpha1.Backup) (*Snapshot, error) {
	if snapshot := l.downloads[backup.Name]; snapshot != nil {
		return snapshot, nil
	}
	snapshot, err := l.options.fetch(ctx, l.env, l.Client, backup)
	if err != nil {
		return nil, err
	}
	l.downloads[backup.Name] = snapshot
	return snapshot, nil
}

// ControlPlanes returns the names and prefixes of the control planes in a Backup, as far as they are known.
func (l *Log) ControlPlanes(ctx context.Context, b *backupsv1alpha1.Backup) backupstrategy.ControlPlanes {
	return controlPlanesOf(ctx, l.Client, b)
}

// Reader reads the change log that follows one base.
type Reader struct {
	Backup *backupsv1alpha1.Backup

	log    *Log
	bucket *backupBucket
	// stored is the log in the bucket. Its Head is nil if the cluster has none, or if the user may not read it. Tenants
	// may not.
	stored changelog.Log
}

// From finds the change log that follows a Backup, without downloading the snapshot. It verifies the signed record
// that makes the Backup a base, and reads the log's head if the user may.
func (l *Log) From(ctx context.Context, backup *backupsv1alpha1.Backup) (*Reader, error) {
	recorded, _ := changelogstate.BaseOf(backup)
	controllerNamespace := cmp.Or(l.options.controllerNamespace, recorded.Controller, defaultControllerNamespace)
	keys, err := l.trustedKeys(ctx, controllerNamespace)
	if err != nil {
		return nil, err
	}
	bucket, err := l.options.openBucket(ctx, l.Client, backup)
	if err != nil {
		return nil, err
	}
	reader := &Reader{Backup: backup, log: l, bucket: bucket}

	checksum := ""
	if backup.Status.Artifact != nil {
		checksum = backup.Status.Artifact.Checksum
	}
	archive := changelog.Beside(bucket.Bucket, bucket.snapshotKey)
	reader.stored, err = changelog.Open(ctx, archive, keys, backup.Namespace, checksum)
	if err != nil {
		return nil, reader.explain(err)
	}

	// If the user may not read the state, it is empty, and the log is read without its head.
	state, _, err := changelogstate.Get(ctx, l.Client, controllerNamespace, backup.Namespace, backup.Spec.ApplicationRef.Name)
	if err != nil && !apierrors.IsForbidden(err) {
		return nil, fmt.Errorf("read the head of the change log: %w", err)
	}
	reader.stored.Head = state.Head(reader.Base().LogID)
	return reader, nil
}

// Base returns the signed record in the bucket that makes the Backup a base.
func (r *Reader) Base() changelog.Base {
	return r.stored.Base
}

// trustedKeys returns the public keys with which the signatures in a change log are checked.
func (l *Log) trustedKeys(ctx context.Context, controllerNamespace string) (changelog.Keys, error) {
	keys, err := changelogstate.TrustedKeys(ctx, l.Client, controllerNamespace)
	if err != nil {
		return nil, fmt.Errorf("read the public keys of the change log: %w", err)
	}
	if len(keys) == 0 {
		return nil, command.Errorf(command.ExitNotFound,
			"the change log cannot be verified: ConfigMap %s/%s has no public keys. "+
				"Pass the controller's namespace with --controller-namespace",
			controllerNamespace, changelogstate.KeysConfigMap)
	}
	return keys, nil
}

// explain adds the Backup's name, a remedy and the exit code to an error from reading the log.
func (r *Reader) explain(err error) error {
	code := command.ExitError
	if errors.Is(err, changelog.ErrUnreachable) {
		code = command.ExitNotFound
	}
	return command.Errorf(code, "read the change log after Backup %q: %w%s", r.Backup.Name, err, r.bucket.remedy(err))
}

// Read calls visit for each verified revision from the base to the target. A revision is valid only during that call.
func (r *Reader) Read(
	ctx context.Context, target changelog.Target, visit func(changelog.Revision) error,
) (changelog.Point, error) {
	r.log.env.Progressf("Reading the change log after Backup %s", r.Backup.Name)
	point, err := r.stored.Read(ctx, target, visit)
	if err != nil {
		return point, r.explain(err)
	}
	return point, nil
}

// End returns the revision and the time at which the log ends. It reads only the last segment.
func (r *Reader) End(ctx context.Context) (changelog.Point, error) {
	return r.stored.End(ctx)
}

// At builds the snapshot of a target, by applying the log to the base. The caller must close the result.
func (r *Reader) At(ctx context.Context, target changelog.Target) (*Snapshot, changelog.Point, error) {
	return r.Observing(ctx, target, func(changelog.Revision) {})
}

// Observing is like At, and also shows each revision after the base to observe.
func (r *Reader) Observing(
	ctx context.Context, target changelog.Target, observe func(changelog.Revision),
) (*Snapshot, changelog.Point, error) {
	base, err := r.log.Download(ctx, r.Backup)
	if err != nil {
		return nil, changelog.Point{}, err
	}
	// The base is verified completely before the log is applied to it.
	readNothing := func() error { return nil }
	if err := base.WhileVerifying(ctx, readNothing); err != nil {
		return nil, changelog.Point{}, err
	}

	out, err := scratch.TempFile(systemTempDir)
	if err != nil {
		return nil, changelog.Point{}, err
	}
	readLog := func(visit func(changelog.Revision) error) (changelog.Point, error) {
		return r.Read(ctx, target, func(revision changelog.Revision) error {
			observe(revision)
			return visit(revision)
		})
	}
	result, err := overlay.Write(ctx, out, base.File, readLog, overlay.Options{SpillDir: os.TempDir()})
	if err != nil {
		return nil, changelog.Point{}, errors.Join(err, out.Close())
	}
	return &Snapshot{File: out, ControlPlanes: base.ControlPlanes, verified: true}, result.Point, nil
}
