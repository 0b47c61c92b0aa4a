package importer

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
)

// Importer creates Backups and Secrets for what an Inventory found. It is idempotent.
type Importer struct {
	Client client.Client // uncached
	// DryRun only checks whether they exist.
	DryRun bool
	// Credentials, if set, are written to the missing Secrets that the strategy refers to.
	Credentials map[string][]byte
}

// CreateBackups creates the Backups, and returns the missing credentials Secrets that restores need, as namespace/name.
func (k Importer) CreateBackups(ctx context.Context, items []*Item) (missing []string, err error) {
	secrets := map[client.ObjectKey]bool{}
	for _, item := range items {
		if item.Outcome != Found {
			continue
		}
		if err := k.createBackup(ctx, item); err != nil {
			return missing, err
		}
		secret := client.ObjectKey{Namespace: item.Namespace, Name: item.request.Destination.CredentialsSecretName}
		if item.Outcome == Refused || secrets[secret] {
			continue
		}
		secrets[secret] = true
		exists, err := k.ensureCredentials(ctx, secret)
		if err != nil {
			return missing, err
		}
		if !exists {
			missing = append(missing, secret.String())
		}
	}
	return missing, nil
}

func (k Importer) createBackup(ctx context.Context, item *Item) error {
	existing := &backupsv1alpha1.Backup{}
	err := k.Client.Get(ctx, client.ObjectKey{Namespace: item.Namespace, Name: item.Backup}, existing)
	switch {
	case err == nil && item.ConflictWith(existing) != "":
		item.refuse("%s", item.ConflictWith(existing))
		return nil
	case err == nil && existing.Status.Phase != "":
		item.Outcome = Present
		return nil
	case client.IgnoreNotFound(err) != nil:
		return fmt.Errorf("read Backup %s/%s: %w", item.Namespace, item.Backup, err)
	}
	if exists, err := k.namespaceExists(ctx, item.Namespace); err != nil || !exists {
		item.refuse(noNamespace)
		return err
	}
	if k.DryRun {
		return nil
	}
	item.request.Name = item.Backup
	backup, err := backupstrategy.NewBackup(item.request)
	if err != nil {
		return err
	}
	if item.mirrored != nil {
		offsite.SetCopy(backup, item.mirrored.mirror, item.mirrored.stored)
	}
	err = snapshots.Manager{Client: k.Client, Reader: k.Client}.Create(ctx, backup, item.request.Snapshot)
	if fault.ClassOf(err) == fault.Terminal {
		item.refuse("%v", err)
		return nil
	}
	if err == nil {
		item.Outcome = Imported
	}
	return err
}

// ConflictWith returns why a restore of an existing Backup would not read the item's snapshot, or "".
func (i *Item) ConflictWith(b *backupsv1alpha1.Backup) string {
	switch {
	case !snapshots.IsBackupOf(b, i.request.Snapshot):
		return fmt.Sprintf("Backup %q of this namespace holds another snapshot", b.Name)
	case i.mirrored != nil && offsite.RecordOf(b, i.mirrored.mirror).Stored.Name != i.mirrored.stored.Name:
		return fmt.Sprintf("Backup %q of this namespace does not record this copy: delete that object, and import again", b.Name)
	}
	return ""
}

const noNamespace = "the namespace does not exist: create the tenant, and import again"

func (k Importer) namespaceExists(ctx context.Context, namespace string) (bool, error) {
	err := k.Client.Get(ctx, client.ObjectKey{Name: namespace}, &corev1.Namespace{})
	if client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("read namespace %q: %w", namespace, err)
	}
	return err == nil, nil
}

// ensureCredentials reports whether the Secret exists or was created.
func (k Importer) ensureCredentials(ctx context.Context, key client.ObjectKey) (bool, error) {
	err := k.Client.Get(ctx, key, &corev1.Secret{})
	switch {
	case client.IgnoreNotFound(err) != nil:
		return false, fmt.Errorf("read Secret %s: %w", key, err)
	case err == nil:
		return true, nil
	case k.DryRun || k.Credentials == nil:
		return false, nil
	}
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name}, Data: k.Credentials}
	if key.Name == credentials.SecretName { // without the label, the platform could never replace it with its own copy
		secret.Labels = map[string]string{backupsv1alpha1.LabelManagedBy: backupsv1alpha1.LabelManagedByCozystackBackup}
	}
	if err = k.Client.Create(ctx, secret); err != nil && !apierrors.IsAlreadyExists(err) {
		return false, fmt.Errorf("create Secret %s: %w", key, err)
	}
	return true, nil
}
