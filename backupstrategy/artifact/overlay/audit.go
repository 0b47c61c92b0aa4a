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

// Difference describes how a base plus its log differs from the next base. It has no values.
type Difference struct {
	// Missing keys are only in the next base, and Extra keys are only in the log's result. Changed keys have another value or revision.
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

// Audit compares the previous base plus the log with the next base, on all keys without a lease that the log's filter does not
// leave out. The log's target must be the revision of the next base.
func Audit(ctx context.Context, previous, next *os.File, log Log, o Options) (Difference, error) {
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
	logged := keyspace.Options{SpillDir: o.SpillDir}
	got, err := keyspace.Read(ctx, out, logged)
	if err != nil {
		return Difference{}, err
	}
	defer func() { _ = got.Close() }()
	want, err := keyspace.Read(ctx, next, logged)
	if err != nil {
		return Difference{}, err
	}
	defer func() { _ = want.Close() }()
	var d Difference
	for c, err := range keyspace.Compare(comparedKeys(ctx, want, o.Filter.Omits), comparedKeys(ctx, got, nil), sameWrite) {
		if err != nil {
			return Difference{}, err
		}
		if !o.Filter.Omits(c.Key, nil) { // its deletion
			d.add(c)
		}
	}
	return d, nil
}

// comparedKeys yields the keys without a lease. Compare would skip a key that is leased on one side, but the log must have deleted it.
// A key whose last write the log has left out is marked as leased, so that Compare does skip it. omits may be nil.
func comparedKeys(ctx context.Context, s *keyspace.Snapshot, omits func(key, value []byte) bool) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for e, err := range s.Range(nil, nil) {
			if err == nil {
				err = ctx.Err()
			}
			omitted := false
			if err == nil && omits != nil && changelog.Ignored(e.Key) {
				var value []byte
				value, err = e.Value()
				omitted = omits(e.Key, value)
			}
			if err == nil && e.Leased && !omitted {
				continue
			}
			if e.Leased = omitted; !yield(e, err) {
				return
			}
		}
	}
}

func sameWrite(a, b keyspace.Entry) (bool, error) {
	if a.Revision != b.Revision {
		return false, nil
	}
	return keyspace.SameValue(a, b)
}
