package mirror

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Entry is a copy in a listing.
type Entry struct {
	Name Name
	// Complete means that both objects exist. Otherwise a write or a deletion is in progress, or was interrupted.
	Complete  bool
	SizeBytes int64     // of the encrypted snapshot
	Written   time.Time // when the later object was written, by the store's clock
	// Summary is empty until Summarize has read it.
	Summary string
}

// concurrentListings is the number of namespaces that are listed at once.
const concurrentListings = 8

// List returns the copies of a namespace, or of all if it is empty, newest first. It ignores all other objects.
func (b Bucket) List(ctx context.Context, namespace string) ([]Entry, error) {
	return b.list(ctx, namespace, false)
}

// ListAll is List, with the copies that delete markers hide. If the store or the credentials do not list versions, it is List.
func (b Bucket) ListAll(ctx context.Context, namespace string) ([]Entry, error) {
	entries, err := b.list(ctx, namespace, true)
	if errors.Is(err, store.ErrForbidden) || errors.Is(err, store.ErrRefused) || err == nil && len(entries) == 0 {
		return b.List(ctx, namespace)
	}
	return entries, err
}

func (b Bucket) list(ctx context.Context, namespace string, versions bool) ([]Entry, error) {
	prefixes, err := b.prefixesOf(ctx, namespace, versions)
	if err != nil {
		return nil, err
	}
	list := b.Store.List
	if versions {
		list = b.Store.ListVersions
	}
	found := make([][]Entry, len(prefixes))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentListings)
	for i, prefix := range prefixes {
		group.Go(func() (err error) {
			found[i], err = b.entries(list(ctx, prefix))
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	entries := slices.Concat(found...)
	slices.SortFunc(entries, newestFirst)
	return entries, nil
}

// prefixesOf returns where the copies of a namespace are, or those of all. It leaves out the change logs, which have far more objects,
// if the store allows that.
func (b Bucket) prefixesOf(ctx context.Context, namespace string, versions bool) ([]string, error) {
	if namespace != "" {
		return []string{b.root() + namespace + "/"}, nil
	}
	lister, ok := b.Store.(store.DirectoryLister)
	if !ok {
		return []string{b.root()}, nil
	}
	all, err := lister.ListDirectories(ctx, b.root(), versions)
	return slices.DeleteFunc(all, func(dir string) bool { return !segment.MatchString(path.Base(dir)) }), err
}

func (b Bucket) entries(listing iter.Seq2[store.Listed, error]) ([]Entry, error) {
	data, manifests := map[Name]store.Listed{}, map[Name]store.Listed{}
	for listed, err := range listing {
		if err != nil {
			return nil, err
		}
		for suffix, found := range map[string]map[Name]store.Listed{DataSuffix: data, ManifestSuffix: manifests} {
			text, ok := strings.CutSuffix(strings.TrimPrefix(listed.Key, b.root()), suffix)
			if n, err := ParseName(text); ok && err == nil && found[n].Key == "" {
				found[n] = listed
			}
		}
	}
	entries := make([]Entry, 0, len(data))
	for n, d := range data {
		m, complete := manifests[n]
		e := Entry{Name: n, Complete: complete, SizeBytes: d.Size, Written: d.Modified}
		if m.Modified.After(e.Written) {
			e.Written = m.Modified
		}
		entries = append(entries, e)
		delete(manifests, n)
	}
	for n, m := range manifests {
		entries = append(entries, Entry{Name: n, Written: m.Modified})
	}
	return entries, nil
}

func newestFirst(a, b Entry) int {
	if order := cmp.Or(b.Name.Time.Compare(a.Name.Time), b.Written.Compare(a.Written)); order != 0 {
		return order
	}
	return strings.Compare(a.Name.String(), b.Name.String())
}

// Remove deletes a copy with all its versions. A missing copy is not an error, and a locked one is left as it is, with ErrLocked.
// If the credentials may only hide versions, both objects are hidden and the error is a store.HiddenError.
func (b Bucket) Remove(ctx context.Context, n Name) error {
	keys := []string{b.ManifestKey(n), b.DataKey(n)}
	if err := b.checkUnlocked(ctx, keys...); err != nil {
		return err
	}
	return store.PurgeAll(ctx, b.Store, keys...)
}

func (b Bucket) checkUnlocked(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		info, err := b.Store.Head(ctx, key)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
		if info.LockedUntil.After(time.Now()) {
			return fault.Terminalf(backupsv1alpha1.ReasonCopyLocked, "%s: %w until %s", key, ErrLocked, info.LockedUntil.UTC().Format(time.RFC3339))
		}
	}
	return nil
}
