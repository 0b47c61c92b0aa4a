package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// maxKey bounds the size of a public key's object.
const maxKey = 4 << 10

// ChangeLog returns the change log that follows a copy, decrypted. It sends no request yet, and is not safe for concurrent use.
func (b Bucket) ChangeLog(n Name, identities []age.Identity) changelog.Archive {
	return &archive{bucket: b, name: n, identities: identities, versions: map[string]string{}}
}

type archive struct {
	bucket     Bucket
	name       Name
	identities []age.Identity
	versions   map[string]string // of the objects that were listed, by key
}

// split returns the mirror's directory for a relative name, and the part of the name that the directory replaces.
func (a *archive) split(name string) (dir, replaced string) {
	if strings.HasPrefix(name, recordsDir) {
		return a.bucket.basesOf(a.name), recordsDir
	}
	return a.bucket.segmentsOf(a.name.Namespace, a.name.Application), ""
}

// List implements changelog.Archive. The sizes are those of the encrypted objects.
func (a *archive) List(ctx context.Context, prefix string) iter.Seq2[changelog.Entry, error] {
	return func(yield func(changelog.Entry, error) bool) {
		dir, replaced := a.split(prefix)
		objects, err := a.bucket.originals(ctx, dir+strings.TrimPrefix(prefix, replaced))
		if err != nil {
			yield(changelog.Entry{}, err)
			return
		}
		for _, o := range objects {
			name, encrypted := strings.CutSuffix(strings.TrimPrefix(o.Key, dir), encryptedSuffix)
			if a.versions[o.Key] = o.Version; encrypted && !yield(changelog.Entry{Name: replaced + name, Size: o.Size}, nil) {
				return
			}
		}
	}
}

// originals lists the oldest version of each object, also behind a delete marker. These objects never change, but a locked bucket still
// accepts new versions from anyone with its credentials. If the store or the credentials do not list versions, it lists the objects.
func (b Bucket) originals(ctx context.Context, prefix string) ([]store.Listed, error) {
	objects, err := lastOfEachKey(b.Store.ListVersions(ctx, prefix))
	if errors.Is(err, store.ErrForbidden) || errors.Is(err, store.ErrRefused) || err == nil && len(objects) == 0 {
		return lastOfEachKey(b.Store.List(ctx, prefix))
	}
	return objects, err
}

func lastOfEachKey(listing iter.Seq2[store.Listed, error]) (objects []store.Listed, _ error) {
	for listed, err := range listing {
		if err != nil {
			return nil, err
		}
		if last := len(objects) - 1; last >= 0 && objects[last].Key == listed.Key {
			objects = objects[:last]
		}
		objects = append(objects, listed)
	}
	return objects, nil
}

// get reads a version, or else the current object: reading by ID needs a permission of its own.
func (b Bucket) get(ctx context.Context, key, version string) (io.ReadCloser, error) {
	body, err := b.Store.Get(ctx, key, store.Range{Version: version})
	if version != "" && fault.ClassOf(err) == fault.Terminal {
		return b.Store.Get(ctx, key, store.Range{})
	}
	return body, err
}

// Open implements changelog.Archive.
func (a *archive) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	dir, replaced := a.split(name)
	key := dir + strings.TrimPrefix(name, replaced) + encryptedSuffix
	body, err := a.bucket.get(ctx, key, a.versions[key])
	if err != nil {
		return nil, err
	}
	d := &decrypted{Closer: body, key: key}
	d.plain, err = decrypt(key, readerFunc(func(p []byte) (int, error) {
		n, err := body.Read(p)
		if err != nil && !errors.Is(err, io.EOF) {
			d.outage = err
		}
		return n, err
	}), a.identities)
	if err != nil {
		_ = body.Close()
		return nil, d.explain(err)
	}
	return d, nil
}

// decrypted is an object of a change log that is being read.
type decrypted struct {
	io.Closer
	key    string
	plain  io.Reader
	outage error // of the download
}

// Read implements io.Reader.
func (d *decrypted) Read(p []byte) (int, error) {
	n, err := d.plain.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // a wrapped io.EOF is a truncation
		err = d.explain(err)
	}
	return n, err
}

func (d *decrypted) explain(err error) error {
	switch {
	case d.outage != nil:
		return d.outage
	case errors.Is(err, ErrWrongKey):
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonChangeLogDamaged, "%s: %w: it was changed or truncated", d.key, changelog.ErrDamaged)
}

// WriteKeys stores public signing keys. It writes each again after a day, so that neither the end of its lock nor a lifecycle rule of the
// bucket removes a key before the segments that it signed. If the store refuses to overwrite a key, the stored one serves.
func (b Bucket) WriteKeys(ctx context.Context, keys changelog.Keys, lock store.Lock, now time.Time) error {
	if !lock.Until.IsZero() {
		lock.Until = lock.Until.Add(2 * day)
	}
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		key := b.root() + keysDir + id + ".pem"
		info, err := b.Store.Head(ctx, key)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
		isStored := err == nil
		if isStored && now.Sub(info.Modified) <= day {
			continue
		}
		_, err = b.write(ctx, key, bytes.NewBuffer(changelog.Keys{id: keys[id]}.PEM()), lock)
		refused := errors.Is(err, store.ErrForbidden) || errors.Is(err, store.ErrRefused)
		if isStored && refused {
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Keys returns the public signing keys in the mirror. They deserve as much trust as those who can write the bucket.
func (b Bucket) Keys(ctx context.Context) (changelog.Keys, error) {
	objects, err := b.originals(ctx, b.root()+keysDir)
	if err != nil {
		return nil, err
	}
	all := changelog.Keys{}
	for _, o := range objects {
		if o.Size > maxKey {
			continue
		}
		body, err := b.get(ctx, o.Key, o.Version)
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(io.LimitReader(body, maxKey))
		if err = errors.Join(err, body.Close()); err != nil {
			return nil, fmt.Errorf("read %s: %w", o.Key, err)
		}
		if keys, err := changelog.ParseKeys(text); err == nil { // a log that needs a damaged key is refused as untrusted
			maps.Copy(all, keys)
		}
	}
	return all, nil
}

// CheckLog downloads the change log that follows a copy, if any, and compares each object with the checksum recorded at its upload. It
// needs no private key. The error wraps ErrDamaged if an object differs, or if revisions are missing before the last one.
func (b Bucket) CheckLog(ctx context.Context, n Name) error {
	bases, err := b.listBases(ctx, b.basesOf(n))
	if err != nil || len(bases) == 0 {
		return err
	}
	base := bases[0]
	if err := b.checkObject(ctx, base.Key); err != nil {
		return err
	}
	reach := base.Revision
	for s, err := range b.SegmentsAfter(ctx, base.Log, reach) {
		switch {
		case err != nil:
			return err
		case s.To <= reach:
			continue
		case s.From > reach+1:
			return damaged(s.Key, "the revisions %d to %d before it are missing", reach+1, s.From-1)
		}
		if err := b.checkObject(ctx, s.Key); err != nil {
			return err
		}
		reach = s.To
	}
	return nil
}

func (b Bucket) checkObject(ctx context.Context, key string) error {
	info, err := b.Store.Head(ctx, key)
	if err != nil {
		return err
	}
	return b.check(ctx, key, Object{SizeBytes: info.Size, Checksum: info.Metadata[metadataChecksum]})
}
