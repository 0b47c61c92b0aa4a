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

// maxManifest bounds what is read of a manifest: an EtcdCluster's spec is the largest part of it, and the API server takes no more.
const maxManifest = 4 << 20

// look finds out whose a snapshot is. Only a store that does not answer is an error.
func (v *Inventory) look(ctx context.Context, item *Item) error {
	snapshot := strings.TrimSuffix(path.Base(item.Key), snapshotSuffix)
	item.request = backupstrategy.BackupRequest{
		Snapshot: snapshot, Strategy: v.Places.Strategy.Name, Parameters: v.Places.Row.Parameters,
		Labels: map[string]string{backupsv1alpha1.LabelImported: "true"},
	}
	var err error
	if item.described() {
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
		v.place(item)
	}
	if item.Outcome == Refused {
		item.ControlPlanes = nil // the manifest may lie in another tenant's folder
	}
	item.Lineage = cmp.Or(item.Lineage, lineage.Unknown)
	return nil
}

func (v *Inventory) readManifest(ctx context.Context, item *Item) error {
	text, err := v.readBeside(ctx, item, backupstrategy.ManifestSuffix, maxManifest)
	if err != nil {
		return err
	}
	m, err := backupstrategy.ParseManifest(text)
	if err != nil {
		item.refuse("%s%s: %v", item.Key, backupstrategy.ManifestSuffix, err)
		return nil //nolint:nilerr // the item says it
	}
	// Whoever can write to the bucket can write a manifest.
	if !named(m.Namespace, m.Name, m.Application.Name) || !backupstrategy.IsEtcdApplication(m.Application) || slices.ContainsFunc(m.ControlPlanes, unnamed) {
		item.refuse("%s%s: it names something that no object can be called", item.Key, backupstrategy.ManifestSuffix)
		return nil
	}
	if slices.ContainsFunc([]string{m.Lineage, m.SafetyFor, m.Etcd.ClusterUID, m.Etcd.Version}, odd) {
		item.refuse("%s%s: lineage, safetyFor or a field of etcd contains a space or an unprintable character",
			item.Key, backupstrategy.ManifestSuffix)
		return nil
	}
	if m.Object.SizeBytes != item.SizeBytes {
		item.refuse("it has %d bytes, and its manifest says %d: it is damaged, or another one", item.SizeBytes, m.Object.SizeBytes)
	}
	item.Manifest, item.Namespace, item.Application, item.Backup = true, m.Namespace, m.Application.Name, m.Name
	item.TakenAt, item.EtcdVersion, item.ControlPlanes = m.TakenAt.UTC(), m.Etcd.Version, m.ControlPlanes
	item.Lineage, item.SafetyFor = cmp.Or(m.Lineage, m.Etcd.ClusterUID), m.SafetyFor
	item.request.TakenAt, item.request.StoredAt, item.request.Facts, item.request.Artifact.Checksum = m.TakenAt, m.StoredAt, m.Facts(), m.Object.Checksum
	if m.Plan != "" {
		item.request.PlanRef = &corev1.LocalObjectReference{Name: m.Plan}
	}
	return nil
}

// readContent asks the snapshot itself: each member has an address below its namespace.
func (v *Inventory) readContent(ctx context.Context, item *Item, snapshot string) error {
	facts, err := artifact.Peek(ctx, store.At(ctx, v.Bucket, item.Key), item.SizeBytes)
	if err != nil {
		return err
	}
	item.Backup, item.EtcdVersion, item.request.TakenAt = snapshot, facts.Minor(), metav1.NewTime(item.TakenAt)
	for _, m := range facts.Members {
		for _, address := range append(m.PeerURLs, m.ClientURLs...) {
			if item.Namespace, item.Application = home(address); named(item.Namespace, item.Application, snapshot) {
				return nil
			}
		}
	}
	item.Namespace, item.Application = "", ""
	item.refuse("it has no manifest, and its members' addresses do not tell their namespace: write its Backup by hand")
	return nil
}

// home reads namespace and cluster off a member's address, such as https://etcd-x2k4p.etcd.tenant-a.svc:2380. The former operator's Services end in -headless.
func home(address string) (namespace, cluster string) {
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

func named(names ...string) bool {
	return !slices.ContainsFunc(names, func(n string) bool { return len(validation.IsDNS1123Subdomain(n)) > 0 })
}

// odd reports whether text from the bucket contains anything but visible ASCII characters.
func odd(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

func unnamed(p backupstrategy.ManifestControlPlane) bool {
	return !named(p.Namespace, p.Name) || odd(p.DataStore) || odd(p.DataStoreSchema) || odd(p.DataStoreUsername)
}

// place makes sure that a restore will look for the object where it lies. That keeps a manifest in one tenant's folder from making a Backup for another.
func (v *Inventory) place(item *Item) {
	d, err := v.Places.Of(item.Namespace, item.Application)
	r := &item.request
	switch {
	case err != nil:
		item.refuse("%v", err)
		return
	case d.ObjectKey(r.Snapshot) != item.Key:
		item.refuse("strategy %q leads etcd %q of namespace %q to %s, and no restore would read it here", r.Strategy, item.Application, item.Namespace, d.URI(r.Snapshot))
		return
	}
	r.Namespace, r.Name, r.Destination = item.Namespace, item.Backup, d
	r.ApplicationRef = application(item.Application)
	r.Artifact.URI, r.Artifact.SizeBytes = d.URI(r.Snapshot), item.SizeBytes
}

func application(name string) corev1.TypedLocalObjectReference {
	group := backupsv1alpha1.DefaultApplicationGroup
	return corev1.TypedLocalObjectReference{APIGroup: &group, Kind: backupsv1alpha1.EtcdApplicationKind, Name: name}
}
