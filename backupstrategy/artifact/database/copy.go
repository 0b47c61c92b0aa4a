package database

import (
	"bytes"
	"errors"

	"go.etcd.io/bbolt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// keyDowngrade, in bucketCluster, records a downgrade that was enabled when the snapshot was taken.
const keyDowngrade = "downgrade"

// EndDowngrade removes an enabled downgrade from a staged copy. Otherwise the first restored member would
// resume the downgrade, and permanently reject further members of its own version as incompatible.
func EndDowngrade(path string) error {
	// The check opens the copy read-only, because opening a large database for writing is slow.
	enabled := false
	err := readCopy(path, func(tx *bbolt.Tx) error {
		if cluster := tx.Bucket([]byte(bucketCluster)); cluster != nil {
			enabled = bytes.Contains(cluster.Get([]byte(keyDowngrade)), []byte(`"enabled":true`))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if !enabled {
		return nil
	}

	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true})
	if err != nil {
		return fault.Terminalf(backupsv1alpha1.ReasonPrepareFailed, "open the staged snapshot: %w", err)
	}

	err = db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte(bucketCluster)).Delete([]byte(keyDowngrade))
	})
	return scratch.Failed(errors.Join(err, db.Close()))
}

// CopiedRevisions returns the revision of a copy's last entry and that of its scheduled compaction.
func CopiedRevisions(path string) (last, compacted int64, err error) {
	err = readCopy(path, func(tx *bbolt.Tx) error {
		keys := tx.Bucket([]byte(bucketKey))
		meta := tx.Bucket([]byte(bucketMeta))
		if keys == nil || meta == nil {
			return errors.New("it has no key bucket")
		}
		name, _ := keys.Cursor().Last()
		last, _, _ = parseRevision(name)
		compacted, _, _ = parseRevision(meta.Get([]byte(keyScheduledCompaction)))
		return nil
	})
	return last, compacted, err
}

// readCopy opens a staged copy, and calls read in a read-only transaction.
func readCopy(path string, read func(*bbolt.Tx) error) error {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return fault.Terminalf(backupsv1alpha1.ReasonPrepareFailed, "open the staged snapshot: %w", err)
	}
	defer func() { _ = db.Close() }()
	if err := db.View(read); err != nil {
		return fault.Terminalf(backupsv1alpha1.ReasonPrepareFailed, "read the staged snapshot: %w", err)
	}
	return nil
}

// CutTail truncates the space that bbolt allocated after the last page, so that the file has the size of an etcd
// snapshot.
func CutTail(path string) error {
	f, m, err := openDatabase(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return f.Truncate(m.size())
}
