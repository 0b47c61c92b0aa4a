package importer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
)

// maxDocumentBytes bounds the size of an encrypted recovery document. A control plane takes about 10 KiB of it.
const maxDocumentBytes = 64 << 20

// ControlPlaneSecret holds the CA or the service-account key of a control plane. Without them, nodes and users would
// not trust a recreated control plane.
type ControlPlaneSecret struct {
	Namespace    string `json:"namespace"`
	Name         string `json:"name,omitempty"`
	ControlPlane string `json:"controlPlane,omitempty"`
	// Backup names the Backup with which the Secret is stored.
	Backup  string  `json:"backup"`
	Lineage string  `json:"lineage,omitempty"`
	Outcome Outcome `json:"outcome"`
	Problem string  `json:"problem,omitempty"`

	content sealing.Secret
}

// CACertificate returns the certificate in the Secret of a CA.
func (s *ControlPlaneSecret) CACertificate() []byte {
	return s.content.Data["ca.crt"]
}

// Data returns the content of the Secret.
func (s *ControlPlaneSecret) Data() map[string][]byte {
	return s.content.Data
}

func (s *ControlPlaneSecret) refuse(format string, args ...any) {
	s.Outcome = Refused
	s.Problem = fmt.Sprintf(format, args...)
}

func (s *ControlPlaneSecret) qualifiedName() string {
	return s.Namespace + "/" + s.Name
}

func (s *ControlPlaneSecret) qualifiedControlPlane() string {
	return s.Namespace + "/" + s.ControlPlane
}

// keyOwner is a control plane within one lineage. It includes the namespace of the etcd, so that a manifest in one
// tenant's folder cannot hide the keys in another tenant's folder.
type keyOwner struct {
	etcdNamespace string
	lineage       string
	controlPlane  client.ObjectKey
}

func keyOwnerOf(item *Item, cp backupstrategy.ManifestControlPlane) keyOwner {
	return keyOwner{
		etcdNamespace: item.Namespace,
		lineage:       item.Lineage,
		controlPlane:  client.ObjectKey{Namespace: cp.Namespace, Name: cp.Name},
	}
}

// Unseal decrypts the Secrets in the recovery documents of the snapshots. For each control plane, it takes the latest
// Secrets of each lineage, and refuses them if the lineages disagree. If Unseal cannot decrypt a document, it reports a
// refused Secret without a name.
func (inv *Inventory) Unseal(
	ctx context.Context, items []*Item, identities []age.Identity,
) ([]*ControlPlaneSecret, error) {
	var secrets []*ControlPlaneSecret
	hasKeys := map[keyOwner]bool{}
	for _, item := range sortedNewestFirst(items) {
		hasDocument := inv.CanOpen(item, identities) && item.Outcome != Refused
		if !hasDocument || allHaveKeys(item, hasKeys) {
			continue
		}

		document, err := inv.Document(ctx, item, identities)
		if fault.ClassOf(err) == fault.Terminal {
			secrets = append(secrets, &ControlPlaneSecret{
				Namespace: item.Namespace,
				Backup:    item.Backup,
				Outcome:   Refused,
				Problem:   err.Error(),
			})
			continue
		}
		if err != nil {
			return nil, err
		}

		for _, cp := range item.ControlPlanes {
			owner := keyOwnerOf(item, cp)
			if hasKeys[owner] {
				continue
			}
			for _, content := range secretsOf(document, cp) {
				hasKeys[owner] = true
				secrets = append(secrets, inv.checkSecret(item, content))
			}
		}
	}

	secrets = mergeLineages(secrets)
	slices.SortStableFunc(secrets, func(a, b *ControlPlaneSecret) int {
		return strings.Compare(a.qualifiedName(), b.qualifiedName())
	})
	return secrets, nil
}

