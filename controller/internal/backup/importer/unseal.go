package importer

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// ControlPlaneSecret holds CA or service-account keys. Without them, nodes and users would not trust a recreated control plane.
type ControlPlaneSecret struct {
	Namespace    string  `json:"namespace"`
	Name         string  `json:"name,omitempty"`
	ControlPlane string  `json:"controlPlane,omitempty"`
	Backup       string  `json:"backup"` // the Backup with which it is stored
	Lineage      string  `json:"lineage,omitempty"`
	Outcome      Outcome `json:"outcome"`
	Problem      string  `json:"problem,omitempty"`

	content sealing.Secret
}

// CACertificate returns the certificate in the Secret of a CA.
func (s *ControlPlaneSecret) CACertificate() []byte { return s.content.Data["ca.crt"] }

func (s *ControlPlaneSecret) refuse(format string, args ...any) {
	s.Outcome, s.Problem = Refused, fmt.Sprintf(format, args...)
}

// Unseal decrypts the Secrets that are stored with the snapshots. For each control plane it takes the latest of each lineage. Each
// namespace is read on its own, so a manifest in one tenant's folder cannot hide the keys in another's.
func (v *Inventory) Unseal(ctx context.Context, items []*Item, with []age.Identity) ([]*ControlPlaneSecret, error) {
	var found []*ControlPlaneSecret
	known := map[[4]string]bool{}
	for _, item := range slices.SortedFunc(slices.Values(items), newestFirst) {
		id := func(p backupstrategy.ManifestControlPlane) [4]string {
			return [4]string{item.Namespace, item.Lineage, p.Namespace, p.Name}
		}
		unknown := func(p backupstrategy.ManifestControlPlane) bool { return !known[id(p)] }
		if !item.Sealed || item.Outcome == Refused || !slices.ContainsFunc(item.ControlPlanes, unknown) {
			continue
		}
		document, err := v.Document(ctx, item, with)
		if fault.ClassOf(err) == fault.Terminal {
			found = append(found, &ControlPlaneSecret{Namespace: item.Namespace, Backup: item.Backup, Outcome: Refused, Problem: err.Error()})
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, p := range item.ControlPlanes {
			of := slices.DeleteFunc(slices.Clone(document.Items), func(s sealing.Secret) bool {
				return s.Namespace != p.Namespace || s.ControlPlane != p.Name
			})
			if len(of) == 0 || !unknown(p) {
				continue
			}
			known[id(p)] = true
			for _, s := range of {
				found = append(found, v.checkSecret(item, s))
			}
		}
	}
	found = reconcileLineages(found)
	slices.SortStableFunc(found, func(a, b *ControlPlaneSecret) int {
		return strings.Compare(a.Namespace+"/"+a.Name, b.Namespace+"/"+b.Name)
	})
	return found, nil
}

// reconcileLineages keeps one copy of each Secret. If lineages disagree on a control plane's keys, all its Secrets are refused:
// the newest may belong to a control plane that was recreated on an empty etcd.
func reconcileLineages(secrets []*ControlPlaneSecret) []*ControlPlaneSecret {
	var kept []*ControlPlaneSecret
	first, disputed := map[string]*ControlPlaneSecret{}, map[string]bool{}
	for _, s := range secrets {
		if s.Outcome == Found {
			switch other := first[s.Namespace+"/"+s.Name]; {
			case other == nil:
				first[s.Namespace+"/"+s.Name] = s
			case containsAll(other.content.Data, s.content.Data):
				continue
			default:
				disputed[s.Namespace+"/"+s.ControlPlane] = true
			}
		}
		kept = append(kept, s)
	}
	for _, s := range kept {
		if s.Outcome == Found && disputed[s.Namespace+"/"+s.ControlPlane] {
			s.refuse("lineages have different keys for this control plane; to use these, import again with --lineage %s", lineage.Short(s.Lineage))
		}
	}
	return kept
}

// Document decrypts the recovery document of a sealed item. The error is terminal unless the object store is unavailable.
func (v *Inventory) Document(ctx context.Context, item *Item, with []age.Identity) (sealing.Secrets, error) {
	if item.mirrored != nil {
		return v.openCopy(ctx, item)
	}
	text, err := v.readCompanion(ctx, item, backupstrategy.SecretsSuffix, maxSealed)
	if err != nil && fault.ClassOf(err) != fault.Terminal {
		return sealing.Secrets{}, err
	}
	var document sealing.Secrets
	if err == nil {
		document, err = sealing.OpenDocument(text, with)
	}
	if err != nil {
		return document, fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid, "%s%s: %w", item.Key, backupstrategy.SecretsSuffix, err)
	}
	return document, nil
}

