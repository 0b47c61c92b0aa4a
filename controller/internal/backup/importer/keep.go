package importer

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
)

// Keeper makes Backups of what was found. To do it again changes nothing.
type Keeper struct {
	Client client.Client // uncached
	// DryRun only looks whether they are there.
	DryRun bool
	// Keys, where they are set, go into the Secrets that the strategy names and that are missing.
	Keys map[string][]byte
}

// Keep makes the Backups, and returns the Secrets without which none of them can be restored, as namespace/name.
func (k Keeper) Keep(ctx context.Context, items []*Item) (missing []string, err error) {
	secrets := map[client.ObjectKey]bool{}
	for _, item := range items {
		if item.Outcome != Found {
			continue
		}
		if err := k.keep(ctx, item); err != nil {
			return missing, err
		}
		secret := client.ObjectKey{Namespace: item.Namespace, Name: item.request.Destination.CredentialsSecretName}
		if item.Outcome == Refused || secrets[secret] {
			continue
		}
		secrets[secret] = true
		there, err := k.secret(ctx, secret)
		if err != nil {
			return missing, err
		}
		if !there {
			missing = append(missing, secret.String())
		}
	}
	return missing, nil
}

func (k Keeper) keep(ctx context.Context, item *Item) error {
	there := &backupsv1alpha1.Backup{}
	err := k.Client.Get(ctx, client.ObjectKey{Namespace: item.Namespace, Name: item.Backup}, there)
	switch {
	case err == nil && snapshots.Holds(there, item.request.Snapshot) && there.Status.Phase != "":
		item.Outcome = Present
		return nil
	case err == nil && !snapshots.Holds(there, item.request.Snapshot):
		item.refuse("Backup %q of this namespace holds another snapshot", item.Backup)
		return nil
	case client.IgnoreNotFound(err) != nil:
		return fmt.Errorf("read Backup %s/%s: %w", item.Namespace, item.Backup, err)
	}
	if there, err := k.home(ctx, item.Namespace); err != nil || !there {
		item.refuse(noNamespace)
		return err
	}
	if k.DryRun {
		return nil
	}
	err = snapshots.Maker{Client: k.Client, Reader: k.Client}.Keep(ctx, item.request)
	if fault.ClassOf(err) == fault.Terminal {
		item.refuse("%v", err)
		return nil
	}
	if err == nil {
		item.Outcome = Imported
	}
	return err
}

const noNamespace = "the namespace does not exist: create the tenant, and import again"

// home tells whether a namespace is there.
func (k Keeper) home(ctx context.Context, namespace string) (bool, error) {
	err := k.Client.Get(ctx, client.ObjectKey{Name: namespace}, &corev1.Namespace{})
	if client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("read namespace %q: %w", namespace, err)
	}
	return err == nil, nil
}

// secret tells whether a Secret with S3 keys is there, or will be. The platform's own are copied by the controller.
func (k Keeper) secret(ctx context.Context, key client.ObjectKey) (bool, error) {
	err := k.Client.Get(ctx, key, &corev1.Secret{})
	switch {
	case client.IgnoreNotFound(err) != nil:
		return false, fmt.Errorf("read Secret %s: %w", key, err)
	case err == nil:
		return true, nil
	case k.DryRun || k.Keys == nil || key.Name == credentials.CopyName:
		return false, nil
	}
	err = k.Client.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name}, Data: k.Keys})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return false, fmt.Errorf("create Secret %s: %w", key, err)
	}
	return true, nil
}
