package private

import (
	"context"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

var errUndecodable = errors.New("it was changed or truncated")

// Decrypted is a Store whose Get decrypts a snapshot, but leaves it compressed. Head still reports the plain size.
type Decrypted struct{ Store }

// Get implements store.Reader.
func (d Decrypted) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	if formatOf(key) == plain {
		return d.Store.Store.Get(ctx, key, r)
	}
	decrypted, err := d.decrypt(ctx, key, store.Range{ETag: r.ETag, Version: r.Version})
	if err != nil {
		return nil, err
	}
	return decrypted.skip(r.Offset)
}

func (s Store) decrypt(ctx context.Context, key string, r store.Range) (*decoded, error) {
	body, err := store.GetResuming(ctx, s.Store, key, r)
	if err != nil {
		return nil, err
	}
	object := &decoded{key: key, source: &store.TrackedBody{ReadCloser: body}}
	object.content, err = age.Decrypt(object.source, s.Keys.Identities...)
	if err == nil {
		return object, nil
	}
	_ = body.Close()
	if len(s.Keys.Identities) == 0 || errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid,
			"%s: %w. An administrator must add the identity that encrypted it to the key %s of that Secret",
			key, ErrWrongIdentity, IdentityKey)
	}
	return nil, object.failure()
}

// Decompressed decompresses the snapshots of Decrypted. It needs no key, so it can run in a worker.
type Decompressed struct{ store.Reader }

// Get implements store.Reader.
func (d Decompressed) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	if formatOf(key) != encryptedSnapshot {
		return d.Reader.Get(ctx, key, r)
	}
	body, err := d.Reader.Get(ctx, key, store.Range{ETag: r.ETag, Version: r.Version})
	if err != nil {
		return nil, err
	}
	object := &decoded{key: key, source: &store.TrackedBody{ReadCloser: body}}
	decoder, err := mirror.NewDecoder(object.source)
	if err != nil {
		return nil, errors.Join(err, body.Close())
	}
	object.content = decoder
	object.release = decoder.Close
	return object.skip(r.Offset)
}

// decoded is the output of a decoder.
type decoded struct {
	key     string
	source  *store.TrackedBody
	content io.Reader
	// release, if set, frees the decoder.
	release func()
}

// Read implements io.Reader.
func (d *decoded) Read(p []byte) (int, error) {
	n, err := d.content.Read(p)
	// A decoder may take a failed download for the end of its input.
	if store.IsReadFailure(err) || (err != nil && d.source.Err != nil) {
		return n, d.failure()
	}
	return n, err
}

// Close implements io.Closer.
func (d *decoded) Close() error {
	if d.release != nil {
		d.release()
	}
	return d.source.Close()
}

// skip discards the content before an offset. It closes the stream if that fails.
func (d *decoded) skip(offset int64) (io.ReadCloser, error) {
	_, err := io.CopyN(io.Discard, d, offset)
	if err == nil {
		return d, nil
	}
	_ = d.Close()
	if store.IsReadFailure(err) {
		return nil, err
	}
	return nil, store.Failed("GET "+d.key, store.ErrChanged, fmt.Sprintf("it ends before byte %d", offset))
}

// failure returns why the decoder has failed. It drops the decoder's own error, which could quote the content.
func (d *decoded) failure() error {
	switch {
	case d.source.Err != nil:
		return d.source.Err
	case formatOf(d.key) == encryptedLog:
		return fault.Terminalf(backupsv1alpha1.ReasonChangeLogDamaged, "%s: %w: %w", d.key, changelog.ErrDamaged, errUndecodable)
	default:
		return fault.Terminalf(backupsv1alpha1.ReasonArtifactChecksumMismatch, "%s cannot be decoded: %w", d.key, errUndecodable)
	}
}
