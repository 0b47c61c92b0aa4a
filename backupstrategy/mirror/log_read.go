package mirror

import (
	"context"
	"errors"
	"io"
	"iter"
	"strings"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// ChangeLog returns the decrypted change log that follows a copy. It sends no request yet. The Archive is not safe for
// concurrent use.
func (b Bucket) ChangeLog(n Name, identities []age.Identity) changelog.Archive {
	return &logArchive{bucket: b, copyName: n, identities: identities, listedVersions: map[string]string{}}
}

// logArchive presents the change log of one copy under the names that its objects have in the primary store.
type logArchive struct {
	bucket     Bucket
	copyName   Name
	identities []age.Identity
	// listedVersions has the version ID of each object that List has yielded, by key. Open reads that version.
	listedVersions map[string]string
}

// prefixesFor translates between a name in the archive and its key in the mirror. The key is the name with keyPrefix in
// place of namePrefix. A mirror stores base records for each copy, and segments for each application. The names of
// segments have no prefix to replace.
func (a *logArchive) prefixesFor(name string) (keyPrefix, namePrefix string) {
	if strings.HasPrefix(name, archiveBasesDir) {
		return a.bucket.basesPrefix(a.copyName), archiveBasesDir
	}
	return a.bucket.segmentsPrefix(a.copyName.Namespace, a.copyName.Application, allLogs), ""
}

// List implements changelog.Archive. The sizes are those of the encrypted objects.
func (a *logArchive) List(ctx context.Context, prefix string) iter.Seq2[changelog.Entry, error] {
	return func(yield func(changelog.Entry, error) bool) {
		keyPrefix, namePrefix := a.prefixesFor(prefix)
		objects, err := a.bucket.listOldestVersions(ctx, keyPrefix+strings.TrimPrefix(prefix, namePrefix))
		if err != nil {
			yield(changelog.Entry{}, err)
			return
		}

		for _, object := range objects {
			a.listedVersions[object.Key] = object.Version
			name, isEncrypted := strings.CutSuffix(strings.TrimPrefix(object.Key, keyPrefix), encryptedSuffix)
			if !isEncrypted {
				continue
			}
			if !yield(changelog.Entry{Name: namePrefix + name, Size: object.Size}, nil) {
				return
			}
		}
	}
}

// listOldestVersions lists the oldest version of each object, even behind a delete marker. The oldest version is the
// genuine one, because the objects of a change log never change. Anyone with the credentials can add a newer version,
// even in a locked bucket.
//
// If the store or the credentials do not list versions, it lists the current objects.
func (b Bucket) listOldestVersions(ctx context.Context, prefix string) ([]store.Listed, error) {
	oldest, err := lastOfEachKey(b.Store.ListVersions(ctx, prefix))
	if isRefusal(err) {
		return lastOfEachKey(b.Store.List(ctx, prefix))
	}
	if err != nil {
		return nil, err
	}
	if len(oldest) == 0 {
		// A store that does not list versions may also answer with an empty listing.
		return lastOfEachKey(b.Store.List(ctx, prefix))
	}
	return oldest, nil
}

// lastOfEachKey returns the last entry for each key in a listing. In a listing of versions, that is the oldest version.
func lastOfEachKey(listing iter.Seq2[store.Listed, error]) ([]store.Listed, error) {
	var objects []store.Listed
	for listed, err := range listing {
		if err != nil {
			return nil, err
		}

		last := len(objects) - 1
		repeatsKey := last >= 0 && objects[last].Key == listed.Key
		if repeatsKey {
			objects[last] = listed
		} else {
			objects = append(objects, listed)
		}
	}
	return objects, nil
}

// getVersionOrCurrent reads a version of an object. If the store refuses, it reads the current version, because reading
// by version ID needs another permission.
func (b Bucket) getVersionOrCurrent(ctx context.Context, key, version string) (io.ReadCloser, error) {
	body, err := b.Store.Get(ctx, key, store.Range{Version: version})
	if version != "" && isTerminal(err) {
		return b.Store.Get(ctx, key, store.Range{})
	}
	return body, err
}

// Open implements changelog.Archive.
func (a *logArchive) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	keyPrefix, namePrefix := a.prefixesFor(name)
	key := keyPrefix + strings.TrimPrefix(name, namePrefix) + encryptedSuffix
	body, err := a.bucket.getVersionOrCurrent(ctx, key, a.listedVersions[key])
	if err != nil {
		return nil, err
	}

	object := &decryptedObject{key: key, body: &store.TrackedBody{ReadCloser: body}}
	object.plain, err = decrypt(key, object.body, a.identities)
	if err != nil {
		_ = body.Close()
		return nil, object.explainFailure(err)
	}
	return object, nil
}

// decryptedObject streams the decrypted content of a segment or a base record.
type decryptedObject struct {
	key string
	// body is the encrypted download, and plain decrypts it.
	body  *store.TrackedBody
	plain io.Reader
}

// Read implements io.Reader.
func (d *decryptedObject) Read(p []byte) (int, error) {
	n, err := d.plain.Read(p)
	if store.IsReadFailure(err) {
		return n, d.explainFailure(err)
	}
	return n, err
}

// Close implements io.Closer.
func (d *decryptedObject) Close() error { return d.body.Close() }

// explainFailure returns the cause of a failed decryption: a failed download, the wrong key, or else damage.
func (d *decryptedObject) explainFailure(decryptErr error) error {
	if d.body.Err != nil {
		return d.body.Err
	}
	if errors.Is(decryptErr, ErrWrongKey) {
		return decryptErr
	}
	return fault.Terminalf(backupsv1alpha1.ReasonChangeLogDamaged,
		"%s: %w: it was changed or truncated", d.key, changelog.ErrDamaged)
}

// CheckLog downloads the change log that follows a copy, if there is such a log. It compares each object with the
// checksum that was recorded at its upload, and needs no private key. The error wraps ErrDamaged if an object differs,
// or if revisions are missing before the last segment.
func (b Bucket) CheckLog(ctx context.Context, n Name) error {
	bases, err := b.listBasesUnder(ctx, b.basesPrefix(n))
	if err != nil {
		return err
	}
	if len(bases) == 0 {
		return nil
	}
	base := bases[0]
	if err := b.checkLogObject(ctx, base.Key); err != nil {
		return err
	}

	checkedTo := base.Revision
	for segment, err := range b.SegmentsAfter(ctx, base.Log, base.Revision) {
		if err != nil {
			return err
		}
		if segment.To <= checkedTo {
			continue
		}
		if segment.From > checkedTo+1 {
			return damaged(segment.Key, "the revisions %d to %d before it are missing", checkedTo+1, segment.From-1)
		}
		if err := b.checkLogObject(ctx, segment.Key); err != nil {
			return err
		}
		checkedTo = segment.To
	}
	return nil
}

// checkLogObject compares an object with the checksum in its user metadata.
func (b Bucket) checkLogObject(ctx context.Context, key string) error {
	info, err := b.Store.Head(ctx, key)
	if err != nil {
		return err
	}
	return b.checkContent(ctx, key, Object{SizeBytes: info.Size, Checksum: info.Metadata[metadataChecksum]})
}
