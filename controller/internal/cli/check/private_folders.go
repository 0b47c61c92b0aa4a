package check

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// folder sums up the snapshots of one etcd, the files beside them, and its change logs.
type folder struct {
	snapshots map[string]store.Listed // by key
	objects   int
	bytes     int64
	lastWrite time.Time
	// foreign means that it also has objects that this product does not write.
	foreign bool
}

// listFolders returns the folders that have any object of this product, by their prefix.
func (s *privateStore) listFolders(ctx context.Context) (map[string]*folder, error) {
	folders := map[string]*folder{}
	foreign := sets.New[string]()
	for object, err := range s.List(ctx, s.root.Prefix) {
		if err != nil {
			return nil, err
		}
		prefix, isOurs := importer.FolderOf(object.Key)
		if !isOurs {
			if !strings.HasSuffix(object.Key, "/") {
				foreign.Insert(path.Dir(object.Key) + "/")
			}
			continue
		}
		f := folders[prefix]
		if f == nil {
			f = &folder{snapshots: map[string]store.Listed{}}
			folders[prefix] = f
		}
		f.objects++
		f.bytes += object.Size
		if object.Modified.After(f.lastWrite) {
			f.lastWrite = object.Modified
		}
		if _, _, isSnapshot := backupstrategy.SnapshotNameOf(object.Key); isSnapshot {
			f.snapshots[object.Key] = object
		}
	}
	for prefix, f := range folders {
		f.foreign = foreign.Has(prefix)
	}
	return folders, nil
}

// warnOfUnownedFolders lists the folders that belong to no etcd and no Backup. It needs those of all namespaces.
func (c *checker) warnOfUnownedFolders(ctx context.Context, r *result, s *privateStore, folders map[string]*folder) error {
	if c.namespace != metav1.NamespaceAll {
		return nil
	}
	owned, err := c.ownedFolders(ctx, s)
	if err != nil {
		return err
	}
	for _, prefix := range slices.Sorted(maps.Keys(folders)) {
		f := folders[prefix]
		if owned.Has(prefix) {
			continue
		}
		uri := s.root.Object(prefix).URI()
		remedy := "remove it: aws s3 rm --recursive --endpoint-url " + text.ShellQuote(s.Config.Endpoint) + " " + text.ShellQuote(uri)
		switch {
		case f.foreign:
			remedy = "remove its snapshots and its change log, but not the other objects in it."
		case !s.root.Object(prefix + "any").Encrypted():
			// The encrypted folders of that etcd are below it.
			remedy += " --exclude '*/*' --include 'changelog/*'"
		}
		r.warnf("%s belongs to no etcd and no Backup: %s, %s, last written %s ago. "+
			"Unless another cluster uses it or you may want to recover it, %s",
			uri, text.Count(f.objects, "object"), text.Size(f.bytes), terminal.Duration(c.now.Sub(f.lastWrite)), remedy)
	}
	return nil
}

// ownedFolders returns the prefixes in the store's bucket that a Backup names, or that any class gives an etcd.
func (c *checker) ownedFolders(ctx context.Context, s *privateStore) (sets.Set[string], error) {
	owned := sets.New[string]()
	for _, objects := range s.backups {
		for _, object := range objects {
			owned.Insert(object.Folder().Prefix)
		}
	}

	uids := map[string]types.UID{}
	if err := command.Each(ctx, c, &corev1.NamespaceList{}, func(n *corev1.Namespace) { uids[n.Name] = n.UID }); err != nil {
		return nil, err
	}
	etcds, err := c.allEtcds()
	for _, entry := range c.entries {
		class, isValid := entry.destinations()
		if !isValid {
			continue
		}
		for _, e := range etcds {
			if folder, err := class.For(e.Namespace, e.Name); err == nil && folder.Bucket == s.root.Bucket {
				owned.Insert(folder.OfNamespace(uids[e.Namespace]).Prefix)
			}
		}
	}
	return owned, err
}
