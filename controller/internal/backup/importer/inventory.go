// Package importer tells what a bucket holds, and makes Backups of it where the Kubernetes cluster that knew them is gone.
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
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Bucket is read and listed, and never written.
type Bucket interface {
	store.Reader
	store.Lister
}

// Outcome is what became of an object.
type Outcome string

// Outcomes.
const (
	Found    Outcome = "Found"    // it can be imported
	Imported Outcome = "Imported" // there is a Backup of it now
	Present  Outcome = "Present"  // there was one before
	Refused  Outcome = "Refused"  // Problem says why
)

// Item is one snapshot in the bucket.
type Item struct {
	Key       string `json:"key"`
	SizeBytes int64  `json:"sizeBytes"`
	// Manifest tells that what follows comes from the manifest, and not from the snapshot's own content.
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
	// Sealed tells that the Secrets of the control planes lie beside it, encrypted.
	Sealed  bool    `json:"sealed,omitempty"`
	Outcome Outcome `json:"outcome"`
	Problem string  `json:"problem,omitempty"`

	request backupstrategy.BackupRequest
	// beside has the sizes of the objects that belong to the snapshot, by their suffix.
	beside map[string]int64
}

func (i *Item) refuse(format string, args ...any) {
	i.Outcome, i.Problem = Refused, fmt.Sprintf(format, args...)
}

// Inventory looks through the part of a bucket that a strategy writes to.
type Inventory struct {
	Bucket Bucket
	Places Places
	// Newest limits the snapshots of each lineage, and skips safety snapshots and half-restored ones; 0 means all.
	Newest int
	// Namespace, where it is set, is the only one.
	Namespace string
	// Lineage, if set, is the only one.
	Lineage string

	// Skipped lists the objects that the last call of Find passed over.
	Skipped []Skip
}

// readers is how many objects are looked at side by side.
const readers = 16

const snapshotSuffix = ".db"

// Find lists the snapshots, by namespace and time.
func (v *Inventory) Find(ctx context.Context) ([]*Item, error) {
	v.Skipped = nil
	items, err := v.list(ctx)
	if err != nil {
		return nil, err
	}
	items = v.limitUndescribed(items)
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(readers)
	for _, item := range items {
		group.Go(func() error { return v.look(groupCtx, item) })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	items = v.choose(items)
	slices.SortFunc(v.Skipped, func(a, b Skip) int { return cmp.Compare(a.Key, b.Key) })
	slices.SortFunc(items, func(a, b *Item) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), a.TakenAt.Compare(b.TakenAt), cmp.Compare(a.Key, b.Key))
	})
	return items, nil
}

// list returns an item for each snapshot in the bucket.
func (v *Inventory) list(ctx context.Context) (items []*Item, err error) {
	prefix, err := v.Places.Prefix(v.Namespace)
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
			v.skip(o.Key, "temporary copy made by a restore")
		case strings.HasSuffix(o.Key, snapshotSuffix):
			items = append(items, &Item{Key: o.Key, SizeBytes: o.Size, TakenAt: o.Modified.UTC(), Outcome: Found})
		case !strings.HasSuffix(o.Key, "/"): // some stores list folders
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
	i.beside = map[string]int64{}
	for _, suffix := range []string{backupstrategy.ManifestSuffix, backupstrategy.SecretsSuffix} {
		if size, there := others[i.Key+suffix]; there {
			i.beside[suffix] = size
			delete(others, i.Key+suffix)
		}
	}
	_, i.Sealed = i.beside[backupstrategy.SecretsSuffix]
}

func (i *Item) described() bool {
	_, there := i.beside[backupstrategy.ManifestSuffix]
	return there
}

// readBeside reads an object that belongs to a snapshot. One that is too large is a terminal error, which affects this snapshot only.
func (v *Inventory) readBeside(ctx context.Context, item *Item, suffix string, limit int64) ([]byte, error) {
	if size := item.beside[suffix]; size > limit {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid, "its %s file has %d bytes; the limit is %d", suffix, size, limit)
	}
	return store.Text(ctx, v.Bucket, item.Key+suffix, limit)
}
