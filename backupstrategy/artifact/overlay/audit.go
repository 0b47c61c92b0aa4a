package overlay

import (
	"context"
	"fmt"
	"iter"
	"os"
	"strconv"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

const (
	maxExamples     = 3
	maxExampleBytes = 140
)

// Difference describes how a base plus the change log that continues it differs from the next base. It contains no
// values of keys.
type Difference struct {
	// Missing keys are only in the next base, and Extra keys are only in the log's result. Changed keys have another
	// value or revision.
	Missing, Extra, Changed int64
	// Examples are the first keys that differ, quoted and shortened.
	Examples []string
}

// Equal reports whether no key differs.
func (d Difference) Equal() bool { return d.Missing+d.Extra+d.Changed == 0 }

// String describes the difference in one line of less than 600 bytes.
func (d Difference) String() string {
	if d.Equal() {
		return "no keys differ"
	}
	return fmt.Sprintf("%d missing, %d extra and %d changed keys, starting with %s",
		d.Missing, d.Extra, d.Changed, strings.Join(d.Examples, ", "))
}

func (d *Difference) add(c keyspace.Change) {
	switch c.Verdict {
	case keyspace.Appears:
		d.Missing++
	case keyspace.Vanishes:
		d.Extra++
	case keyspace.Changes:
		d.Changed++
	}
	if len(d.Examples) == maxExamples {
		return
	}

	key := strconv.QuoteToASCII(string(c.Key[:min(len(c.Key), maxExampleBytes)]))
	if len(key) > maxExampleBytes {
		key = key[:maxExampleBytes] + `…"`
	}

	d.Examples = append(d.Examples, key)
}

// Audit checks that a change log is complete. It applies the log to the previous base, and compares the result with the
// next base. The log's target must be the revision of the next base.
//
// A log does not record two kinds of keys, so Audit does not compare their values. These are keys with a lease, and the
// runtime state of API servers. o.Filter recognizes the second kind.
//
// Audit does not need the next base if the result has that base's Digest. Otherwise, or if nextDigest is empty, it calls
// openNext and compares all keys. The caller closes the file that openNext returns.
func Audit(
	ctx context.Context, previous *os.File, nextDigest string, openNext func() (*os.File, error), log Log, o Options,
) (Difference, error) {
	if o.SpillDir == "" {
		o.SpillDir = os.TempDir()
	}

	out, err := scratch.TempFile(o.SpillDir)
	if err != nil {
		return Difference{}, err
	}
	defer func() { _ = out.Close() }()
	if _, err := Write(ctx, out, previous, log, o); err != nil {
		return Difference{}, err
	}

	sortOptions := keyspace.Options{SpillDir: o.SpillDir}
	got, err := keyspace.Read(ctx, out, sortOptions)
	if err != nil {
		return Difference{}, err
	}
	defer func() { _ = got.Close() }()

	if nextDigest != "" {
		digest, err := digestOf(ctx, got)
		if err != nil {
			return Difference{}, err
		}
		if digest == nextDigest {
			return Difference{}, nil
		}
	}

	next, err := openNext()
	if err != nil {
		return Difference{}, err
	}
	want, err := keyspace.Read(ctx, next, sortOptions)
	if err != nil {
		return Difference{}, err
	}
	defer func() { _ = want.Close() }()
	return compareKeys(ctx, got, want, o.Filter)
}

// compareKeys returns how the result of a log differs from the next base.
func compareKeys(ctx context.Context, got, want *keyspace.Snapshot, filter changelog.FilterVersion) (Difference, error) {
	var d Difference
	// The filter is applied to the next base only, because only that side has the last write of each key. The result
	// may have an older value because the log lost a write, and the filter must not hide that.
	wantKeys := comparedKeys(ctx, want, filter.Omits)
	gotKeys := comparedKeys(ctx, got, nil)
	for change, err := range keyspace.Compare(wantKeys, gotKeys, sameWrite) {
		if err != nil {
			return Difference{}, err
		}
		// If the log does not record the deletion of a key, the result may rightly differ in that key. Omits takes a
		// nil value as a deletion.
		deletionOmitted := filter.Omits(change.Key, nil)
		if !deletionOmitted {
			d.add(change)
		}
	}
	return d, nil
}

// comparedKeys yields the keys of a snapshot for keyspace.Compare. Compare skips a key that has Leased set on either
// side, so comparedKeys uses that field to say which keys to skip:
//   - A key whose last write is missing from the log on purpose gets Leased set. isOmitted recognizes such a write. If
//     isOmitted is nil, there is none.
//   - Any other key that really has a lease is not yielded. The log records a write with a lease as a deletion, so
//     Compare must report the key if the other side still has it.
func comparedKeys(
	ctx context.Context,
	s *keyspace.Snapshot,
	isOmitted func(key, value []byte) bool,
) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for e, err := range s.Range(nil, nil) {
			if err == nil {
				err = ctx.Err()
			}
			omitted := false
			if err == nil {
				omitted, err = lastWriteOmitted(e, isOmitted)
			}

			countsAsDeleted := e.Leased && !omitted
			if err == nil && countsAsDeleted {
				continue
			}
			e.Leased = omitted
			if !yield(e, err) {
				return
			}
		}
	}
}

// lastWriteOmitted reports whether the log's filter leaves out the write that produced an entry.
func lastWriteOmitted(e keyspace.Entry, isOmitted func(key, value []byte) bool) (bool, error) {
	// The filter can omit only the keys that changelog.Ignored names, so the values of other keys need not be read.
	if isOmitted == nil || !changelog.Ignored(e.Key) {
		return false, nil
	}

	value, err := e.Value()
	return isOmitted(e.Key, value), err
}

// sameWrite reports whether two entries have the same revision and value.
func sameWrite(a, b keyspace.Entry) (bool, error) {
	if a.Revision != b.Revision {
		return false, nil
	}
	return keyspace.SameValue(a, b)
}
