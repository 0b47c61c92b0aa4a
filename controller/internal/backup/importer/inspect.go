package importer

import (
	"cmp"
	"context"
	"net/url"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// maxManifest bounds the size of a manifest. Its largest part is the spec of an EtcdCluster, which the API server limits to less.
const maxManifest = 4 << 20

// inspect finds the application of a snapshot. It returns an error only if the object store is unavailable.
func (v *Inventory) inspect(ctx context.Context, item *Item) error {
	snapshot := strings.TrimSuffix(path.Base(item.Key), snapshotSuffix)
	item.request = newRequest(snapshot)
	var err error
	if item.hasManifest() {
		err = v.readManifest(ctx, item)
	} else {
		err = v.readContent(ctx, item, snapshot)
	}
	switch {
	case err != nil && fault.ClassOf(err) != fault.Terminal:
		return err
	case err != nil:
		item.refuse("%v", err)
	case item.Outcome == Found:
		v.checkLocation(item)
	}
	if item.Outcome == Refused {
		item.ControlPlanes = nil // the manifest may be in another tenant's folder
	}
	item.Lineage = cmp.Or(item.Lineage, lineage.Unknown)
	return nil
}

func (v *Inventory) readManifest(ctx context.Context, item *Item) error {
	text, err := v.readCompanion(ctx, item, backupstrategy.ManifestSuffix, maxManifest)
	if err != nil {
		return err
	}
	m, err := backupstrategy.ParseManifest(text)
	if err != nil {
		item.refuse("%s%s: %v", item.Key, backupstrategy.ManifestSuffix, err)
		return nil //nolint:nilerr // the item reports it
	}
	item.describe(m)
	return nil
}

func newRequest(snapshot string) backupstrategy.BackupRequest {
	return backupstrategy.BackupRequest{Snapshot: snapshot, Labels: map[string]string{backupsv1alpha1.LabelImported: "true"}}
}

// describe fills in the item from a manifest. That is untrusted: any client with write access to the bucket can create one.
func (i *Item) describe(m backupstrategy.Manifest) {
	manifest := i.Key + backupstrategy.ManifestSuffix
	if i.mirrored != nil {
		manifest = "its manifest"
	}
	if !validNames(m.Namespace, m.Name, m.Application.Name) || !backupstrategy.IsEtcdApplication(m.Application) ||
		slices.ContainsFunc(m.ControlPlanes, invalidControlPlane) {
		i.refuse("%s: it contains an invalid object name", manifest)
		return
	}
	if slices.ContainsFunc([]string{m.Lineage, m.SafetyFor, m.Etcd.ClusterUID, m.Etcd.Version}, hasUnsafeChars) {
		i.refuse("%s: lineage, safetyFor or a field of etcd contains a space or an unprintable character", manifest)
		return
	}
	if m.Object.SizeBytes != i.SizeBytes {
		i.refuse("it has %d bytes, but its manifest records %d: it is damaged or was replaced", i.SizeBytes, m.Object.SizeBytes)
	}
	i.Manifest, i.Namespace, i.Application, i.Backup = true, m.Namespace, m.Application.Name, m.Name
	i.TakenAt, i.EtcdVersion, i.ControlPlanes = m.TakenAt.UTC(), m.Etcd.Version, m.ControlPlanes
	i.Lineage, i.SafetyFor = cmp.Or(m.Lineage, m.Etcd.ClusterUID), m.SafetyFor
	i.request.TakenAt, i.request.StoredAt = m.TakenAt, m.StoredAt
	i.request.Facts, i.request.Artifact.Checksum = m.Facts(), m.Object.Checksum
	if m.Plan != "" {
		i.request.PlanRef = &corev1.LocalObjectReference{Name: m.Plan}
	}
}

// readContent takes the namespace and the application from the members' addresses in the snapshot.
func (v *Inventory) readContent(ctx context.Context, item *Item, snapshot string) error {
	facts, err := artifact.Peek(ctx, store.At(ctx, v.Bucket, item.Key), item.SizeBytes)
	if err != nil {
		return err
	}
	item.Backup, item.EtcdVersion, item.request.TakenAt = snapshot, facts.Minor(), metav1.NewTime(item.TakenAt)
	for _, m := range facts.Members {
		for _, address := range append(m.PeerURLs, m.ClientURLs...) {
			if item.Namespace, item.Application = parseMemberURL(address); validNames(item.Namespace, item.Application, snapshot) {
				return nil
			}
		}
	}
	item.Namespace, item.Application = "", ""
	item.refuse("it has no manifest, and its members' addresses contain no namespace: create its Backup manually")
	return nil
}

// parseMemberURL parses an address such as https://etcd-x2k4p.etcd.tenant-a.svc:2380. The previous operator's Services end in -headless.
func parseMemberURL(address string) (namespace, cluster string) {
	u, err := url.Parse(address)
	if err != nil {
		return "", ""
	}
	labels := strings.Split(u.Hostname(), ".")
	if at := slices.Index(labels, "svc"); at >= 2 {
		return labels[at-1], strings.TrimSuffix(labels[at-2], "-headless")
	}
	return "", ""
}

func validNames(names ...string) bool {
	return !slices.ContainsFunc(names, func(n string) bool { return len(validation.IsDNS1123Subdomain(n)) > 0 })
}

// hasUnsafeChars reports whether text from the bucket contains anything but visible ASCII characters.
func hasUnsafeChars(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

func invalidControlPlane(p backupstrategy.ManifestControlPlane) bool {
	return !validNames(p.Namespace, p.Name) || hasUnsafeChars(p.DataStore) || hasUnsafeChars(p.DataStoreSchema) ||
		hasUnsafeChars(p.DataStoreUsername)
}

// checkLocation checks that a restore would look for the object at its actual key. This prevents a manifest in one tenant's folder from
// creating a Backup for another tenant.
func (v *Inventory) checkLocation(item *Item) {
	if err := item.StoreIn(v.Destinations); err != nil {
		item.refuse("%v", err)
	} else if o := item.Object(); o.Key != item.Key {
		item.refuse("for etcd %q of namespace %q, strategy %q expects the snapshot at %s, so a restore would not find it",
			item.Application, item.Namespace, v.Destinations.Strategy.Name, o.URI())
	}
}

func application(name string) corev1.TypedLocalObjectReference {
	group := backupsv1alpha1.DefaultApplicationGroup
	return corev1.TypedLocalObjectReference{APIGroup: &group, Kind: backupsv1alpha1.EtcdApplicationKind, Name: name}
}
