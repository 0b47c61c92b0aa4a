package importer

import (
	"context"
	"fmt"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Importer creates Backups and Secrets for what an Inventory found. It is idempotent.
type Importer struct {
	// Client must be uncached.
	Client client.Client
	// DryRun makes the Importer only check whether the Backups and Secrets exist.
	DryRun bool
	// Credentials, if set, are written to the Secret that the strategy refers to, in each namespace that lacks it.
	Credentials map[string][]byte
	// Inherit gives a namespace access to the folders of earlier namespaces of its name, in a private store. Without it,
	// their snapshots are refused.
	Inherit bool
}

// CreateBackups creates a Backup for each item with the outcome Found, and updates the outcome. A restore also needs a
// Secret with S3 credentials. If Credentials is set, CreateBackups creates that Secret too. It returns the Secrets that
// are still missing, as namespace/name.
func (imp Importer) CreateBackups(ctx context.Context, items []*Item) (missing []string, err error) {
	checked := map[client.ObjectKey]bool{}
	for _, item := range items {
		if item.Outcome != Found {
			continue
		}
		if err := imp.createBackup(ctx, item); err != nil {
			return missing, err
		}
		if item.Outcome == Refused || item.request.Destination.Private {
			continue
		}

		secret := item.credentialsSecret()
		if checked[secret] {
			continue
		}
		checked[secret] = true
		exists, err := imp.ensureCredentials(ctx, secret)
		if err != nil {
			return missing, err
		}
		copiedByRestore := secret.Name == credentials.DedicatedSecretName
		if !exists && !copiedByRestore {
			missing = append(missing, secret.String())
		}
	}
	return missing, nil
}

// createBackup creates the Backup of one item. If a problem affects only this item, createBackup marks the item as
// Refused and returns nil.
func (imp Importer) createBackup(ctx context.Context, item *Item) error {
	existing := &backupsv1alpha1.Backup{}
	err := imp.Client.Get(ctx, client.ObjectKey{Namespace: item.Namespace, Name: item.Backup}, existing)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Backup %s/%s: %w", item.Namespace, item.Backup, err)
	}
	if backupExists := err == nil; backupExists {
		if conflict := item.ConflictWith(existing); conflict != "" {
			item.refuse("%s", conflict)
			return nil
		}
		if !isUnfinished(existing) {
			imp.markPresent(ctx, item, existing)
			return nil
		}
	}

	hasNamespace, err := namespaceExists(ctx, imp.Client, item.Namespace)
	if err != nil {
		return err
	}
	if !hasNamespace {
		item.refuse(noNamespace)
		return nil
	}
	if err := imp.inheritFolder(ctx, item); err != nil {
		return err
	}

	if imp.DryRun || item.Outcome == Refused {
		return nil
	}
	return imp.writeBackup(ctx, item)
}

// isUnfinished reports whether a Backup is left from an import that was interrupted. The next import completes it.
func isUnfinished(b *backupsv1alpha1.Backup) bool {
	return b.Status.Phase == "" || b.Status.Phase == backupsv1alpha1.BackupPending
}

// markPresent marks an item whose Backup exists as Present. It refuses the item instead if a restore would refuse the
// location that the Backup records, as it does after the store has got a new address.
func (imp Importer) markPresent(ctx context.Context, item *Item, existing *backupsv1alpha1.Backup) {
	item.Outcome = Present
	if item.mirrored != nil {
		return
	}
	sources := location.Resolver{Client: imp.Client, Reader: deps.Uncached{Reader: imp.Client}}
	_, err := sources.WithControlPlanes().Source(ctx, existing)
	if deletionmark.IsMisplacedReason(fault.ReasonOf(err, "")) {
		item.refuse("%v", err)
	}
}

// writeBackup builds an item's Backup, and stores it in the cluster.
func (imp Importer) writeBackup(ctx context.Context, item *Item) error {
	item.request.Name = item.Backup
	backup, err := backupstrategy.NewBackup(item.request)
	if err != nil {
		return err
	}
	if item.mirrored != nil {
		// The Backup records its copy in the mirror, and is left out of the verification of the primary store.
		mirroring.SetCopy(backup, item.mirrored.mirrorName, item.mirrored.stored)
	}

	manager := snapshots.Manager{Client: imp.Client, Reader: deps.Uncached{Reader: imp.Client}}
	err = manager.Create(ctx, backup, item.request.Snapshot)
	if fault.ClassOf(err) == fault.Terminal {
		item.refuse("%v", err)
		return nil
	}
	if err != nil {
		return err
	}
	item.Outcome = Imported
	return nil
}

