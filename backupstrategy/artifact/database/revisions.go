package database

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/encoding/protowire"
)

// walkBuffer is the most that is read ahead while pages follow each other in the file.
const walkBuffer = 128 << 10

// Revision is one write or deletion of a key.
type Revision struct {
	Key     []byte // valid during the visit only
	Main    int64
	Sub     int64 // orders the changes of one transaction
	Deleted bool
	Lease   int64 // 0 if the key has no lease
	// Modified is the revision that etcd reports for the key, or 0. It differs from Main only in a snapshot of one
	// control plane.
	Modified int64
	// Entry is the key, its value and its revisions in etcd's encoding. It is valid during the visit only.
	Entry []byte
	// At and Size locate the entry in the file; see ValueAt.
	At   int64
	Size int
}

// Revisions visits all revisions in order, and checks the file's structure as Inspect does. For size, see
// Options.DatabaseBytes.
func Revisions(ctx context.Context, path string, size int64, each func(Revision) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return RevisionsOfFile(ctx, f, size, each)
}

// RevisionsOfFile is Revisions for an open file.
func RevisionsOfFile(ctx context.Context, f *os.File, size int64, each func(Revision) error) error {
	size, err := databaseSize(f, size)
	if err != nil {
		return err
	}

	ahead := &readAhead{file: f, size: size, buffer: make([]byte, 0, walkBuffer)}
	if _, err = walk(ctx, ahead, size, visitRevisions(each)); err != nil {
		return fmt.Errorf("%s: %w", filepath.Base(f.Name()), err)
	}
	return nil
}

// visitRevisions returns the visitor for walk that passes on each revision.
func visitRevisions(each func(Revision) error) visitor {
	return func(bucket, key, value []byte, at int64) error {
		if isBucketStart(key) || string(bucket) != bucketKey {
			return nil
		}
		main, deleted, kv, err := parseEntry(key, value, at)
		if err != nil {
			return err
		}
		if len(kv.key) == 0 {
			// A restore with a revision bump leaves an entry without a key.
			return nil
		}
		return each(Revision{
			Key:      kv.key,
			Main:     main,
			Sub:      int64(binary.BigEndian.Uint64(key[revisionSubOffset:])),
			Deleted:  deleted,
			Lease:    kv.lease,
			Modified: kv.modified,
			Entry:    value,
			At:       at + int64(len(key)),
			Size:     len(value),
		})
	}
}

// ValueAt reads the value of a Revision.
func ValueAt(f io.ReaderAt, at int64, size int) ([]byte, error) {
	key, err := KeyAt(f, at, size)
	return key.Value, err
}

// Key is a key as etcd serves it, without its lease.
type Key struct {
	Key, Value []byte
	// Created and Modified are revisions. Version counts the writes.
	Created, Modified, Version int64
}

// KeyAt reads the key that a Revision wrote.
func KeyAt(f io.ReaderAt, at int64, size int) (Key, error) {
	entry := make([]byte, size)
	if err := readFull(f, entry, at); err != nil {
		return Key{}, err
	}

	kv, err := parseKeyValue(entry)
	return Key{Key: kv.key, Value: kv.value, Created: kv.created, Modified: kv.modified, Version: kv.version}, err
}

// sizeUnknown makes databaseSize derive the size from the file.
const sizeUnknown = 0

// databaseSize returns the known size, or else the file's size without the trailing sha256.
func databaseSize(f *os.File, known int64) (int64, error) {
	if known != sizeUnknown {
		return known, nil
	}

	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size() - info.Size()%SectorSize, nil
}

// A key of the key bucket is a revision: the main revision in 8 bytes, an underscore, and the sub revision in 8 bytes.
// The tombstone follows if the revision is a deletion.
const (
	revisionSize            = 17
	revisionSeparatorOffset = 8
	revisionSubOffset       = 9
	tombstone               = 't'
)

// Numbers of the protobuf fields in etcd's mvccpb.KeyValue.
const (
	kvFieldKey            = 1
	kvFieldCreateRevision = 2
	kvFieldModRevision    = 3
	kvFieldVersion        = 4
	kvFieldValue          = 5
	kvFieldLease          = 6
)

