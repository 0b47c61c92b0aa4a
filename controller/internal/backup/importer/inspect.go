package importer

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
)

// maxManifestBytes bounds the size of a manifest. The largest part of a manifest is the spec of an EtcdCluster, which
// the API server limits to less than this.
const maxManifestBytes = 4 << 20

// inspect fills in an item from its manifest. Without a manifest, it reads the snapshot itself. It then checks that the
// snapshot is where a restore would look for it. A bad snapshot marks the item as Refused. An error means that the
// object store is unavailable.
func (inv *Inventory) inspect(ctx context.Context, item *Item) error {
	snapshot, _ := snapshotName(item.Key)
	item.request = newRequest(snapshot)

	var err error
	switch {
	case item.isEncrypted() && !inv.Destinations.Private():
		item.refuse("it is in a private store: name that store's Secret in annotation %s of strategy %q",
			backupstrategy.AnnotationPrivateStore, inv.Destinations.Strategy.Name)
	case item.hasManifest():
		err = inv.readManifest(ctx, item)
	default:
		err = inv.readContent(ctx, item, snapshot)
	}
	if err == nil && item.Outcome == Found {
		err = inv.checkIdentity(ctx, item)
	}
	if fault.ClassOf(err) == fault.Terminal {
		item.refuse("%v", err)
	} else if err != nil {
		return err
	}

	if item.Outcome == Found {
		inv.checkLocation(item)
	}
	if item.Outcome == Refused {
		// The manifest may have been planted in another tenant's folder, so its control planes must not be reported.
		item.ControlPlanes = nil
	}
	item.Lineage = cmp.Or(item.Lineage, lineage.Unknown)
	return nil
}

func (inv *Inventory) readManifest(ctx context.Context, item *Item) error {
	raw, err := inv.readCompanion(ctx, item, backupstrategy.ManifestSuffix, maxManifestBytes)
	if err != nil {
		return err
	}
	manifest, err := backupstrategy.ParseManifest(raw)
	if err != nil {
		item.refuse("%s%s: %v", item.Key, backupstrategy.ManifestSuffix, err)
		return nil //nolint:nilerr // the item reports it
	}
	if item.isEncrypted() {
		item.SizeBytes = manifest.Object.SizeBytes // The listing has the compressed size.
	}
	item.fillFromManifest(manifest)
	return nil
}

// newRequest starts the request for the Backup of an imported snapshot.
func newRequest(snapshot string) backupstrategy.BackupRequest {
	return backupstrategy.BackupRequest{
		Snapshot: snapshot,
		Labels:   map[string]string{backupsv1alpha1.LabelImported: "true"},
	}
}

// fillFromManifest fills in the item from a manifest, or refuses the item. The manifest is untrusted, because any
// client with write access to the bucket can create one.
func (i *Item) fillFromManifest(m backupstrategy.Manifest) {
	manifestName := i.Key + backupstrategy.ManifestSuffix
	if i.mirrored != nil {
		manifestName = "its manifest"
	}
	if !namesAreValid(m) {
		i.refuse("%s: it contains an invalid object name", manifestName)
		return
	}
	if hasUnsafeChars(m.Lineage, m.SafetyFor, m.OnlyPrefix, m.Etcd.ClusterUID, m.Etcd.Version) {
		i.refuse("%s: lineage, safetyFor, onlyPrefix or a field of etcd contains a space or an unprintable character",
			manifestName)
		return
	}
	if m.Object.SizeBytes != i.SizeBytes {
		// The item is filled in all the same, so that the report can say whose snapshot is damaged.
		i.refuse("it has %d bytes, but its manifest records %d: it is damaged or was replaced",
			i.SizeBytes, m.Object.SizeBytes)
	}

	i.Manifest = true
	i.Namespace = m.Namespace
	i.Application = m.Application.Name
	i.Backup = m.Name
	i.TakenAt = m.TakenAt.UTC()
	i.EtcdVersion = m.Etcd.Version
	i.ControlPlanes = m.ControlPlanes
	i.Lineage = cmp.Or(m.Lineage, m.Etcd.ClusterUID)
	i.SafetyFor = m.SafetyFor
	i.OnlyPrefix = m.OnlyPrefix

	i.request.TakenAt = m.TakenAt
	i.request.StoredAt = m.StoredAt
	i.request.Facts = m.Facts()
	i.request.Artifact.Checksum = m.Object.Checksum
	if m.Plan != "" {
		i.request.PlanRef = &corev1.LocalObjectReference{Name: m.Plan}
	}
}

