package database

import (
	"encoding/binary"
	"errors"
	"io"

	"go.etcd.io/bbolt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// RaiseRevision gives an inspected database a higher revision, and marks all earlier revisions as compacted. It writes
// the same two entries as "etcdutl snapshot restore --bump-revision --mark-compacted", but in place. It reads only the
// pages that it changes, and syncs nothing. A trailing sha256 is overwritten.
func RaiseRevision(path string, revision int64) error {
	last, _, err := CopiedRevisions(path)
	if err != nil {
		return err
	}
	if last >= revision {
		return fault.Terminalf(backupsv1alpha1.ReasonPrepareFailed,
			"revision %d is not above the snapshot's revision %d", revision, last)
	}

	if err := addEmptyFreelist(path); err != nil {
		return err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true})
	if err != nil {
		return scratch.Failed(err)
	}

	encoded := encodeRevision(revision, 0)
	err = db.Update(func(tx *bbolt.Tx) error {
		if err := tx.Bucket([]byte(bucketKey)).Put(encoded, []byte{}); err != nil {
			return err
		}
		return tx.Bucket([]byte(bucketMeta)).Put([]byte(keyScheduledCompaction), encoded)
	})
	return scratch.Failed(errors.Join(err, db.Close()))
}

// addEmptyFreelist keeps bbolt from reading every page to find the free ones, as it does if a file has no free list.
// The next commit with NoFreelistSync removes the list again, so no free page is lost.
func addEmptyFreelist(path string) error {
	f, m, err := openDatabase(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()

	list := make([]byte, m.pageSize)
	binary.LittleEndian.PutUint64(list, m.pages)
	binary.LittleEndian.PutUint16(list[pageFlagsOffset:], flagFreelist)
	if _, err := f.WriteAt(list, m.size()); err != nil {
		return scratch.Failed(err)
	}

	m.freelist = m.pages
	m.pages++
	return writeMetas(io.NewOffsetWriter(f, 0), m)
}
