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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/bases"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

const defaultControllerNamespace = "cozy-etcd-system"

// EndUnverified says what it means that a log was read without its head.
const EndUnverified = "The end of the change log is unverified, because its head in the controller's namespace is missing or only " +
	"administrators may read it. All that was read has a valid signature, but later segments could have been removed from the bucket."

// AddLogFlags adds the flags that OpenLog needs in addition.
func (o *Options) AddLogFlags(env *command.Env, cmd *cobra.Command) {
	env.AddEtcdFlag(cmd, &o.Etcd)
	cmd.Flags().StringVar(&o.controllerNamespace, "controller-namespace", "",
		"The `namespace` with the public keys of the change log (default: what the base records, or "+defaultControllerNamespace+")")
}

// Log reads the change logs of one etcd.
type Log struct {
	*bases.Set

	options   Options
	env       *command.Env
	downloads map[string]*Snapshot // by Backup
}

// OpenLog reads the etcd's Backups. It makes no request to the store.
func (o Options) OpenLog(ctx context.Context, env *command.Env) (*Log, error) {
	if err := o.checkEndpoint(); err != nil {
		return nil, err
	}
	set, err := bases.Load(ctx, env, o.Etcd)
	return &Log{Set: set, options: o, env: env, downloads: map[string]*Snapshot{}}, err
}

// Close closes the downloaded Backups.
func (l *Log) Close() {
	for _, s := range l.downloads {
		s.Close()
	}
}

// Download returns a Backup's snapshot, which stays open until Close. It downloads each Backup once.
func (l *Log) Download(ctx context.Context, b *backupsv1alpha1.Backup) (*Snapshot, error) {
	if l.downloads[b.Name] == nil {
		s, err := l.options.fetch(ctx, l.env, l.Client, b)
		if err != nil {
			return nil, err
		}
		l.downloads[b.Name] = s
	}
	return l.downloads[b.Name], nil
}

// ControlPlanes returns the control planes that a Backup knows by name.
func (l *Log) ControlPlanes(ctx context.Context, b *backupsv1alpha1.Backup) []backupstrategy.ManifestControlPlane {
	return controlPlanesOf(ctx, l.Client, b)
}

// Reader reads the change log that follows one base.
type Reader struct {
	Backup *backupsv1alpha1.Backup
	// Base is the Backup's signed record.
	Base changelog.Base

	log     *Log
	bucket  *bucket
	archive changelog.Archive
	keys    changelog.Keys
	head    *changelog.Head // nil for a tenant
}

// From finds the change log that follows a Backup, without downloading the snapshot.
func (l *Log) From(ctx context.Context, b *backupsv1alpha1.Backup) (*Reader, error) {
	recorded, _ := logstate.BaseOf(b)
	controller := cmp.Or(l.options.controllerNamespace, recorded.Controller, defaultControllerNamespace)
	keys, err := logstate.TrustedKeys(ctx, l.Client, controller)
	if err != nil {
		return nil, fmt.Errorf("read the public keys of the change log: %w", err)
	}
	if len(keys) == 0 {
		return nil, command.Errorf(command.ExitNotFound, "the change log cannot be verified: ConfigMap %s/%s has no public keys. "+
			"Pass the controller's namespace with --controller-namespace", controller, logstate.KeysConfigMap)
	}
	r := &Reader{Backup: b, log: l, keys: keys}
	if r.bucket, err = l.options.openBucket(ctx, l.Client, b); err != nil {
		return nil, err
	}
	r.archive = changelog.Beside(r.bucket.Bucket, r.bucket.key)
	checksum := cmp.Or(b.Status.Artifact, &backupsv1alpha1.BackupArtifact{}).Checksum
	if r.Base, err = changelog.FindBase(ctx, r.archive, keys, b.Namespace, checksum); err != nil {
		return nil, r.explain(err)
	}
	state, _, err := logstate.Get(ctx, l.Client, controller, b.Namespace, b.Spec.ApplicationRef.Name)
	if err != nil && !apierrors.IsForbidden(err) {
		return nil, fmt.Errorf("read the head of the change log: %w", err)
	}
	if log, found := state.Log(r.Base.LogID); found {
		r.head = &log.Head
	}
	return r, nil
}

func (r *Reader) explain(err error) error {
	code := command.ExitError
	if errors.Is(err, changelog.ErrUnreachable) {
		code = command.ExitFailed
	}
	return command.Errorf(code, "read the change log after Backup %q: %w%s", r.Backup.Name, err, r.bucket.remedy(err))
}

// Read calls each for the verified revisions from the base to the target. They are valid only during the call.
func (r *Reader) Read(ctx context.Context, target changelog.Target, each func(changelog.Revision) error) (changelog.Point, error) {
	r.log.env.Progressf("Reading the change log after Backup %s", r.Backup.Name)
	point, err := changelog.Read(ctx, r.archive, r.keys, r.Backup.Namespace, r.Base, r.head, target, each)
	if err != nil {
		return point, r.explain(err)
	}
	return point, nil
}

// End returns the revision and the time at which the log ends, from its last segment.
func (r *Reader) End(ctx context.Context) (changelog.Point, error) {
	return changelog.End(ctx, r.archive, r.keys, r.Backup.Namespace, r.Base, r.head)
}

// At applies the log to the base. The caller must close the result.
func (r *Reader) At(ctx context.Context, target changelog.Target) (*Snapshot, changelog.Point, error) {
	base, err := r.log.Download(ctx, r.Backup)
	if err != nil {
		return nil, changelog.Point{}, err
	}
	if err := base.WhileVerifying(ctx, func() error { return nil }); err != nil {
		return nil, changelog.Point{}, err
	}
	out, err := scratch.TempFile("")
	if err != nil {
		return nil, changelog.Point{}, err
	}
	log := func(each func(changelog.Revision) error) (changelog.Point, error) { return r.Read(ctx, target, each) }
	result, err := overlay.Write(ctx, out, base.File, log, overlay.Options{SpillDir: os.TempDir()})
	if err != nil {
		return nil, changelog.Point{}, errors.Join(err, out.Close())
	}
	return &Snapshot{File: out, ControlPlanes: base.ControlPlanes, verified: true}, result.Point, nil
}