// allHaveKeys reports whether newer snapshots have already supplied the keys of all of an item's control planes.
func allHaveKeys(item *Item, hasKeys map[keyOwner]bool) bool {
	for _, cp := range item.ControlPlanes {
		if !hasKeys[keyOwnerOf(item, cp)] {
			return false
		}
	}
	return true
}

// secretsOf returns the Secrets that a document has for one control plane.
func secretsOf(document sealing.Secrets, cp backupstrategy.ManifestControlPlane) []sealing.Secret {
	var secrets []sealing.Secret
	for _, secret := range document.Items {
		if secret.Namespace == cp.Namespace && secret.ControlPlane == cp.Name {
			secrets = append(secrets, secret)
		}
	}
	return secrets
}

// checkSecret returns a Secret from an item's document, and refuses the Secret if it may have been planted. Any client
// with write access to the item's folder can create a document. So by default, a Secret must be for the item's own
// namespace. A user lifts this limit by selecting that namespace with --tenant.
func (inv *Inventory) checkSecret(item *Item, content sealing.Secret) *ControlPlaneSecret {
	s := &ControlPlaneSecret{
		Namespace:    content.Namespace,
		Name:         content.Name,
		ControlPlane: content.ControlPlane,
		Backup:       item.Backup,
		Lineage:      item.Lineage,
		Outcome:      Found,
		content:      content,
	}

	namedAfterControlPlane := strings.HasPrefix(s.Name, s.ControlPlane+"-")
	if !validObjectNames(s.Name) || !namedAfterControlPlane {
		s.Name = ""
		s.refuse("the name is not valid for a Secret of this control plane")
		return s
	}

	namespaceSelected := inv.Namespace != ""
	if s.Namespace != item.Namespace && !namespaceSelected {
		s.refuse("its etcd is in namespace %q: "+
			"if you trust every writer of that namespace's folder, import it with --tenant %s",
			item.Namespace, item.Namespace)
	}
	return s
}

// mergeLineages drops each Secret that repeats the content of the newest Secret with the same name. secrets must be
// ordered from the newest to the oldest. If lineages disagree on a control plane's keys, mergeLineages refuses all
// Secrets of that control plane. It cannot simply take the newest keys, because the control plane may have been
// recreated on an empty etcd.
func mergeLineages(secrets []*ControlPlaneSecret) []*ControlPlaneSecret {
	var kept []*ControlPlaneSecret
	newestByName := map[string]*ControlPlaneSecret{}
	disputedControlPlanes := map[string]bool{}
	for _, s := range secrets {
		if s.Outcome != Found {
			kept = append(kept, s)
			continue
		}

		newest := newestByName[s.qualifiedName()]
		if newest == nil {
			newestByName[s.qualifiedName()] = s
			kept = append(kept, s)
		} else if !containsAll(newest.content.Data, s.content.Data) {
			disputedControlPlanes[s.qualifiedControlPlane()] = true
			kept = append(kept, s)
		}
	}

	for _, s := range kept {
		if s.Outcome == Found && disputedControlPlanes[s.qualifiedControlPlane()] {
			s.refuse("lineages have different keys for this control plane; "+
				"to use these, import again with --lineage %s", lineage.Short(s.Lineage))
		}
	}
	return kept
}

// CanOpen reports whether an item has a recovery document, and there is a private key to try. The identities are those
// of --identity.
func (inv *Inventory) CanOpen(item *Item, identities []age.Identity) bool {
	return item.Sealed && (item.isEncrypted() || len(identities) > 0)
}

// Document decrypts the recovery document of a sealed item. The error is terminal unless the object store is
// unavailable.
func (inv *Inventory) Document(ctx context.Context, item *Item, identities []age.Identity) (sealing.Secrets, error) {
	if item.hasWholeDocument() {
		whole, err := inv.wholeDocument(ctx, item)
		if err != nil {
			return sealing.Secrets{}, err
		}
		document, err := sealing.Decode(bytes.NewReader(whole))
		if err != nil {
			return document, fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid,
				"the recovery document of %s: %w", item.Key, err)
		}
		return document, nil
	}

	encrypted, err := inv.readDocument(ctx, item)
	if err != nil {
		return sealing.Secrets{}, err
	}
	document, err := sealing.OpenDocument(encrypted, identities)
	if err != nil {
		return document, errInvalidDocument(item, err)
	}
	return document, nil
}

