package verifier

import (
	"context"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// Verify downloads a snapshot and checks it: its size and sha256 against the Backup, etcd's own sha256, and every page
// and entry of the database. If the snapshot has authentication enabled, Verify also checks the login. It fails early
// if there is not enough space to stage the snapshot.
func (v *Verifier) Verify(
	ctx context.Context, restore Restore, source location.Source, login Login,
) (snapshotinfo.Verified, error) {
	// Verify neither compares the snapshot with a running etcd nor reads its keys.
	verified, _, err := v.Examine(ctx, restore, source, login, nil, nil)
	return verified, err
}

// Keys yields the live keys of a snapshot with from ≤ key < to, in order.
type Keys func(ctx context.Context, from, to []byte) iter.Seq2[keyspace.Entry, error]

// Examine does what Verify does, and also returns all facts of the snapshot. The worker keeps the verified snapshot for
// Stage.
//
// liveKeys, if not nil, yields the keys of the running etcd. The facts then say how the snapshot differs from them.
// useKeys, if not nil, is called after the verification, and can read the snapshot's keys until it returns.
func (v *Verifier) Examine(
	ctx context.Context, restore Restore, source location.Source, login Login,
	liveKeys iter.Seq2[[]byte, error], useKeys func(Keys, artifact.Facts),
) (snapshotinfo.Verified, artifact.Facts, error) {
	w, err := v.workerWithSnapshot(ctx, restore, source, allKeys)
	if err != nil {
		return snapshotinfo.Verified{}, artifact.Facts{}, err
	}
	defer v.Workers.Keep(ctx, restore.ForQueue(), w)

	if liveKeys != nil {
		if err := w.AddLiveKeys(ctx, liveKeys); err != nil {
			return snapshotinfo.Verified{}, artifact.Facts{}, err
		}
	}
	inspected, err := w.Do(ctx, worker.Inspect{ToStage: true})
	if err != nil {
		return snapshotinfo.Verified{}, artifact.Facts{}, err
	}

	// Only the worker has the password hashes of the snapshot.
	checkPassword := func(user, password string) error {
		_, err := w.Do(ctx, worker.CheckPassword{User: user, Password: password})
		return err
	}
	if err := v.checkLogin(ctx, restore.Namespace, inspected.Facts.Auth, login, checkPassword); err != nil {
		return snapshotinfo.Verified{}, artifact.Facts{}, err
	}

	if useKeys != nil {
		keys := &workerKeys{worker: w}
		useKeys(keys.between, inspected.Facts)
		if keys.failure != nil {
			return snapshotinfo.Verified{}, artifact.Facts{}, keys.failure
		}
	}

	checksum := inspected.Sums.Checksum()
	w.Holds = checksum
	return verifiedOf(inspected.Sums.Size, checksum, inspected.Facts), inspected.Facts, nil
}

// workerKeys reads the keys of a worker's snapshot for the callback of Examine. That callback may ignore errors, so
// workerKeys also remembers a failure of the worker.
type workerKeys struct {
	worker  *worker.Worker
	failure error
}

// between implements Keys. If the callback's own context has ended, an error is not a failure of the worker.
func (k *workerKeys) between(ctx context.Context, from, to []byte) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		const anyPrefix = ""
		for entry, err := range k.worker.Range(ctx, anyPrefix, from, to) {
			if err != nil && ctx.Err() == nil {
				k.failure = err
			}
			if !yield(entry, err) {
				return
			}
		}
	}
}

func verifiedOf(size int64, checksum string, facts artifact.Facts) snapshotinfo.Verified {
	return snapshotinfo.Verified{
		SizeBytes:     size,
		Checksum:      checksum,
		DatabaseBytes: facts.DatabaseBytes,
		InUseBytes:    facts.InUseBytes,
		Minor:         facts.Minor(),
		Revision:      facts.Revision,
		Revisions:     facts.Revisions,
		Keys:          facts.Keys.Keys,
		AuthEnabled:   facts.Auth.Enabled,
		CorruptMember: corruptMember(facts.Alarms),
	}
}

// corruptMember returns the ID of the first member with a CORRUPT alarm, or "" if there is no such alarm.
func corruptMember(alarms []artifact.Alarm) string {
	for _, alarm := range alarms {
		if alarm.Type == artifact.AlarmCorrupt {
			return alarm.MemberID
		}
	}
	return ""
}
