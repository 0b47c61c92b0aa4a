package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// checkEndpoint rejects an invalid --endpoint before any request.
func (o Options) checkEndpoint() error {
	if _, err := backupstrategy.CanonicalEndpoint(o.endpoint); o.endpoint != "" && err != nil {
		return command.Errorf(command.ExitUsage, "--endpoint: %w", err)
	}
	return nil
}

func (o Options) openBackup(ctx context.Context, env *command.Env, name string) (*Snapshot, error) {
	if err := o.checkEndpoint(); err != nil {
		return nil, err
	}
	c, namespace, err := env.Connect()
	if err != nil {
		return nil, fmt.Errorf("%q is not a file, and cannot be read as a Backup: %w", name, err)
	}
	b := &backupsv1alpha1.Backup{}
	if err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, b); apierrors.IsNotFound(err) {
		return nil, command.Errorf(command.ExitNotFound, "%q is neither a file nor a Backup in namespace %q. "+
			"-n is the tenant's namespace on the management cluster, not a namespace inside a control plane", name, namespace)
	} else if err != nil {
		return nil, fmt.Errorf("read Backup %q: %w", name, err)
	}
	if backupstrategy.IsReference(b) {
		return nil, command.Errorf(command.ExitUsage, "Backup %q is of a Kubernetes application, and has no snapshot of its own. "+
			"Use undelete or restore, with --dry-run to see what would return. Only the etcd's administrator can read its snapshots", name)
	}
	return o.fetch(ctx, env, c, b)
}

