// Package importer lists the snapshots in a bucket or a mirror and creates Backups for them, for disaster recovery.
package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Bucket gives read-only access to a bucket.
type Bucket interface {
	store.Reader
	store.Lister
}

// Outcome is the result of importing one object.
type Outcome string

// Values of Outcome.
const (
	Found    Outcome = "Found"    // it can be imported
	Imported Outcome = "Imported" // this run created it
	Present  Outcome = "Present"  // it already existed
	Refused  Outcome = "Refused"  // see Problem
)

// Item is one snapshot in the bucket.
type Item struct {
	Key       string `json:"key"`
	SizeBytes int64  `json:"sizeBytes"`
	// Manifest means that the following fields come from the manifest instead of the snapshot's content.
	Manifest      bool                                  `json:"manifest"`
	Namespace     string                                `json:"namespace,omitempty"`
	Application   string                                `json:"application,omitempty"`
	Backup        string                                `json:"backup,omitempty"`
	TakenAt       time.Time                             `json:"takenAt"`
	EtcdVersion   string                                `json:"etcdVersion,omitempty"`
	ControlPlanes []backupstrategy.ManifestControlPlane `json:"controlPlanes,omitempty"`
	// Lineage is the history of data that the snapshot belongs to. For a manifest of an earlier release it is the cluster's UID.
	Lineage string `json:"lineage,omitempty"`
	// SafetyFor names the RestoreJob whose safety snapshot it is.
	SafetyFor string `json:"safetyFor,omitempty"`
	// Sealed means that the encrypted Secrets of the control planes are stored with the snapshot.
	Sealed  bool    `json:"sealed,omitempty"`
	Outcome Outcome `json:"outcome"`
	Problem string  `json:"problem,omitempty"`

	request backupstrategy.BackupRequest
	// companions holds the sizes of the manifest and the sealed keys, by suffix.
	companions map[string]int64
	// mirrored is set if the item is a copy in a mirror.
	mirrored *mirrored
}

// State describes the snapshot, under its key.
func (i *Item) State() goodstate.State {
	return goodstate.New(i.Key, i.TakenAt, i.SafetyFor, i.ControlPlanes)
}

// Usable reports whether the snapshot can be imported, and has no flaw.
func (i *Item) Usable() bool { return i.Outcome != Refused && i.State().Flaw == "" }

// NeverWritten reports whether the snapshot is of an etcd that had not had a single write.
func (i *Item) NeverWritten() bool { return i.request.Facts.Revision == "1" }

// ClusterSpec returns the spec that the EtcdCluster had, as JSON, or "".
func (i *Item) ClusterSpec() string { return i.request.Facts.ClusterSpec }

// Object returns where the item's Backup expects the snapshot.
func (i *Item) Object() backupstrategy.S3Object {
	d := i.request.Destination
	o := d.Object(d.ObjectKey(i.request.Snapshot))
	o.SizeBytes, o.Checksum = i.SizeBytes, i.request.Artifact.Checksum
	return o
}

// StoreIn makes the item's Backup one of a class. Restores read the snapshot from that class's destination, and stage it there.
func (i *Item) StoreIn(class Destinations) error {
	d, err := class.For(i.Namespace, i.Application)
	if err != nil {
		return err
	}
	r := &i.request
	r.Namespace, r.ApplicationRef, r.Destination = i.Namespace, application(i.Application), d
	r.Strategy, r.Parameters = class.Strategy.Name, class.Entry.Parameters
	r.Artifact.URI, r.Artifact.SizeBytes = d.URI(r.Snapshot), i.SizeBytes
	return nil
}

func (i *Item) refuse(format string, args ...any) {
	i.Outcome, i.Problem = Refused, fmt.Sprintf(format, args...)
}

