package changelog

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// errVersionKept means that a lock or a missing permission prevents the permanent deletion of an object.
var errVersionKept = errors.New("the bucket refuses to delete the object's version")

// Entry is an object in an Archive.
type Entry struct {
	Name string
	Size int64
}

// Archive reads the change logs of one application. Names are relative to its changelog directory.
type Archive interface {
	// List yields the objects under a prefix in the order of store.Lister. It stops after an error.
	List(ctx context.Context, prefix string) iter.Seq2[Entry, error]
	// Open streams an object. The error for a missing object wraps store.ErrNotFound. The caller must close the stream.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
}

// Directory is an Archive that can be written.
type Directory interface {
	Archive
	// Put writes an object atomically.
	Put(ctx context.Context, name string, content []byte) error
	// Delete deletes an object. A missing object is not an error.
	Delete(ctx context.Context, name string) error
}

// Bucket is a store that can be listed.
type Bucket interface {
	store.Store
	store.Lister
}

// In returns an application's change log directory. The prefix is where that application's snapshots are stored.
func In(b Bucket, prefix string) Directory {
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	return bucketDirectory{bucket: b, root: prefix + "changelog/"}
}

// Beside returns the change log directory that is next to a snapshot.
func Beside(b Bucket, snapshotKey string) Directory {
	return bucketDirectory{bucket: b, root: PrefixBeside(snapshotKey)}
}

// PrefixBeside returns the prefix of all keys in the change log directory that is next to a snapshot.
func PrefixBeside(snapshotKey string) string {
	return snapshotKey[:strings.LastIndexByte(snapshotKey, '/')+1] + "changelog/"
}

// bucketDirectory is the Directory of an application in a Bucket.
type bucketDirectory struct {
	bucket Bucket
	// root is the prefix of all keys in the directory.
	root string
	// listAfter is the key after which listings may begin. If it is empty, they begin at the first key.
	listAfter string
}

// canSkipNames reports whether listingAfter can shorten the listings of an Archive.
func canSkipNames(archive Archive) bool {
	_, ok := archive.(bucketDirectory)
	return ok
}

// listingAfter returns an Archive whose listings begin after the given name, if the store supports that.
func listingAfter(archive Archive, name string) Archive {
	dir, ok := archive.(bucketDirectory)
	if !ok {
		return archive
	}
	dir.listAfter = dir.root + name
	return dir
}

// replacedSegmentDeleter returns the function with which a merge permanently deletes segments. If the bucket is known
// to keep no versions, a plain deletion is enough. Any other bucket gets deleteWithoutHiding. A Directory that is not
// in a bucket uses its own Delete.
//
// justWritten names the segment that the merge has just stored. That object shows whether the bucket keeps versions
// now. The name is empty if the merge has written nothing.
func replacedSegmentDeleter(
	ctx context.Context, dir Directory, justWritten string,
) func(context.Context, string) error {
	inBucket, ok := dir.(bucketDirectory)
	if !ok {
		return dir.Delete
	}
	checker, ok := inBucket.bucket.(store.VersionChecker)
	if !ok || justWritten == "" {
		return inBucket.deleteWithoutHiding
	}

	keepsVersions, err := checker.KeepsVersions(ctx, inBucket.root+justWritten)
	if err != nil {
		return inBucket.deleteWithoutHiding
	}
	if keepsVersions {
		return inBucket.deleteWithoutHiding
	}
	return inBucket.deleteUnversioned
}

// List implements Archive.
func (d bucketDirectory) List(ctx context.Context, prefix string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for object, err := range d.listObjects(ctx, d.root+prefix) {
			deletedDuringListing := object.Key != "" && errors.Is(err, store.ErrNotFound)
			if deletedDuringListing {
				continue
			}

			entry := Entry{Name: strings.TrimPrefix(object.Key, d.root), Size: object.Size}
			if err != nil {
				yield(entry, err)
				return
			}
			if !yield(entry, nil) {
				return
			}
		}
	}
}

func (d bucketDirectory) listObjects(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	lister, canListAfter := d.bucket.(store.AfterLister)
	if canListAfter && d.listAfter != "" {
		return lister.ListAfter(ctx, prefix, d.listAfter)
	}
	return d.bucket.List(ctx, prefix)
}

// Open implements Archive. The stream resumes when the connection breaks.
func (d bucketDirectory) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	return store.GetResuming(ctx, d.bucket, d.root+name, store.Range{})
}

// Put implements Directory.
func (d bucketDirectory) Put(ctx context.Context, name string, content []byte) error {
	return d.bucket.Put(ctx, d.root+name, store.Content{Body: bytes.NewReader(content), Size: int64(len(content))})
}

// Delete implements Directory. A version that the bucket refuses to delete is left to the bucket's lifecycle rules.
func (d bucketDirectory) Delete(ctx context.Context, name string) error {
	err := store.Purge(ctx, d.bucket, d.root+name)
	if errors.As(err, new(*store.HiddenError)) {
		return nil
	}
	return err
}

// deleteWithoutHiding is like Delete, except when the bucket refuses to delete the object's version. Delete then hides
// the object behind a delete marker. deleteWithoutHiding leaves the object visible, and returns errVersionKept.
func (d bucketDirectory) deleteWithoutHiding(ctx context.Context, name string) error {
	locker, ok := d.bucket.(store.Locker)
	if !ok {
		return d.Delete(ctx, name)
	}

	info, err := d.bucket.Head(ctx, d.root+name)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.Version == "" {
		return d.Delete(ctx, name)
	}

	err = locker.DeleteVersion(ctx, d.root+name, info.Version)
	if errors.Is(err, store.ErrForbidden) || errors.Is(err, store.ErrRefused) {
		return errVersionKept
	}
	if err != nil {
		return err
	}
	// An upload that was retried may have left further versions.
	return d.Delete(ctx, name)
}

// deleteUnversioned deletes an object with a single request. In a versioned bucket, it would only hide the object.
func (d bucketDirectory) deleteUnversioned(ctx context.Context, name string) error {
	return d.bucket.Delete(ctx, d.root+name)
}
