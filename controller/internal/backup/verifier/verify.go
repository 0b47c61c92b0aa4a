package verifier

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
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

// Keys yields the live keys of a snapshot with from ≤ key < to, in order.
type Keys func(ctx context.Context, from, to []byte) iter.Seq2[keyspace.Entry, error]

// Examine is Verify, and also returns all facts of the snapshot. If live is not nil, they include the difference from those keys.
// If read is not nil, it is called while a worker has the verified snapshot. That worker keeps it for Stage.
func (v *Verifier) Examine(
	ctx context.Context, namespace string, source location.Source, login Login, live iter.Seq2[[]byte, error],
	read func(Keys, artifact.Facts),
) (Verified, artifact.Facts, error) {
	w, err := v.fetch(ctx, namespace, source)
	if err != nil {
		return Verified{}, artifact.Facts{}, err
	}
	defer v.Workers.Keep(ctx, w)
	if live != nil {
		if err := w.AddLiveKeys(ctx, live); err != nil {
			return Verified{}, artifact.Facts{}, err
		}
	}
	r, err := w.Do(ctx, worker.Inspect{ToStage: true})
	if err == nil {
		err = v.checkLogin(ctx, namespace, r.Facts.Auth, login, func(user, password string) error {
			_, err := w.Do(ctx, worker.CheckPassword{User: user, Password: password}) // only the worker has the hashes
			return err
		})
	}
	if err != nil {
		return Verified{}, artifact.Facts{}, err
	}
	if read != nil {
		if read(keysOf(w, &err), r.Facts); err != nil {
			return Verified{}, artifact.Facts{}, err
		}
	}
	w.Holds = r.Sums.Checksum()
	return verifiedOf(r.Sums.Size, w.Holds, r.Facts), r.Facts, nil
}

// keysOf records a failure of the worker, because the reader may tolerate errors. The reader's own timeout is not such a failure.
func keysOf(w *worker.Worker, failure *error) Keys {
	return func(ctx context.Context, from, to []byte) iter.Seq2[keyspace.Entry, error] {
		return func(yield func(keyspace.Entry, error) bool) {
			for e, err := range w.Range(ctx, "", from, to) {
				if err != nil && ctx.Err() == nil {
					*failure = err
				}
				if !yield(e, err) {
					return
				}
			}
		}
	}
}

// OpenSnapshot is a verified snapshot whose keys stay in the controller's scratch directory until it is closed.
type OpenSnapshot struct {
	Verified Verified
	Facts    artifact.Facts
	// Keys are the keys below the requested prefix.
	Keys *keyspace.Snapshot

	Release func() error // closes the keys, or keeps them for the restore's next Open
}

// Close ends the use of the snapshot.
func (o *OpenSnapshot) Close() error { return o.Release() }

// openKeys is what a restore keeps of an OpenSnapshot.
type openKeys struct {
	OpenSnapshot
	identity string
}

// Open verifies a snapshot as Verify does, without the login check, and makes the keys below a prefix readable. They need no worker.
func (v *Verifier) Open(ctx context.Context, namespace string, source location.Source, prefix string) (*OpenSnapshot, error) {
	identity := fmt.Sprintf("%q", []string{source.Endpoint, source.Bucket, source.Key, source.Checksum, prefix})
	if source.Log != nil {
		identity += fmt.Sprint(source.Log.Revision, source.Log.Chain)
	}
	open, _ := v.Workers.TakeKeys(ctx).(*openKeys)
	if open == nil || open.identity != identity {
		if open != nil {
			_ = open.Close()
		}
		snapshot, err := v.open(ctx, namespace, source, prefix)
		if err != nil {
			return nil, err
		}
		open = &openKeys{snapshot, identity}
	}
	o := open.OpenSnapshot
	o.Release = func() error {
		v.Workers.KeepKeys(ctx, open)
		return nil
	}
	return &o, nil
}

func (v *Verifier) open(ctx context.Context, namespace string, source location.Source, prefix string) (OpenSnapshot, error) {
	w, err := v.fetch(ctx, namespace, source)
	if err != nil {
		return OpenSnapshot{}, err
	}
	r, err := w.Do(ctx, worker.Inspect{})
	if err != nil {
		return OpenSnapshot{}, errors.Join(err, w.Close())
	}
	size := r.Facts.Keys.Bytes
	if root := artifact.Root([]byte(prefix)); root != "" && !r.Facts.MoreRoots {
		size = r.Facts.RootBytes[root]
	}
	keys, release, err := v.Workers.OpenKeys(ctx, w, prefix, size)
	return OpenSnapshot{
		Verified: verifiedOf(r.Sums.Size, r.Sums.Checksum(), r.Facts), Facts: r.Facts, Keys: keys,
		Release: func() error { return errors.Join(keys.Close(), release()) },
	}, err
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

// RestoreNeeds sizes the worker that verifies and stages a snapshot.
func RestoreNeeds(namespace string, size int64) worker.Needs {
	return worker.Needs{Namespace: namespace, Purpose: "restore", SnapshotBytes: size, ScratchBytes: size + artifact.PrepareNeed(size)}
}

// acquire returns a worker, and what the source needs. The keys that its change log creates may have been deleted again, so their space
// is optional.
func (v *Verifier) acquire(ctx context.Context, namespace string, source location.Source) (*worker.Worker, worker.Needs, error) {
	n := RestoreNeeds(namespace, v.sizeOf(ctx, namespace, source))
	if l := source.Log; l != nil {
		n.ExtraScratchBytes = RestoreNeeds(namespace, n.SnapshotBytes+l.CreatedBytes).ScratchBytes - n.ScratchBytes
		n.SnapshotBytes += l.CreatedBytes + l.UpdatedBytes
	}
	w, err := v.Workers.Acquire(ctx, n)
	return w, n, err
}

// fetch returns a worker that has downloaded the source.
func (v *Verifier) fetch(ctx context.Context, namespace string, source location.Source) (*worker.Worker, error) {
	w, n, err := v.acquire(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	if err := v.download(ctx, w, n, source); err != nil {
		v.Workers.Keep(ctx, w)
		return nil, err
	}
	return w, nil
}

// download gives a worker the source's snapshot. If the source has a point in its change log, it is the snapshot at that point.
func (v *Verifier) download(ctx context.Context, w *worker.Worker, n worker.Needs, source location.Source) error {
	w.Holds = ""
	err := v.fetchAnywhere(ctx, n.Namespace, source, func(object worker.Object) error {
		_, err := w.Do(ctx, worker.Download{Object: object, Reserve: n.ScratchBytes})
		return err
	})
	if err != nil || source.Log == nil {
		return err
	}
	return v.withLog(ctx, n.Namespace, source, func(l storedLog) error {
		l.Target = changelog.Target{Pinned: &source.Log.Point}
		_, err := w.Do(ctx, worker.ApplyLog{Log: l.Log})
		return err
	})
}