// Inventory lists the part of a bucket that a strategy writes to, or a mirror.
type Inventory struct {
	// Exactly one of Bucket and Mirror is set.
	Bucket       Bucket
	Mirror       *Mirror
	Destinations Destinations
	// Newest limits the snapshots of each lineage, and skips safety snapshots and half-restored ones; 0 means all.
	Newest int
	// KeepFlawed also returns those snapshots. They do not count for Newest.
	KeepFlawed bool
	// Namespace, if set, selects one namespace.
	Namespace string
	// Lineage, if set, selects one lineage.
	Lineage string

	// Skipped lists the objects that the last call of Find skipped.
	Skipped []Skip
}

// concurrentReads is the number of objects that are inspected in parallel.
const concurrentReads = 16

const snapshotSuffix = ".db"

// Find lists the snapshots, sorted by namespace and time.
func (v *Inventory) Find(ctx context.Context) ([]*Item, error) {
	v.Skipped = nil
	find := v.findSnapshots
	if v.Mirror != nil {
		find = v.findCopies
	}
	items, err := find(ctx)
	if err != nil {
		return nil, err
	}
	items = v.choose(items)
	slices.SortFunc(v.Skipped, func(a, b Skip) int { return cmp.Compare(a.Key, b.Key) })
	slices.SortFunc(items, func(a, b *Item) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), a.TakenAt.Compare(b.TakenAt), cmp.Compare(a.Key, b.Key))
	})
	return items, nil
}

func (v *Inventory) findSnapshots(ctx context.Context) ([]*Item, error) {
	items, err := v.list(ctx)
	if err != nil {
		return nil, err
	}
	items = v.limitWithoutManifest(items)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentReads)
	for _, item := range items {
		group.Go(func() error { return v.inspect(ctx, item) })
	}
	return items, group.Wait()
}

// list returns an item for each snapshot in the bucket.
func (v *Inventory) list(ctx context.Context) (items []*Item, err error) {
	prefix, err := v.Destinations.Prefix(v.Namespace)
	if err != nil {
		return nil, err
	}
	others := map[string]int64{}
	for o, err := range v.Bucket.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		switch _, prepared := artifact.PreparedFor(o.Key); {
		case prepared:
			v.skip(o.Key, "staged snapshot of a restore")
		case strings.HasSuffix(o.Key, snapshotSuffix):
			items = append(items, &Item{Key: o.Key, SizeBytes: o.Size, TakenAt: o.Modified.UTC(), Outcome: Found})
		case !strings.HasSuffix(o.Key, "/") && !inChangeLog(o.Key): // some stores list folders
			others[o.Key] = o.Size
		}
	}
	for _, item := range items {
		item.claim(others)
	}
	for key := range others {
		if strings.HasSuffix(key, snapshotSuffix+backupstrategy.ManifestSuffix) || strings.HasSuffix(key, backupstrategy.SecretsSuffix) {
			v.skip(key, "its snapshot is missing")
		} else {
			v.skip(key, "not a snapshot: the name does not end in "+snapshotSuffix)
		}
	}
	return items, nil
}

// claim takes the manifest and the sealed keys of a snapshot out of the other objects.
func (i *Item) claim(others map[string]int64) {
	i.companions = map[string]int64{}
	for _, suffix := range []string{backupstrategy.ManifestSuffix, backupstrategy.SecretsSuffix} {
		if size, ok := others[i.Key+suffix]; ok {
			i.companions[suffix] = size
			delete(others, i.Key+suffix)
		}
	}
	_, i.Sealed = i.companions[backupstrategy.SecretsSuffix]
}

func (i *Item) hasManifest() bool {
	_, ok := i.companions[backupstrategy.ManifestSuffix]
	return ok
}

// readCompanion reads a manifest or sealed keys. An oversized file is a terminal error, which affects this snapshot only.
func (v *Inventory) readCompanion(ctx context.Context, item *Item, suffix string, limit int64) ([]byte, error) {
	if size := item.companions[suffix]; size > limit {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid, "its %s file has %d bytes; the limit is %d", suffix, size, limit)
	}
	return store.Text(ctx, v.Bucket, item.Key+suffix, limit)
}