// Namespaces reads the namespaces in an item's recovery document. Only a whole document has any.
func (inv *Inventory) Namespaces(ctx context.Context, item *Item) ([]tenancy.Namespace, error) {
	if !item.hasWholeDocument() {
		return nil, nil
	}
	whole, err := inv.wholeDocument(ctx, item)
	if err != nil {
		return nil, err
	}

	var document tenancy.Document
	if err := json.Unmarshal(whole, &document); err != nil {
		// The decoder's error could quote a secret.
		return nil, fmt.Errorf("the recovery document of %s is damaged: choose another with --backup", item.Key)
	}
	return document.Namespaces, nil
}

// hasWholeDocument reports whether the item's document is in a place that tenants cannot write.
func (i *Item) hasWholeDocument() bool {
	return i.Sealed && (i.mirrored != nil || i.isEncrypted())
}

// wholeDocument downloads and decrypts a whole document. Items do not keep their documents, because thousands of them
// would fill the memory.
func (inv *Inventory) wholeDocument(ctx context.Context, item *Item) ([]byte, error) {
	if item.mirrored == nil {
		return inv.decryptDocument(ctx, item)
	}
	manifest, err := inv.openManifest(ctx, item)
	return manifest.Recovery, err
}

// readDocument downloads the encrypted document beside a snapshot.
func (inv *Inventory) readDocument(ctx context.Context, item *Item) ([]byte, error) {
	encrypted, err := inv.readCompanion(ctx, item, backupstrategy.SecretsSuffix, maxDocumentBytes)
	if fault.ClassOf(err) == fault.Terminal {
		return nil, errInvalidDocument(item, err)
	}
	return encrypted, err
}

func errInvalidDocument(item *Item, cause error) error {
	return fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid,
		"%s%s: %w", item.Key, backupstrategy.SecretsSuffix, cause)
}

// ControlPlaneKeys are the Secrets that give a control plane its identity.
type ControlPlaneKeys struct {
	CA             *ControlPlaneSecret
	ServiceAccount *ControlPlaneSecret
}

// KeysOf returns the keys of a control plane, under the names that Kamaji gives them. It returns nil unless the
// document has both.
func KeysOf(document sealing.Secrets, controlPlane client.ObjectKey) *ControlPlaneKeys {
	keys := &ControlPlaneKeys{
		CA:             findKey(document, controlPlane, controlPlane.Name+"-ca"),
		ServiceAccount: findKey(document, controlPlane, controlPlane.Name+"-sa-certificate"),
	}
	if keys.CA == nil || keys.ServiceAccount == nil {
		return nil
	}
	return keys
}

// findKey returns the control plane's Secret with that name, or nil if the document lacks it.
func findKey(document sealing.Secrets, controlPlane client.ObjectKey, name string) *ControlPlaneSecret {
	index := slices.IndexFunc(document.Items, func(s sealing.Secret) bool {
		return s.Namespace == controlPlane.Namespace && s.Name == name
	})
	if index < 0 {
		return nil
	}
	return &ControlPlaneSecret{
		Namespace:    controlPlane.Namespace,
		Name:         name,
		ControlPlane: controlPlane.Name,
		Outcome:      Found,
		content:      document.Items[index],
	}
}

// containsAll reports whether data has all the wanted keys and values. It may have more, because Kamaji adds keys of
// its own to a Secret.
func containsAll(data, wanted map[string][]byte) bool {
	for key, value := range wanted {
		if !bytes.Equal(data[key], value) {
			return false
		}
	}
	return true
}