// fetch downloads a Backup, or opens a kept download.
func (o Options) fetch(ctx context.Context, env *command.Env, c client.Client, b *backupsv1alpha1.Backup) (_ *Snapshot, err error) {
	s := &Snapshot{ControlPlanes: controlPlanesOf(ctx, c, b)}
	if a := b.Status.Artifact; a != nil {
		s.Record = artifact.Record{SizeBytes: a.SizeBytes, Checksum: a.Checksum}
	}
	download := func(out *os.File) error {
		s.verified = true
		return o.download(ctx, env, c, b, s.Record, out)
	}
	if o.downloadDir == "" {
		s.File, err = intoTempFile(download)
	} else {
		s.remedy = ". Delete the file to download the Backup again"
		// The UID distinguishes Backups of the same name, also in different clusters.
		s.File, err = intoKeptFile(filepath.Join(o.downloadDir, fmt.Sprintf("%s_%.150s_%.8s.db", b.Namespace, b.Name, b.UID)), download)
	}
	if copies := offsite.CopiesOf(b); err != nil && len(copies) > 0 {
		return nil, fmt.Errorf("%w\nThis command reads only the primary store. BackupMirror %q has the copy %s: "+
			"download and decrypt it as in docs/guides/mirror.md, and pass the file", err, copies[0].Mirror, copies[0].Stored.Name)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// controlPlanesOf returns the control planes that a Backup lists, or else the current ones in its namespace. Without names, control planes
// can still be selected by prefix, so errors are ignored.
func controlPlanesOf(ctx context.Context, c client.Reader, b *backupsv1alpha1.Backup) []backupstrategy.ManifestControlPlane {
	controlPlanes, recorded := backupstrategy.ControlPlanesOf(b)
	current := &kamajiv1alpha1.TenantControlPlaneList{}
	if recorded || c.List(ctx, current, client.InNamespace(b.Namespace)) != nil {
		return controlPlanes
	}
	for i := range current.Items {
		p := &current.Items[i]
		controlPlanes = append(controlPlanes, backupstrategy.ManifestControlPlane{
			Namespace: p.Namespace, Name: p.Name, DataStoreSchema: kamaji.SchemaOf(p),
		})
	}
	return controlPlanes
}

// intoTempFile downloads into a file that disappears however the process ends.
func intoTempFile(download func(*os.File) error) (*os.File, error) {
	f, err := scratch.TempFile("")
	if err != nil {
		return nil, fmt.Errorf("%w. Select another directory with --download-dir", err)
	}
	if err := download(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// intoKeptFile opens an earlier download, or else downloads. The file gets its name only when it is complete.
func intoKeptFile(path string, download func(*os.File) error) (*os.File, error) {
	if f, err := os.Open(path); !errors.Is(err, os.ErrNotExist) {
		return f, err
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

// bucket is the store of a Backup.
type bucket struct {
	changelog.Bucket
	key                         string // of the Backup's snapshot
	ownEndpoint, ownCredentials bool   // the user gave them
}

func (o Options) openBucket(ctx context.Context, c client.Client, b *backupsv1alpha1.Backup) (*bucket, error) {
	endpoint, _ := backupstrategy.CanonicalEndpoint(o.endpoint) // see checkEndpoint
	object, err := locate(ctx, c, b, endpoint)
	if err != nil {
		return nil, err
	}
	config := location.StoreConfig(object.Folder(), nil, "") // setCredentials adds the credentials
	config.TrustAdvice = "pass the store's CA with --ca-bundle"
	if config.Roots, err = storeca.ReadRoots(cmp.Or(o.caBundle, os.Getenv("AWS_CA_BUNDLE"))); err != nil {
		return nil, command.Errorf(command.ExitUsage, "--ca-bundle or AWS_CA_BUNDLE: %w", err)
	}
	if err := setCredentials(ctx, c, client.ObjectKey{Namespace: b.Namespace, Name: object.CredentialsSecretName}, &config); err != nil {
		return nil, err
	}
	return &bucket{
		Bucket: s3.New(config), key: object.Key, ownEndpoint: endpoint != "", ownCredentials: config.CredentialsFrom == fromEnvironment,
	}, nil
}

// remedy returns a sentence to append to an error of the store, or "".
func (b *bucket) remedy(err error) string {
	switch {
	case errors.Is(err, store.ErrUnavailable) && !b.ownEndpoint:
		return ". If the endpoint is reachable only inside the cluster, forward a port to it and pass --endpoint http://127.0.0.1:PORT"
	case (errors.Is(err, store.ErrUnauthorized) || errors.Is(err, store.ErrForbidden)) && b.ownCredentials:
		return ". Without AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, the strategy's Secret is used"
	}
	return ""
}

func (o Options) download(
	ctx context.Context, env *command.Env, c client.Client, b *backupsv1alpha1.Backup, r artifact.Record, out *os.File,
) error {
	from, err := o.openBucket(ctx, c, b)
	if err != nil {
		return err
	}
	switch err := artifact.Download(ctx, &progress{Reader: from, env: env, backup: b.Name}, from.key, r, out); {
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("download Backup %q: %w. Select another directory with --download-dir", b.Name, err)
	case err != nil:
		return fmt.Errorf("download Backup %q: %w%s", b.Name, err, from.remedy(err))
	}
	return nil
}

// progress shows how much of an object has been read.
type progress struct {
	store.Reader
	env    *command.Env
	backup string
	size   int64
}

func (p *progress) Head(ctx context.Context, key string) (store.Info, error) {
	p.env.Progressf("Downloading Backup %s", p.backup)
	info, err := p.Reader.Head(ctx, key)
	p.size = max(info.Size, 1) // a divisor
	return info, err
}

func (p *progress) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	body, err := p.Reader.Get(ctx, key, r)
	if err != nil {
		return nil, err
	}
	return &progressBody{ReadCloser: body, progress: p, offset: r.Offset}, nil
}

type progressBody struct {
	io.ReadCloser
	progress *progress
	offset   int64
}

func (b *progressBody) Read(buffer []byte) (int, error) {
	n, err := b.ReadCloser.Read(buffer)
	p := b.progress
	before := 100 * b.offset / p.size
	b.offset += int64(n)
	if percent := 100 * b.offset / p.size; percent != before {
		p.env.Progressf("Downloading Backup %s: %d%% of %s", p.backup, percent, text.Size(p.size))
	}
	return n, err
}
