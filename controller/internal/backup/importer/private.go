package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
)

// PrivateStore is the bucket of a private store, opened with its Secret in the controller's namespace.
type PrivateStore struct {
	private.Store
	// Config has the store's address and its S3 key.
	Config s3.Config
}

// OpenPrivate opens a destination that was rendered from a private strategy. If endpoint is empty, the destination's
// own endpoint is used.
func (s *Source) OpenPrivate(
	ctx context.Context, c client.Reader, destination backupstrategy.Destination, endpoint string,
) (*PrivateStore, error) {
	config, keys, err := credentials.ReadPrivate(ctx, c, s.ControllerNamespace, destination)
	if err != nil {
		return nil, err
	}
	config.Endpoint = cmp.Or(endpoint, config.Endpoint)
	config.RequireRoots(s.roots)
	config.TrustAdvice = trustAdvice
	return &PrivateStore{Store: private.Store{Store: s3.New(config), Keys: keys}, Config: config}, nil
}

// HasKey reports whether credentials are the store's own.
func (p *PrivateStore) HasKey(creds Credentials) bool {
	return string(creds.Data[etcdv1alpha2.SecretAccessKeyKey]) == p.Config.SecretAccessKey
}

// UntrustedKeys returns the public signing keys in the store that the controller does not trust yet.
func (p *PrivateStore) UntrustedKeys(ctx context.Context, c client.Reader, controllerNamespace string) (changelog.Keys, error) {
	trusted, err := changelogstate.TrustedKeys(ctx, c, controllerNamespace)
	if err != nil {
		return nil, err
	}
	stored, err := p.SigningKeys(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the public signing keys in the store: %w", err)
	}
	for id := range trusted {
		delete(stored, id)
	}
	return stored, nil
}

// namespaceUIDOf returns the UID in the folder of a key, or "" if that folder is not encrypted.
func namespaceUIDOf(key string) string {
	return backupstrategy.S3Object{Key: key}.Folder().NamespaceUID()
}

// FolderOf returns the prefix of the etcd's folder that has a key. It returns false unless the key is that of a
// snapshot, of a file beside one, or of a change log.
func FolderOf(key string) (prefix string, found bool) {
	if inChangeLog(key) {
		return path.Dir(path.Dir(path.Dir(key))) + "/", true
	}
	_, isSnapshot := snapshotName(key)
	return path.Dir(key) + "/", isSnapshot || isCompanion(key)
}

// isEncrypted reports whether the item is in an encrypted folder of a private store.
func (i *Item) isEncrypted() bool {
	return i.mirrored == nil && i.namespaceUID != ""
}

// checkIdentity refuses an encrypted item that the store's Secret does not decrypt.
func (inv *Inventory) checkIdentity(ctx context.Context, item *Item) error {
	if !item.isEncrypted() || inv.Private == nil {
		return nil
	}
	err := inv.Private.CheckIdentity(ctx, item.Key)
	if errors.Is(err, private.ErrWrongIdentity) {
		item.refuse("%v: add the identity that encrypted it to the key %s of %s",
			private.ErrWrongIdentity, private.IdentityKey, inv.Private.Config.CredentialsFrom)
		return nil
	}
	return err
}

// decryptDocument decrypts the recovery document of an encrypted item. It uses only the store's identities, whose public
// keys no tenant knows. So a tenant cannot have forged a document that opens.
func (inv *Inventory) decryptDocument(ctx context.Context, item *Item) ([]byte, error) {
	encrypted, err := inv.readDocument(ctx, item)
	if err != nil {
		return nil, err
	}
	plain, err := age.Decrypt(bytes.NewReader(encrypted), inv.Private.Keys.Identities...)
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, errInvalidDocument(item, errors.New("it is encrypted for another key: add that key to the store's Secret"))
	}
	var document []byte
	if err == nil {
		document, err = io.ReadAll(plain)
	}
	if err != nil {
		return nil, errInvalidDocument(item, errors.New("it is damaged"))
	}
	return document, nil
}

// privateFolder returns the folder of a private store that the item's Backup needs access to, if any. The copy of an
// encrypted snapshot needs that access with any BackupClass.
func (i *Item) privateFolder() backupstrategy.Destination {
	if i.mirrored != nil && i.namespaceUID != "" {
		return backupstrategy.Destination{Private: true}.OfNamespace(types.UID(i.namespaceUID))
	}
	return i.request.Destination
}

// NeedsPrivateFolder reports whether IsForeignTo can be true for some namespace.
func (i *Item) NeedsPrivateFolder() bool { return i.privateFolder().Private }

// IsForeignTo reports whether the item's Backup would open a folder of a private store to a namespace that has no access
// to it yet. That folder is of an earlier namespace of the same name, or from before the store became private.
func (i *Item) IsForeignTo(namespace *corev1.Namespace) bool {
	return backupstrategy.Inherit(namespace.DeepCopy(), i.privateFolder())
}

// refuseAsForeign says how to import the item on purpose.
func (i *Item) refuseAsForeign() {
	remedy := fmt.Sprintf("import it with --tenant %s --lineage %s", i.Namespace, i.Lineage)
	if i.Lineage == "" {
		remedy = fmt.Sprintf("add %s to the annotation %s of the namespace, and import again",
			cmp.Or(i.namespaceUID, backupstrategy.PlainFolder), backupstrategy.AnnotationInheritedFolders)
	}
	i.refuse("its folder may be that of an earlier namespace of this name: if the present tenant may have that data, %s", remedy)
}

// inheritFolder lets the item's namespace use the item's folder, or refuses the item.
func (imp Importer) inheritFolder(ctx context.Context, item *Item) error {
	if !item.NeedsPrivateFolder() {
		return nil
	}
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		namespace := &corev1.Namespace{}
		if err := imp.Client.Get(ctx, client.ObjectKey{Name: item.Namespace}, namespace); err != nil {
			return fmt.Errorf("read namespace %q: %w", item.Namespace, err)
		}
		switch {
		case !item.IsForeignTo(namespace):
			return nil
		case !imp.Inherit:
			item.refuseAsForeign()
			return nil
		case imp.DryRun:
			return nil
		}

		patch := client.MergeFromWithOptions(namespace.DeepCopy(), client.MergeFromWithOptimisticLock{})
		backupstrategy.Inherit(namespace, item.privateFolder())
		if err := imp.Client.Patch(ctx, namespace, patch); err != nil {
			return fmt.Errorf("set annotation %s of namespace %q: %w",
				backupstrategy.AnnotationInheritedFolders, item.Namespace, err)
		}
		return nil
	})
}
