package mirror

import (
	"cmp"
	"context"
	"iter"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// Entry is a copy in a listing. A copy is two objects: an encrypted snapshot and its manifest.
type Entry struct {
	Name Name
	// Complete means that both objects exist. Otherwise a write or a deletion is in progress, or was interrupted.
	Complete bool
	// SizeBytes is the size of the encrypted snapshot.
	SizeBytes int64
	// Written is when the later of the two objects was written, by the store's clock.
	Written time.Time
	// Summary describes the copy's control planes for retention. It is empty until Summarize has read it.
	Summary string
}

// concurrentListings is the number of namespaces that are listed at once.
const concurrentListings = 8

// List returns the copies of a namespace, newest first. If the namespace is empty, it returns the copies of all
// namespaces. It ignores all other objects.
func (b Bucket) List(ctx context.Context, namespace string) ([]Entry, error) {
	const withVersions = false
	return b.listCopies(ctx, namespace, withVersions)
}

// ListAll is like List, but includes the copies that delete markers hide. If the store or the credentials do not list
// versions, it returns the same as List.
func (b Bucket) ListAll(ctx context.Context, namespace string) ([]Entry, error) {
	const withVersions = true
	entries, err := b.listCopies(ctx, namespace, withVersions)
	if isRefusal(err) {
		return b.List(ctx, namespace)
	}
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		// A store that does not list versions may also answer with an empty listing.
		return b.List(ctx, namespace)
	}
	return entries, nil
}

func (b Bucket) listCopies(ctx context.Context, namespace string, withVersions bool) ([]Entry, error) {
	prefixes, err := b.prefixesToList(ctx, namespace, withVersions)
	if err != nil {
		return nil, err
	}
	list := b.Store.List
	if withVersions {
		list = b.Store.ListVersions
	}

	entriesByPrefix := make([][]Entry, len(prefixes))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentListings)
	for i, prefix := range prefixes {
		group.Go(func() (err error) {
			entriesByPrefix[i], err = b.collectEntries(list(ctx, prefix))
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	entries := slices.Concat(entriesByPrefix...)
	slices.SortFunc(entries, newestFirst)
	return entries, nil
}

// prefixesToList returns the prefixes that hold the copies of a namespace, or of all namespaces if it is empty. If the
// store can list directories, the prefixes leave out the change logs, which have far more objects.
func (b Bucket) prefixesToList(ctx context.Context, namespace string, withVersions bool) ([]string, error) {
	if namespace != "" {
		return []string{b.root() + namespace + "/"}, nil
	}
	lister, ok := b.Store.(store.DirectoryLister)
	if !ok {
		return []string{b.root()}, nil
	}

	directories, err := lister.ListDirectories(ctx, b.root(), withVersions)
	if err != nil {
		return nil, err
	}
	var prefixes []string
	for _, directory := range directories {
		isNamespace := namePartPattern.MatchString(path.Base(directory))
		if isNamespace {
			prefixes = append(prefixes, directory)
		}
	}
	return prefixes, nil
}

// collectEntries pairs the snapshots and the manifests in a listing, and returns an Entry for each copy, unsorted.
func (b Bucket) collectEntries(listing iter.Seq2[store.Listed, error]) ([]Entry, error) {
	snapshots := map[Name]store.Listed{}
	manifests := map[Name]store.Listed{}
	for listed, err := range listing {
		if err != nil {
			return nil, err
		}
		b.addIfSuffix(snapshots, listed, DataSuffix)
		b.addIfSuffix(manifests, listed, ManifestSuffix)
	}

	entries := make([]Entry, 0, len(snapshots))
	for name, snapshot := range snapshots {
		manifest, hasManifest := manifests[name]
		entry := Entry{Name: name, Complete: hasManifest, SizeBytes: snapshot.Size, Written: snapshot.Modified}
		if manifest.Modified.After(entry.Written) {
			entry.Written = manifest.Modified
		}
		entries = append(entries, entry)
	}
	for name, manifest := range manifests {
		if _, hasSnapshot := snapshots[name]; !hasSnapshot {
			entries = append(entries, Entry{Name: name, Written: manifest.Modified})
		}
	}
	return entries, nil
}

// addIfSuffix adds a listed object to a map if its key is the name of a copy followed by the suffix. Of several
// versions it keeps the first, which is the newest.
func (b Bucket) addIfSuffix(objects map[Name]store.Listed, listed store.Listed, suffix string) {
	text, hasSuffix := strings.CutSuffix(strings.TrimPrefix(listed.Key, b.root()), suffix)
	if !hasSuffix {
		return
	}
	name, err := ParseName(text)
	if err != nil {
		return
	}
	if _, seen := objects[name]; !seen {
		objects[name] = listed
	}
}

func newestFirst(a, b Entry) int {
	byTime := cmp.Or(b.Name.Time.Compare(a.Name.Time), b.Written.Compare(a.Written))
	if byTime != 0 {
		return byTime
	}
	return strings.Compare(a.Name.String(), b.Name.String())
}
