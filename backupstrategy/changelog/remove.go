package changelog

import (
	"context"
	"math"
	"strings"
)

// noBase is the revision that oldestBaseRevision returns for a log without base records. It is above all revisions, so
// that deleting the segments up to it deletes all segments.
const noBase int64 = math.MaxInt64

// ignoreNoRecords is the ignoredPrefix with which oldestBaseRevision counts all base records.
const ignoreNoRecords = ""

// Use says whether a log may have or get bases whose records are not in the store.
type Use struct {
	// Open means that the log is still written, so future snapshots need the segments at its end.
	Open bool
	// Pending means that an existing snapshot may still be recorded as a base of the log. The snapshot's revision is
	// not known, so all segments are kept.
	Pending bool
	// KeepAfter is the revision of the oldest other base that the caller knows of, or 0. The segments after it are kept
	// even if the store lacks its record, as while the objects are copied to another server.
	KeepAfter int64
}

// RemoveBase deletes the base record of a snapshot that has been deleted, and the segments that no other base needs.
// The record is deleted after the segments, so that a repeated call finishes an interrupted call. A snapshot without a
// record is not an error.
//
// useOf reports whether the log with an ID may get further bases, for which segments must be kept.
func RemoveBase(
	ctx context.Context, d Directory, keys Keys, namespace, snapshot, checksum string, useOf func(logID string) Use,
) error {
	prefix, ok := snapshotPrefix(namespace, snapshot, checksum)
	if !ok {
		return nil
	}

	for name, err := range listNames(ctx, d, prefix, baseExtension) {
		if err != nil {
			return err
		}
		base, ok := parseBaseName(name)
		if !ok || !keys.hasSigned(name) {
			continue
		}

		if err := pruneSegments(ctx, d, keys, base, prefix, useOf(base.logID)); err != nil {
			return err
		}
		if err := d.Delete(ctx, name.full); err != nil {
			return err
		}
		// Two calls may remove two bases at once. Each then sees the other's record above, and keeps the segments for
		// it. So each call prunes again after its own record is gone.
		if err := pruneSegments(ctx, d, keys, base, prefix, useOf(base.logID)); err != nil {
			return err
		}
	}
	return nil
}

// pruneSegments deletes the segments that no remaining base needs. The removed snapshot's own records may still be
// listed. Their names start with removedPrefix, and pruneSegments ignores them.
func pruneSegments(
	ctx context.Context, dir Directory, keys Keys, removed baseName, removedPrefix string, use Use,
) error {
	if use.Pending {
		return nil
	}

	deleteUpTo, err := oldestBaseRevision(ctx, dir, keys, removed.logID, removedPrefix)
	if err != nil {
		return err
	}
	if deleteUpTo == noBase && use.Open {
		// The log will get another base, whose snapshot cannot be older than the removed snapshot.
		deleteUpTo = removed.revision
	}
	if use.KeepAfter > 0 {
		deleteUpTo = min(deleteUpTo, use.KeepAfter)
	}
	return deleteSegments(ctx, dir, keys, removed.logID, deleteUpTo)
}

// RemoveLog deletes the segments of a log that has ended and will get no further base. It does nothing while a base
// record names the log.
func RemoveLog(ctx context.Context, d Directory, keys Keys, logID string) error {
	hasBase, err := HasBase(ctx, d, keys, logID)
	if err != nil {
		return err
	}
	if hasBase {
		return nil
	}
	return deleteSegments(ctx, d, keys, logID, noBase)
}

// Trim deletes a log's base records below a revision. It then deletes the segments up to that revision, except those
// that a remaining base needs. The snapshots stay. The records are deleted first, so that no record outlives the
// segments that it needs. A repeated call finishes an interrupted call.
func Trim(ctx context.Context, d Directory, keys Keys, logID string, revision int64) error {
	for name, err := range listNames(ctx, d, basesPrefix, baseExtension) {
		if err != nil {
			return err
		}
		base, ok := parseBaseName(name)
		if !ok || base.logID != logID {
			continue
		}
		if base.revision >= revision || !keys.hasSigned(name) {
			continue
		}
		if err := d.Delete(ctx, name.full); err != nil {
			return err
		}
	}

	oldest, err := oldestBaseRevision(ctx, d, keys, logID, ignoreNoRecords)
	if err != nil {
		return err
	}
	return deleteSegments(ctx, d, keys, logID, min(oldest, revision))
}

// oldestBaseRevision returns the lowest revision among a log's base records, or noBase. If ignoredPrefix is not empty,
// the records whose names start with it do not count.
func oldestBaseRevision(ctx context.Context, archive Archive, keys Keys, logID, ignoredPrefix string) (int64, error) {
	oldest := noBase
	for name, err := range listNames(ctx, archive, basesPrefix, baseExtension) {
		if err != nil {
			return 0, err
		}
		if ignoredPrefix != ignoreNoRecords && strings.HasPrefix(name.full, ignoredPrefix) {
			continue
		}
		base, ok := parseBaseName(name)
		if !ok || base.logID != logID {
			continue
		}
		if base.revision >= oldest {
			continue
		}

		// A record with an unknown key counts, because the caller's keys may be out of date.
		forged := keys.hasKeyOf(name) && !keys.hasSigned(name)
		if !forged {
			oldest = base.revision
		}
	}
	return oldest, nil
}

// deleteSegments deletes the segments that end at or before a revision, if a trusted key has signed them.
func deleteSegments(ctx context.Context, dir Directory, keys Keys, logID string, upTo int64) error {
	for segment, err := range Segments(ctx, dir, keys, logID) {
		if err != nil {
			return err
		}
		if segment.From > upTo {
			return nil
		}
		if segment.To > upTo {
			continue
		}
		if err := dir.Delete(ctx, segment.Name); err != nil {
			return err
		}
	}
	return nil
}

// HasBase reports whether a base record names a log, in which case RemoveLog keeps the log.
func HasBase(ctx context.Context, a Archive, keys Keys, logID string) (bool, error) {
	oldest, err := oldestBaseRevision(ctx, a, keys, logID, ignoreNoRecords)
	if err != nil {
		return false, err
	}
	return oldest != noBase, nil
}
