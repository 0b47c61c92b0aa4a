package changelog

import (
	"context"
	"math"
	"strconv"
	"strings"
)

// Use says whether a log may get bases that are not recorded yet.
type Use struct {
	// Open means that the log is still written, so that future snapshots need its end.
	Open bool
	// Pending means that an existing snapshot may still be recorded as its base. Its revision is not known, so all segments are kept.
	Pending bool
}

// baseName is the parsed name of a base record.
type baseName struct {
	signedName
	logID    string
	revision int64
}

func parseBaseName(n signedName) (baseName, bool) {
	m := baseStem.FindStringSubmatch(n.stem)
	if m == nil {
		return baseName{}, false
	}
	revision, err := strconv.ParseInt(m[2], 10, 64)
	return baseName{n, m[1], revision}, err == nil
}

// RemoveBase deletes the record of a snapshot that has been deleted, and the segments that no other base needs. The record is deleted
// after them, so that a repeated call finishes an interrupted one. A snapshot without a record is not an error.
func RemoveBase(ctx context.Context, d Directory, keys Keys, namespace, snapshot, checksum string, use func(logID string) Use) error {
	prefix, ok := snapshotPrefix(namespace, snapshot, checksum)
	if !ok {
		return nil
	}
	for n, err := range names(ctx, d, prefix, baseExtension) {
		if err != nil {
			return err
		}
		b, ok := parseBaseName(n)
		if !ok || !keys.signed(n) {
			continue
		}
		if err := prune(ctx, d, keys, b, prefix, use(b.logID)); err != nil {
			return err
		}
		if err := d.Delete(ctx, n.full); err != nil {
			return err
		}
		// Two bases that are removed at once each keep the segments for the other.
		if err := prune(ctx, d, keys, b, prefix, use(b.logID)); err != nil {
			return err
		}
	}
	return nil
}

// prune deletes the segments that no other base needs. The names of the removed base's records start with prefix.
func prune(ctx context.Context, d Directory, keys Keys, b baseName, prefix string, use Use) error {
	if use.Pending {
		return nil
	}
	oldest, err := oldestBase(ctx, d, keys, b.logID, prefix)
	if err != nil {
		return err
	}
	if oldest == math.MaxInt64 && use.Open {
		oldest = b.revision // the next snapshot is not older than this one
	}
	return deleteSegments(ctx, d, keys, b.logID, oldest)
}

// RemoveLog deletes the segments of a log that has ended and will get no further base. It does nothing while a base record names the log.
func RemoveLog(ctx context.Context, d Directory, keys Keys, logID string) error {
	if needed, err := HasBase(ctx, d, keys, logID); err != nil || needed {
		return err
	}
	return deleteSegments(ctx, d, keys, logID, math.MaxInt64)
}

// Trim deletes a log's base records below a revision, and then the segments that no remaining base needs. The snapshots stay. A base
// therefore never has a record without its segments, and a repeated call finishes an interrupted one.
func Trim(ctx context.Context, d Directory, keys Keys, logID string, revision int64) error {
	for n, err := range names(ctx, d, basesPrefix, baseExtension) {
		if err != nil {
			return err
		}
		if b, ok := parseBaseName(n); ok && b.logID == logID && b.revision < revision && keys.signed(n) {
			if err := d.Delete(ctx, n.full); err != nil {
				return err
			}
		}
	}
	oldest, err := oldestBase(ctx, d, keys, logID, "")
	if err != nil {
		return err
	}
	return deleteSegments(ctx, d, keys, logID, min(oldest, revision))
}

// oldestBase returns the lowest revision among a log's base records, or math.MaxInt64. It leaves out those that start with except, unless
// that is empty. A record with an unknown key counts, because the caller's keys may be out of date.
func oldestBase(ctx context.Context, a Archive, keys Keys, logID, except string) (int64, error) {
	oldest := int64(math.MaxInt64)
	for n, err := range names(ctx, a, basesPrefix, baseExtension) {
		if err != nil {
			return 0, err
		}
		if except != "" && strings.HasPrefix(n.full, except) {
			continue
		}
		if b, ok := parseBaseName(n); ok && b.logID == logID && b.revision < oldest && (!keys.knows(n) || keys.signed(n)) {
			oldest = b.revision
		}
	}
	return oldest, nil
}

// deleteSegments deletes the genuine segments that end at or before a revision.
func deleteSegments(ctx context.Context, d Directory, keys Keys, logID string, upTo int64) error {
	for s, err := range Segments(ctx, d, keys, logID) {
		if err != nil || s.From > upTo {
			return err
		}
		if s.To > upTo {
			continue
		}
		if err := d.Delete(ctx, s.Name); err != nil {
			return err
		}
	}
	return nil
}

// HasBase reports whether a base record names a log, in which case RemoveLog keeps it.
func HasBase(ctx context.Context, a Archive, keys Keys, logID string) (bool, error) {
	oldest, err := oldestBase(ctx, a, keys, logID, "")
	return err == nil && oldest != math.MaxInt64, err
}
