package importer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
)

// Outcome is the result of importing a snapshot or a Secret.
type Outcome string

// Values of Outcome.
const (
	// Found means that the object can be imported.
	Found Outcome = "Found"
	// Imported means that this run has created the object.
	Imported Outcome = "Imported"
	// Present means that the object already existed.
	Present Outcome = "Present"
	// Refused means that the object cannot be imported. The field Problem says why.
	Refused Outcome = "Refused"
)

// Item is one snapshot in a bucket, or one copy in a mirror.
type Item struct {
	Key       string `json:"key"`
	SizeBytes int64  `json:"sizeBytes"`
	// Manifest means that the following fields come from the manifest instead of the snapshot's content.
	Manifest      bool                         `json:"manifest"`
	Namespace     string                       `json:"namespace,omitempty"`
	Application   string                       `json:"application,omitempty"`
	Backup        string                       `json:"backup,omitempty"`
	TakenAt       time.Time                    `json:"takenAt"`
	EtcdVersion   string                       `json:"etcdVersion,omitempty"`
	ControlPlanes backupstrategy.ControlPlanes `json:"controlPlanes,omitempty"`
	// Lineage is the ID of the snapshot's lineage (see package lineage). If the manifest has no lineage, it is the
	// cluster's UID.
	Lineage string `json:"lineage,omitempty"`
	// SafetyFor names the RestoreJob that took the snapshot, if it is a safety snapshot.
	SafetyFor string `json:"safetyFor,omitempty"`
	// OnlyPrefix is the prefix of the keys in a snapshot of one control plane.
	OnlyPrefix string `json:"onlyPrefix,omitempty"`
	// Sealed means that an encrypted recovery document, with the control planes' Secrets, is stored with the snapshot.
	Sealed  bool    `json:"sealed,omitempty"`
	Outcome Outcome `json:"outcome"`
	Problem string  `json:"problem,omitempty"`

	// InCluster means that the item stands for a Backup of this cluster that the mirror lacks.
	InCluster bool `json:"-"`

	// request describes the Backup that an import creates.
	request backupstrategy.BackupRequest
	// companions has the sizes of the objects beside the snapshot, by suffix: the manifest and the recovery document.
	companions map[string]int64
	// mirrored is set if the item is a copy in a mirror.
	mirrored *mirrorCopy
	// namespaceUID selects the encrypted folder of a private store in which the snapshot is, or was before it was copied.
	namespaceUID string
}

// State describes the snapshot for package goodstate, which finds the newest good snapshot for a recovery. The state's
// name is the item's key.
func (i *Item) State() goodstate.State {
	state := goodstate.New(i.Key, i.TakenAt, i.SafetyFor, i.ControlPlanes)
	state.ClusterUID = i.request.Facts.ClusterUID
	return state
}

// Usable reports whether the snapshot can be imported, and has no flaw. A snapshot has a flaw if it is a safety
// snapshot, or if all its control planes are half restored, which means that a restore had written only some keys.
func (i *Item) Usable() bool {
	return i.Outcome != Refused && i.State().Flaw == ""
}

// initialRevision is the revision of an etcd before its first write.
const initialRevision = "1"

// NeverWritten reports whether the snapshot is of an etcd that had not had a single write.
func (i *Item) NeverWritten() bool {
	return i.request.Facts.Revision == initialRevision
}

// ClusterSpec returns the spec that the EtcdCluster had, as JSON, or "".
func (i *Item) ClusterSpec() string {
	return i.request.Facts.ClusterSpec
}

// Object returns where the item's Backup expects the snapshot.
func (i *Item) Object() backupstrategy.S3Object {
	object := i.request.Destination.Snapshot(i.request.Snapshot, i.OnlyPrefix)
	object.SizeBytes = i.SizeBytes
	object.Checksum = i.request.Artifact.Checksum
	return object
}

// StoreIn assigns the item's Backup to a BackupClass, and writes nothing. Restores read the snapshot from that class's
// destination, and stage it there.
func (i *Item) StoreIn(class Destinations) error {
	destination, err := class.For(i.Namespace, i.Application)
	if err != nil {
		return err
	}
	if i.namespaceUID != "" {
		destination = destination.OfNamespace(types.UID(i.namespaceUID))
	}

	i.request.Namespace = i.Namespace
	i.request.ApplicationRef = etcdApplication(i.Application)
	i.request.Destination = destination
	i.request.Strategy = class.Strategy.Name
	i.request.Parameters = class.Entry.Parameters
	i.request.Artifact.URI = i.Object().URI()
	i.request.Artifact.SizeBytes = i.SizeBytes
	return nil
}

func (i *Item) refuse(format string, args ...any) {
	i.Outcome = Refused
	i.Problem = fmt.Sprintf(format, args...)
}

// ofOneControlPlane reports whether the item's name, its manifest or its content says so.
func (i *Item) ofOneControlPlane() bool {
	_, ofControlPlane, _ := backupstrategy.SnapshotNameOf(i.Key)
	return i.OnlyPrefix != "" || ofControlPlane
}

// IsFromFile reports whether the snapshot was imported from a file. It then says nothing about its etcd.
func (i *Item) IsFromFile() bool {
	return i.OnlyPrefix != "" && i.Lineage == backupstrategy.NoLineage
}

func (i *Item) hasManifest() bool {
	_, ok := i.companions[backupstrategy.ManifestSuffix]
	return ok
}

// newestFirst orders items by time, and items of the same time by key.
func newestFirst(a, b *Item) int {
	return cmp.Or(b.TakenAt.Compare(a.TakenAt), cmp.Compare(a.Key, b.Key))
}

// sortedNewestFirst returns a sorted copy of the list.
func sortedNewestFirst(items []*Item) []*Item {
	return slices.SortedFunc(slices.Values(items), newestFirst)
}
