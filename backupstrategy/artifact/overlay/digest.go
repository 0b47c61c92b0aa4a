package overlay

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

// Digest returns a hash of what Audit compares in a snapshot. If the result of a log has the same digest as the next
// base, Audit finds no difference between the two, with either filter. Different digests prove nothing, because a log
// does not record the creation of a Lease, for example.
//
// Digests are stored. A change of the hashed data only makes Audit read the next base.
func Digest(ctx context.Context, snapshot *os.File, spillDir string) (string, error) {
	keys, err := keyspace.Read(ctx, snapshot, keyspace.Options{SpillDir: spillDir})
	if err != nil {
		return "", err
	}
	defer func() { _ = keys.Close() }()
	return digestOf(ctx, keys)
}

func digestOf(ctx context.Context, keys *keyspace.Snapshot) (string, error) {
	const filter = changelog.FilterByValue
	sum := sha256.New()
	for entry, err := range keys.Range(nil, nil) {
		if err != nil {
			return "", err
		}
		if err := ctx.Err(); err != nil {
			return "", err
		}
		deletionOmitted := filter.Omits(entry.Key, nil)
		if entry.Leased || deletionOmitted {
			continue
		}

		value, err := entry.Value()
		if err != nil {
			return "", err
		}
		if filter.Omits(entry.Key, value) {
			// The log records only the deletion of such a key. No real write has the revision 0.
			hashEntry(sum, entry.Key, 0, nil)
		} else {
			hashEntry(sum, entry.Key, entry.Revision, value)
		}
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// hashEntry adds a key to a hash. The lengths come first, so that different entries never give the same bytes.
func hashEntry(sum hash.Hash, key []byte, revision int64, value []byte) {
	header := binary.AppendVarint(nil, revision)
	header = binary.AppendUvarint(header, uint64(len(key)))
	header = binary.AppendUvarint(header, uint64(len(value)))
	_, _ = sum.Write(header)
	_, _ = sum.Write(key)
	_, _ = sum.Write(value)
}