// ConflictWith returns why a restore of an existing Backup would not read the item's snapshot, or "".
func (i *Item) ConflictWith(b *backupsv1alpha1.Backup) string {
	if !snapshots.IsBackupOf(b, i.request.Snapshot) {
		return fmt.Sprintf("Backup %q of this namespace holds another snapshot: "+
			"delete that object, which leaves its snapshot in the store, and import again", b.Name)
	}
	if i.mirrored == nil {
		return ""
	}

	recordedCopy := mirroring.RecordOf(b, i.mirrored.mirrorName).Stored
	if recordedCopy.Name != i.mirrored.stored.Name {
		return fmt.Sprintf("Backup %q of this namespace does not record this copy: "+
			"delete that object, and import again", b.Name)
	}
	return ""
}

const noNamespace = "the namespace does not exist: create the tenant, and import again"

func namespaceExists(ctx context.Context, reader client.Reader, namespace string) (bool, error) {
	err := reader.Get(ctx, client.ObjectKey{Name: namespace}, &corev1.Namespace{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read namespace %q: %w", namespace, err)
	}
	return true, nil
}

func secretExists(ctx context.Context, reader client.Reader, name client.ObjectKey) (bool, error) {
	err := reader.Get(ctx, name, &corev1.Secret{})
	if client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("read Secret %s: %w", name, err)
	}
	return err == nil, nil
}

// credentialsSecret returns the Secret with the S3 credentials that a restore of the item needs.
func (i *Item) credentialsSecret() client.ObjectKey {
	return client.ObjectKey{Namespace: i.Namespace, Name: i.request.Destination.CredentialsSecretName}
}

// ensureCredentials creates a missing Secret with S3 credentials, if the Importer has credentials to write. It reports
// whether the Secret exists afterwards.
func (imp Importer) ensureCredentials(ctx context.Context, name client.ObjectKey) (bool, error) {
	if exists, err := secretExists(ctx, imp.Client, name); exists || err != nil {
		return exists, err
	}
	if imp.DryRun || imp.Credentials == nil {
		return false, nil
	}

	secret := &corev1.Secret{
		Namespace: name.Namespace, Name: name.Name,
		Data: imp.Credentials,
	}
	// Cozystack and the controller refresh shared credentials only in a Secret that has these labels.
	secret.Labels = credentials.LabelsOfCopy(name.Name)
	if err := client.IgnoreAlreadyExists(imp.Client.Create(ctx, secret)); err != nil {
		return false, fmt.Errorf("create Secret %s: %w", name, err)
	}
	return true, nil
}

// CreateSecrets creates the Secrets whose outcome is Found, and updates that outcome. It never overwrites a Secret.
func (imp Importer) CreateSecrets(ctx context.Context, secrets []*ControlPlaneSecret) error {
	if err := CompareSecrets(ctx, imp.Client, secrets); err != nil || imp.DryRun {
		return err
	}
	return forEachFound(secrets, func(s *ControlPlaneSecret) error { return imp.writeSecret(ctx, s) })
}

// CompareSecrets updates the outcome of the Secrets that the cluster has already, or that cannot be created there.
func CompareSecrets(ctx context.Context, reader client.Reader, secrets []*ControlPlaneSecret) error {
	return forEachFound(secrets, func(s *ControlPlaneSecret) error { return compareSecret(ctx, reader, s) })
}

func forEachFound(secrets []*ControlPlaneSecret, do func(*ControlPlaneSecret) error) error {
	for _, s := range secrets {
		if s.Outcome != Found {
			continue
		}
		if err := do(s); err != nil {
			return fmt.Errorf("secret %s/%s: %w", s.Namespace, s.Name, err)
		}
	}
	return nil
}

// compareSecret marks a Secret as Refused, and returns nil, if a problem affects only this Secret.
func compareSecret(ctx context.Context, reader client.Reader, s *ControlPlaneSecret) error {
	existing := &corev1.Secret{}
	err := reader.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: s.Name}, existing)
	if client.IgnoreNotFound(err) != nil {
		return err
	}
	if exists := err == nil; exists {
		if containsAll(existing.Data, s.content.Data) {
			s.Outcome = Present
			return nil
		}
		s.refuse("it exists with different keys, because the control plane was created before this import: " +
			"delete both, import again, and then create the control plane")
		return nil
	}

	hasNamespace, err := namespaceExists(ctx, reader, s.Namespace)
	if err != nil {
		return err
	}
	if !hasNamespace {
		s.refuse(noNamespace)
	}
	return nil
}

// writeSecret stores a control plane's Secret in the cluster. Of its previous labels, it keeps only Kamaji's.
func (imp Importer) writeSecret(ctx context.Context, s *ControlPlaneSecret) error {
	labels := maps.Clone(s.content.Labels)
	maps.DeleteFunc(labels, func(label, _ string) bool { return !strings.HasPrefix(label, "kamaji.clastix.io/") })

	err := imp.Client.Create(ctx, &corev1.Secret{
		Namespace: s.Namespace, Name: s.Name, Labels: labels,
		Data: s.content.Data,
	})
	if apierrors.IsInvalid(err) {
		s.refuse("the API server rejected it")
		return nil
	}
	if err != nil {
		return err
	}
	s.Outcome = Imported
	return nil
}
