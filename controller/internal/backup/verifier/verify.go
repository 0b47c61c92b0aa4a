package verifier

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// Verified describes a snapshot that was read completely. It is stored in the checkpoint.
type Verified struct {
	SizeBytes int64  `json:"sizeBytes"`
	Checksum  string `json:"checksum"` // sha256:<hex> over all bytes

	DatabaseBytes int64 `json:"databaseBytes"` // without the trailing sha256
	InUseBytes    int64 `json:"inUseBytes"`    // in pages that are not free
	// Minor is the etcd minor version, such as 3.6. It is empty if neither the database nor the Backup records it.
	Minor     string `json:"minor,omitempty"`
	Revision  int64  `json:"revision"`
	Revisions int64  `json:"revisions"` // entries, history included
	Keys      int64  `json:"keys"`      // live keys
	// UnleasedKeys counts the live keys without a lease. It is recorded only for the option unwritten.
	UnleasedKeys *int64 `json:"unleasedKeys,omitempty"`
	AuthEnabled  bool   `json:"authEnabled,omitempty"`
	// CorruptMember is the hex ID of a member with a CORRUPT alarm in the snapshot, if there is one.
	CorruptMember string `json:"corruptMember,omitempty"`
}

// Verify downloads a snapshot and checks its size and sha256 against the Backup, etcd's own sha256, and every page and entry of the
// database. If authentication is on, it also checks the login. It fails early if there is not enough space to stage the snapshot.
func (v *Verifier) Verify(ctx context.Context, namespace string, source location.Source, login Login) (Verified, error) {
	verified, _, err := v.Examine(ctx, namespace, source, login, nil, nil)
	return verified, err
}

// Examine is Verify, and also returns all facts of the snapshot. If live is not nil, they include the difference from those keys.
// If read is not nil, it is called while the verified file is on disk.
func (v *Verifier) Examine(
	ctx context.Context, namespace string, source location.Source, login Login, live iter.Seq2[[]byte, error],
	read func(artifact.File, artifact.Facts),
) (Verified, artifact.Facts, error) {
	file, w, err := v.fetch(ctx, namespace, source)
	if err != nil {
		return Verified{}, artifact.Facts{}, err
	}
	defer func() { _ = w.Close() }()
	if err := w.Need(artifact.PrepareNeed(file.Sums.Size)); err != nil {
		return Verified{}, artifact.Facts{}, err
	}
	facts, err := file.Inspect(ctx, artifact.Options{Compare: live})
	if err != nil {
		return Verified{}, artifact.Facts{}, fmt.Errorf("%s: %w", source.Key, err)
	}
	if err := v.checkLogin(ctx, namespace, facts.Auth, login); err != nil {
		return Verified{}, artifact.Facts{}, err
	}
	if read != nil {
		read(file, facts)
	}
	return verifiedOf(file.Sums.Size, file.Sums.Checksum(), facts), facts, nil
}

// OpenSnapshot is a verified snapshot that stays in the scratch directory until it is closed.
type OpenSnapshot struct {
	Verified Verified
	Facts    artifact.Facts
	// Keys are the keys below the requested prefix.
	Keys *keyspace.Snapshot

	Release func() error // frees the scratch space
}

// Close frees the scratch space.
func (o *OpenSnapshot) Close() error { return errors.Join(o.Keys.Close(), o.Release()) }

// Open verifies a snapshot as Verify does, without the login check, and keeps it open for reading keys. It does not block other snapshots
// from being unpacked.
func (v *Verifier) Open(ctx context.Context, namespace string, source location.Source, prefix string) (*OpenSnapshot, error) {
	file, w, err := v.fetch(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	o := &OpenSnapshot{Release: w.Close}
	if o.Facts, err = file.Inspect(ctx, artifact.Options{}); err == nil {
		o.Keys, err = keyspace.Open(ctx, file.Path, keyspace.Options{DatabaseBytes: file.Sums.DatabaseSize(), Prefix: prefix})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", source.Key, err), w.Close())
	}
	o.Verified = verifiedOf(file.Sums.Size, file.Sums.Checksum(), o.Facts)
	w.Keep()
	return o, nil
}

func verifiedOf(size int64, checksum string, facts artifact.Facts) Verified {
	return Verified{
		SizeBytes: size, Checksum: checksum, DatabaseBytes: facts.DatabaseBytes, InUseBytes: facts.InUseBytes, Minor: facts.Minor(),
		Revision: facts.Revision, Revisions: facts.Revisions, Keys: facts.Keys.Keys, AuthEnabled: facts.Auth.Enabled,
		CorruptMember: corruptMember(facts.Alarms),
	}
}

func corruptMember(alarms []artifact.Alarm) string {
	for _, a := range alarms {
		if a.Type == artifact.AlarmCorrupt {
			return a.MemberID
		}
	}
	return ""
}

// fetch puts the source's snapshot into a new workspace. If the source has a point in its change log, it is the snapshot at that point.
func (v *Verifier) fetch(ctx context.Context, namespace string, source location.Source) (artifact.File, *artifact.Workspace, error) {
	need := source.SizeBytes
	if need > 0 {
		// Do not download a snapshot if there is no space to stage it.
		need += artifact.PrepareNeed(need)
	}
	w, err := v.Scratch.Open(ctx, need)
	if err != nil {
		return artifact.File{}, nil, err
	}
	file, err := v.fetchAnywhere(ctx, namespace, source, w)
	if err == nil && source.Log != nil {
		base := file
		err = v.ReadLog(ctx, namespace, source, func(log overlay.Log) (err error) {
			file, _, err = overlay.Apply(ctx, base, log, w)
			return err
		})
	}
	if err != nil {
		return artifact.File{}, nil, errors.Join(err, w.Close())
	}
	return file, w, nil
}