// KeysOf returns the CA and the service-account Secret of a control plane in a document, under Kamaji's names, or else neither.
func KeysOf(document sealing.Secrets, controlPlane client.ObjectKey) []*ControlPlaneSecret {
	var keys []*ControlPlaneSecret
	for _, name := range []string{controlPlane.Name + "-ca", controlPlane.Name + "-sa-certificate"} {
		wanted := func(s sealing.Secret) bool { return s.Namespace == controlPlane.Namespace && s.Name == name }
		at := slices.IndexFunc(document.Items, wanted)
		if at < 0 {
			return nil
		}
		keys = append(keys, &ControlPlaneSecret{
			Namespace: controlPlane.Namespace, Name: name, ControlPlane: controlPlane.Name, Outcome: Found, content: document.Items[at],
		})
	}
	return keys
}

// maxSealed bounds the size of an encrypted document. A control plane takes about 10 KiB of it.
const maxSealed = 64 << 20

// checkSecret trusts a document only as far as its folder: a client with write access there could plant its own keys.
func (v *Inventory) checkSecret(item *Item, content sealing.Secret) *ControlPlaneSecret {
	s := &ControlPlaneSecret{
		Namespace: content.Namespace, Name: content.Name, ControlPlane: content.ControlPlane, Backup: item.Backup, Outcome: Found,
		Lineage: item.Lineage, content: content,
	}
	switch {
	case !validNames(s.Name) || !strings.HasPrefix(s.Name, s.ControlPlane+"-"):
		s.Name = ""
		s.refuse("the name is not valid for a Secret of this control plane")
	case s.Namespace != item.Namespace && v.Namespace == "":
		s.refuse("its etcd is in namespace %q: if you trust every writer of that namespace's folder, import it with --tenant %s",
			item.Namespace, item.Namespace)
	}
	return s
}

// CreateSecrets creates the missing Secrets. It never overwrites one.
func (k Importer) CreateSecrets(ctx context.Context, secrets []*ControlPlaneSecret) error {
	for _, s := range secrets {
		if s.Outcome != Found {
			continue
		}
		if err := k.createSecret(ctx, s); err != nil {
			return fmt.Errorf("secret %s/%s: %w", s.Namespace, s.Name, err)
		}
	}
	return nil
}

func (k Importer) createSecret(ctx context.Context, s *ControlPlaneSecret) error {
	existing := &corev1.Secret{}
	err := k.Client.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: s.Name}, existing)
	switch {
	case err == nil && containsAll(existing.Data, s.content.Data):
		s.Outcome = Present
		return nil
	case err == nil:
		s.refuse("it exists with different keys, because the control plane was created before this import: " +
			"delete both, import again, and then create the control plane")
		return nil
	case client.IgnoreNotFound(err) != nil:
		return err
	}
	if exists, err := k.namespaceExists(ctx, s.Namespace); err != nil || !exists {
		s.refuse(noNamespace)
		return err
	}
	if k.DryRun {
		return nil
	}
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: s.Namespace, Name: s.Name, Labels: maps.Clone(s.content.Labels)}, Data: s.content.Data,
	}
	maps.DeleteFunc(secret.Labels, func(label, _ string) bool { return !strings.HasPrefix(label, "kamaji.clastix.io/") })
	if err := k.Client.Create(ctx, secret); apierrors.IsInvalid(err) {
		s.refuse("the API server rejected it")
		return nil
	} else if err != nil {
		return err
	}
	s.Outcome = Imported
	return nil
}

// containsAll reports whether data has all the wanted keys and values. Kamaji adds keys of its own.
func containsAll(data, wanted map[string][]byte) bool {
	for key, value := range wanted {
		if !bytes.Equal(data[key], value) {
			return false
		}
	}
	return true
}
