package importer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// maxNameInBackup keeps the name of a file's Backup within the length of a label's value.
const maxNameInBackup = 40

// ErrUnfinished means that an Upload may have left its Backup in phase Pending, with some of its objects.
var ErrUnfinished = errors.New("the import is unfinished")

// Upload is the import of a File into the store of an etcd.
type Upload struct {
	// Backup is what Run creates.
	Backup *backupsv1alpha1.Backup
	// Object is where Run stores the file.
	Object backupstrategy.S3Object

	client client.Client
	file   *File
}

// PlanUpload checks that a file can get a Backup of a BackupClass, and writes nothing. The client must be uncached.
func PlanUpload(ctx context.Context, c client.Client, file *File, etcd client.ObjectKey, class string) (*Upload, error) {
	destinations, err := LoadDestinations(ctx, c, class)
	if err != nil {
		return nil, err
	}
	namespace := &corev1.Namespace{}
	if destinations.Private() {
		if err := c.Get(ctx, client.ObjectKey{Name: etcd.Namespace}, namespace); err != nil {
			return nil, fmt.Errorf("read namespace %q: %w", etcd.Namespace, err)
		}
	}
	backup, err := file.newBackup(etcd, destinations, string(namespace.UID))
	if err != nil {
		return nil, err
	}
	// Nothing is uploaded that the controller would refuse to delete.
	source, err := location.Resolver{Client: c, Reader: deps.Uncached{Reader: c}}.Removable(ctx, backup)
	if err != nil {
		return nil, err
	}

	existing := &backupsv1alpha1.Backup{}
	if err := c.Get(ctx, client.ObjectKeyFromObject(backup), existing); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read Backup %q: %w", backup.Name, err)
	}
	broken := !isUnfinished(existing) && !deletionmark.IsUsable(existing)
	if broken || backupsv1alpha1.ToRemove(existing) {
		return nil, fmt.Errorf("Backup %q has this file already, but has failed or is being deleted. "+
			"Annotate it with %s=true, and import again once it is gone", backup.Name, backupsv1alpha1.AnnotationRemove)
	}
	return &Upload{Backup: backup, Object: source.S3Object, client: c, file: file}, nil
}

// newBackup builds the file's Backup. It records no revision and no cluster, because the file may come from another etcd.
// namespaceUID is empty unless the store is private.
func (f *File) newBackup(etcd client.ObjectKey, class Destinations, namespaceUID string) (*backupsv1alpha1.Backup, error) {
	destination, err := class.For(etcd.Namespace, etcd.Name)
	if err != nil {
		return nil, err
	}
	// Each import of the same content to the same place gets the same name.
	id := sha256.Sum256(fmt.Appendln(nil, f.record.Checksum, etcd, destination.Bucket, destination.Prefix+namespaceUID))
	name := fmt.Sprintf("import-%s-%x", strings.TrimRight(f.Name[:min(len(f.Name), maxNameInBackup)], "-."), id[:5])

	item := &Item{
		Namespace: etcd.Namespace, Application: etcd.Name, OnlyPrefix: f.Prefix, SizeBytes: f.record.SizeBytes,
		request: newRequest(name), namespaceUID: namespaceUID,
	}
	item.request.Name = name
	item.request.TakenAt = metav1.NewTime(f.Time)
	item.request.Artifact.Checksum = f.record.Checksum
	item.request.Facts = backupstrategy.Facts{
		Lineage:    backupstrategy.NoLineage,
		OnlyPrefix: f.Prefix,
		ControlPlanes: backupstrategy.ControlPlanes{{
			Namespace: f.Namespace, Name: f.Name, UID: f.UID, KubernetesVersion: f.KubernetesVersion,
			DataStoreSchema: backupstrategy.SchemaOfPrefix(f.Prefix),
		}}.Encode(),
	}
	if err := item.StoreIn(class); err != nil {
		return nil, err
	}
	return backupstrategy.NewBackup(item.request)
}

// Run stores the file, and leaves its Backup Ready. It is idempotent.
func (u *Upload) Run(ctx context.Context, bucket store.Store) error {
	// A store may deny the read of a missing key, so that does not show that it will deny the upload.
	err := u.readBack(ctx, bucket)
	needsUpload := errors.Is(err, store.ErrNotFound) || errors.Is(err, store.ErrForbidden) || errors.Is(err, errDiffers)
	if err != nil && !needsUpload {
		return err
	}

	// The Backup comes first, so that marking it deletes whatever an interrupted upload has left.
	pending := u.Backup.DeepCopy()
	pending.Status.Phase = backupsv1alpha1.BackupPending
	pending.Status.Conditions = nil
	if err := u.saveBackup(ctx, pending); err != nil {
		return err
	}

	// The manifest precedes the snapshot, so that an import of the bucket never finds a snapshot without one.
	err = u.putManifest(ctx, bucket)
	if err == nil && needsUpload {
		err = u.putSnapshot(ctx, bucket)
	}
	if err == nil {
		err = u.saveBackup(ctx, u.Backup)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnfinished, err)
	}
	return nil
}

// saveBackup creates the Backup, or updates its status. Conflicts are usual, because Cozystack adds a finalizer to each
// new Backup at once.
func (u *Upload) saveBackup(ctx context.Context, backup *backupsv1alpha1.Backup) error {
	manager := snapshots.Manager{Client: u.client, Reader: deps.Uncached{Reader: u.client}}
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		return manager.Create(ctx, backup.DeepCopy(), backup.Name)
	})
}

func (u *Upload) putManifest(ctx context.Context, bucket store.Store) error {
	key := u.Object.Key + backupstrategy.ManifestSuffix
	if _, err := bucket.Head(ctx, key); err == nil {
		return nil
	}
	manifest, err := backupstrategy.NewManifest(u.Backup, u.Object.Key, nil).Encode()
	if err != nil {
		return err
	}
	return bucket.Put(ctx, key, store.Content{Body: bytes.NewReader(manifest), Size: int64(len(manifest))})
}

func (u *Upload) putSnapshot(ctx context.Context, bucket store.Store) error {
	metadata := map[string]string{artifact.MetadataChecksum: u.Object.Checksum}
	content := store.Content{Body: u.file.content, Size: u.Object.SizeBytes, Metadata: metadata}
	if err := bucket.Put(ctx, u.Object.Key, content); err != nil {
		return err
	}
	return u.readBack(ctx, bucket)
}

var errDiffers = errors.New("the store returns other bytes than the file had when it was verified")

// readBack returns nil if the store has exactly the verified file.
func (u *Upload) readBack(ctx context.Context, bucket store.Reader) error {
	err := artifact.Download(ctx, bucket, u.Object.Key, u.file.record, io.Discard)
	switch fault.ReasonOf(err, "") {
	case backupsv1alpha1.ReasonArtifactTruncated, backupsv1alpha1.ReasonArtifactSizeMismatch,
		backupsv1alpha1.ReasonArtifactChecksumMismatch:
		return fmt.Errorf("%s: %w", u.Object.URI(), errDiffers)
	}
	return err
}