// addRevision processes an entry of the key bucket: a revision, and the key and value that it wrote.
func (r *report) addRevision(key, value []byte, at int64) error {
	main, deleted, kv, err := parseEntry(key, value, at)
	if err != nil {
		return err
	}

	r.facts.Revision = max(r.facts.Revision, main)
	r.facts.Revisions++
	if len(kv.key) == 0 {
		// A restore with a revision bump leaves an entry without a key.
		return nil
	}

	prefix := r.prefixes.number(kv.key)
	r.nodes.recordRevision(kv.key, deleted)
	if deleted {
		return r.keys.update(kv.key, keyState{prefix: prefix})
	}

	r.facts.RootlessKeys = r.facts.RootlessKeys || isRootless(kv.key)
	s := keyState{bytes: int64(len(kv.key) + len(kv.value)), prefix: prefix, trait: r.traits.number(kv.key, kv.value)}
	if kv.lease != 0 {
		s.flags = stateLeased
	}
	return r.keys.put(kv.key, s)
}

// parseEntry decodes an entry of the key bucket that starts at this offset.
func parseEntry(key, value []byte, at int64) (main int64, deleted bool, kv storedKey, err error) {
	main, deleted, ok := parseRevision(key)
	if !ok {
		return 0, false, kv, damagedAt(at, "%s is not a valid revision", quoteKey(key))
	}
	if kv, err = parseKeyValue(value); err != nil {
		return 0, false, kv, damagedAt(at, "the value of revision %d cannot be read: %v", main, err)
	}
	return main, deleted, kv, nil
}

func parseRevision(b []byte) (main int64, deleted, ok bool) {
	deleted = len(b) == revisionSize+1 && b[revisionSize] == tombstone
	if len(b) != revisionSize && !deleted {
		return 0, false, false
	}

	negative := b[0] > 0x7f || b[revisionSubOffset] > 0x7f
	if negative || b[revisionSeparatorOffset] != '_' {
		return 0, false, false
	}
	return int64(binary.BigEndian.Uint64(b)), deleted, true //nolint:gosec // the sign bit is clear
}

func encodeRevision(main, sub int64) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, revisionSize), uint64(main))
	return binary.BigEndian.AppendUint64(append(b, '_'), uint64(sub))
}

// AppendEntry appends the Entry of a key without a lease to b.
func AppendEntry(b, key, value []byte, created, modified, version int64) []byte {
	b = protowire.AppendBytes(protowire.AppendTag(b, kvFieldKey, protowire.BytesType), key)
	b = protowire.AppendVarint(protowire.AppendTag(b, kvFieldCreateRevision, protowire.VarintType), uint64(created))
	b = protowire.AppendVarint(protowire.AppendTag(b, kvFieldModRevision, protowire.VarintType), uint64(modified))
	b = protowire.AppendVarint(protowire.AppendTag(b, kvFieldVersion, protowire.VarintType), uint64(version))
	if len(value) == 0 {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, kvFieldValue, protowire.BytesType), value)
}

// storedKey is a mvccpb.KeyValue.
type storedKey struct {
	key, value                        []byte
	lease, created, modified, version int64
}

func parseKeyValue(b []byte) (kv storedKey, err error) {
	err = forEachField(b, func(number protowire.Number, text []byte, n uint64) {
		switch number {
		case kvFieldKey:
			kv.key = text
		case kvFieldValue:
			kv.value = text
		case kvFieldCreateRevision:
			kv.created = int64(n)
		case kvFieldModRevision:
			kv.modified = int64(n)
		case kvFieldVersion:
			kv.version = int64(n)
		case kvFieldLease:
			kv.lease = int64(n)
		}
	})
	return kv, err
}

// forEachField calls the function each for every field of a protobuf message. The content of a bytes field is in text,
// and that of a varint field is in value.
func forEachField(b []byte, each func(number protowire.Number, text []byte, value uint64)) error {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		var text []byte
		var value uint64
		switch kind {
		case protowire.BytesType:
			text, n = protowire.ConsumeBytes(b)
		case protowire.VarintType:
			value, n = protowire.ConsumeVarint(b)
		default:
			n = protowire.ConsumeFieldValue(number, kind, b)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		each(number, text, value)
		b = b[n:]
	}
	return nil
}