// namesAreValid reports whether a manifest is that of an etcd, and names only objects that could exist.
func namesAreValid(m backupstrategy.Manifest) bool {
	if !validObjectNames(m.Namespace, m.Name, m.Application.Name) {
		return false
	}
	if !backupstrategy.IsEtcdApplication(m.Application) {
		return false
	}
	for _, cp := range m.ControlPlanes {
		if !validObjectNames(cp.Namespace, cp.Name) {
			return false
		}
		if hasUnsafeChars(cp.DataStore, string(cp.DataStoreSchema), cp.DataStoreUsername) {
			return false
		}
	}
	return true
}

// readContent fills in an item that has no manifest. It takes the namespace and the application from the members'
// addresses in the snapshot.
func (inv *Inventory) readContent(ctx context.Context, item *Item, snapshot string) error {
	facts, err := inv.peek(ctx, item)
	if err != nil {
		return err
	}
	if item.OnlyPrefix = facts.OnlyPrefix(); item.OnlyPrefix != "" {
		item.refuse("it is a snapshot of one control plane, and without its manifest it gets no Backup. " +
			"Download the file to read objects from it")
		return nil
	}
	item.Backup = snapshot
	item.EtcdVersion = facts.Minor()
	item.request.TakenAt = metav1.NewTime(item.TakenAt)

	for _, member := range facts.Members {
		for _, address := range slices.Concat(member.PeerURLs, member.ClientURLs) {
			namespace, application := parseMemberURL(address)
			if validObjectNames(namespace, application, snapshot) {
				item.Namespace = namespace
				item.Application = application
				return nil
			}
		}
	}
	item.refuse("it has no manifest, and its members' addresses contain no namespace: " +
		"create its Backup manually, as in " + manual.ExampleBackupOfObject)
	return nil
}

// peek reads only a few pages of a snapshot, and does not verify it. An encrypted snapshot can be read only from its
// start, so it is downloaded first.
func (inv *Inventory) peek(ctx context.Context, item *Item) (database.Facts, error) {
	if !item.isEncrypted() {
		return database.Peek(ctx, store.At(ctx, inv.Bucket, item.Key), item.SizeBytes)
	}
	file, err := scratch.TempFile(os.TempDir())
	if err != nil {
		return database.Facts{}, err
	}
	defer func() { _ = file.Close() }()
	if err := artifact.Download(ctx, inv.Bucket, item.Key, artifact.Record{}, file); err != nil {
		return database.Facts{}, err
	}
	if item.SizeBytes, err = file.Seek(0, io.SeekEnd); err != nil {
		return database.Facts{}, err
	}
	return database.Peek(ctx, file, item.SizeBytes)
}

// parseMemberURL parses an address such as https://etcd-x2k4p.etcd.tenant-a.svc:2380. The Service is named CLUSTER, or
// CLUSTER-headless under the previous operator. Both results are empty if the address is not that of a Service.
func parseMemberURL(address string) (namespace, cluster string) {
	parsed, err := url.Parse(address)
	if err != nil {
		return "", ""
	}

	// The two labels before "svc" are the Service and its namespace.
	labels := strings.Split(parsed.Hostname(), ".")
	svc := slices.Index(labels, "svc")
	if svc < 2 {
		return "", ""
	}
	service := labels[svc-2]
	namespace = labels[svc-1]
	return namespace, strings.TrimSuffix(service, "-headless")
}

// validObjectNames reports whether Kubernetes objects can have all of these names.
func validObjectNames(names ...string) bool {
	for _, name := range names {
		if problems := validation.IsDNS1123Subdomain(name); len(problems) > 0 {
			return false
		}
	}
	return true
}

// hasUnsafeChars reports whether any of these texts from the bucket contains anything but visible ASCII characters.
func hasUnsafeChars(texts ...string) bool {
	unsafe := func(r rune) bool { return r <= ' ' || r > '~' }
	for _, s := range texts {
		if strings.ContainsFunc(s, unsafe) {
			return true
		}
	}
	return false
}

// checkLocation assigns an item to the BackupClass, and refuses the item if a restore would look for its snapshot at
// another key. This prevents a manifest in one tenant's folder from creating a Backup for another tenant.
func (inv *Inventory) checkLocation(item *Item) {
	if err := item.StoreIn(inv.Destinations); err != nil {
		item.refuse("%v", err)
		return
	}

	expected := item.Object()
	if expected.Key != item.Key {
		item.refuse("for etcd %q of namespace %q, strategy %q expects the snapshot at %s, "+
			"so a restore would not find it",
			item.Application, item.Namespace, inv.Destinations.Strategy.Name, expected.URI())
	}
}
