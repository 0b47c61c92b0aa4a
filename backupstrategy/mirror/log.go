package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// Change logs keep the signed names that they have in the primary store:
//
//	PREFIX/~changelog/bases/NAMESPACE/APPLICATION/LINEAGE/TIME-ID/RECORD.base.age
//	PREFIX/~changelog/segments/NAMESPACE/APPLICATION/LOGID/SEGMENT.seg.age
//	PREFIX/~changelog/keys/KEYID.pem
//
// A base record ties a copy to a log. The record's directory names the copy, and the log's segments hold the changes
// after that copy. The keys are the public signing keys, and are not encrypted. The directory ~changelog cannot collide
// with the copies of a namespace, because no namespace has a tilde in its name.
const (
	logsDir     = "~changelog/"
	basesDir    = logsDir + "bases/"
	segmentsDir = logsDir + "segments/"
	keysDir     = logsDir + "keys/"

	encryptedSuffix = ".age"
	// archiveBasesDir is where a changelog.Archive has its base records.
	archiveBasesDir = "bases/"
	// segmentPathParts is the number of parts in NAMESPACE/APPLICATION/LOGID/SEGMENT.
	segmentPathParts = 4
)

// SegmentsAfter begins its first listing firstLookBack revisions before the wanted revision, and each further listing
// lookBackFactor times as far back. From maxLookBack on, it lists the whole log.
const (
	firstLookBack  = 1 << 8
	lookBackFactor = 16
	maxLookBack    = math.MaxInt32
)

// baseRecordPattern matches the file name of a base record, and captures the log ID and the revision.
var baseRecordPattern = regexp.MustCompile(`^[0-9a-f]{16}-[0-9a-f]{8}-([0-9a-f]{16})-([0-9]{19})\..*\.base$`)

// Log identifies a change log within a mirror.
type Log struct{ Namespace, Application, ID string }

// BaseEntry is a base record in a listing.
type BaseEntry struct {
	Copy     Name
	Log      Log
	Revision int64
	Key      string
	// Written is when the record was stored, by the store's clock.
	Written time.Time
}

// SegmentEntry is a segment in a listing. From and To are its first and last revision.
type SegmentEntry struct {
	Log       Log
	From, To  int64
	Key       string
	SizeBytes int64
	// Written is when the segment was stored, by the store's clock.
	Written time.Time
}

// Protection says for whom an object is encrypted, and how it is locked.
type Protection struct {
	Recipients []age.Recipient
	Lock       store.Lock
}

// basesPrefix returns the prefix of a copy's base records.
func (b Bucket) basesPrefix(name Name) string { return b.root() + basesDir + name.String() + "/" }

// allLogs is the log ID with which segmentsPrefix selects all logs of an application.
const allLogs = ""

// segmentsPrefix returns the prefix of a log's segments. Without a log ID, the prefix covers the whole application.
// Without an application too, it covers the whole namespace.
func (b Bucket) segmentsPrefix(namespace, application, logID string) string {
	return b.root() + path.Join(segmentsDir, namespace, application, logID) + "/"
}

// WriteBase stores the base record of a copy. The caller must have verified the record. WriteBase does nothing if the
// mirror already has the record.
func (b Bucket) WriteBase(ctx context.Context, n Name, record changelog.Segment, p Protection) error {
	key := b.basesPrefix(n) + path.Base(record.Name) + encryptedSuffix
	if _, ok := b.parseBase(store.Listed{Key: key}); !ok {
		return fmt.Errorf("%q is not the name of a base record", record.Name)
	}

	exists, err := b.objectExists(ctx, key)
	if err != nil {
		return err
	}
	if exists {
		return nil
	}
	_, err = b.writeEncrypted(ctx, key, record.Content, p)
	return err
}

func (b Bucket) objectExists(ctx context.Context, key string) (bool, error) {
	_, err := b.Store.Head(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, nil
}

// WriteSegment stores a segment. It belongs to the log that continues the copy n. The caller must have verified the
// segment. The signed name includes the segment's hash, so the write cannot replace other content.
func (b Bucket) WriteSegment(ctx context.Context, n Name, s changelog.Segment, p Protection) (SegmentEntry, error) {
	key := b.segmentsPrefix(n.Namespace, n.Application, allLogs) + s.Name + encryptedSuffix
	entry, ok := b.parseSegment(store.Listed{Key: key})
	if !ok {
		return SegmentEntry{}, fmt.Errorf("%q is not the name of a segment", s.Name)
	}

	stored, err := b.writeEncrypted(ctx, key, s.Content, p)
	if err != nil {
		return entry, err
	}
	entry.SizeBytes = stored.SizeBytes
	return entry, nil
}

func (b Bucket) writeEncrypted(ctx context.Context, key string, content []byte, protection Protection) (Object, error) {
	encrypted, err := encryptBytes(content, protection.Recipients)
	if err != nil {
		return Object{}, fmt.Errorf("encrypt %s: %w", key, err)
	}
	return b.writeWithChecksum(ctx, key, encrypted, protection.Lock)
}

func encryptBytes(content []byte, recipients []age.Recipient) (*bytes.Buffer, error) {
	var encrypted bytes.Buffer
	encrypter, err := age.Encrypt(&encrypted, recipients...)
	if err != nil {
		return nil, err
	}

	_, writeErr := encrypter.Write(content)
	closeErr := encrypter.Close()
	if err := errors.Join(writeErr, closeErr); err != nil {
		return nil, err
	}
	return &encrypted, nil
}

// writeWithChecksum stores an object with its checksum in the user metadata, where CheckLog looks for it.
func (b Bucket) writeWithChecksum(
	ctx context.Context, key string, content *bytes.Buffer, lock store.Lock,
) (Object, error) {
	bodyDigest := digestOf(content.Bytes())
	return b.uploadAndConfirm(ctx, key, bodyDigest, store.Upload{
		Body:     content,
		Metadata: map[string]string{metadataChecksum: bodyDigest.checksum()},
		Lock:     lock,
	})
}

// ListBases returns the base records of all copies.
func (b Bucket) ListBases(ctx context.Context) ([]BaseEntry, error) {
	return b.listBasesUnder(ctx, b.root()+basesDir)
}

func (b Bucket) listBasesUnder(ctx context.Context, prefix string) ([]BaseEntry, error) {
	var entries []BaseEntry
	for listed, err := range b.Store.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		if entry, ok := b.parseBase(listed); ok {
			entries = append(entries, entry)
		}
	}
	return entries, nil
}

// parseBase describes a base record from its key. It returns false for any other object.
func (b Bucket) parseBase(listed store.Listed) (BaseEntry, bool) {
	recordPath, isEncrypted := strings.CutSuffix(strings.TrimPrefix(listed.Key, b.root()+basesDir), encryptedSuffix)
	if !isEncrypted {
		return BaseEntry{}, false
	}
	name, err := ParseName(path.Dir(recordPath))
	if err != nil {
		return BaseEntry{}, false
	}
	match := baseRecordPattern.FindStringSubmatch(path.Base(recordPath))
	if match == nil {
		return BaseEntry{}, false
	}
	revision, err := strconv.ParseInt(match[2], 10, 64)
	if err != nil {
		return BaseEntry{}, false
	}

	return BaseEntry{
		Copy:     name,
		Log:      Log{Namespace: name.Namespace, Application: name.Application, ID: match[1]},
		Revision: revision,
		Key:      listed.Key,
		Written:  listed.Modified,
	}, true
}

// ListSegments yields the segments of a log, ordered by their first revision. If the Log has only a namespace, it
// yields the segments of all logs in that namespace, in any order.
func (b Bucket) ListSegments(ctx context.Context, l Log) iter.Seq2[SegmentEntry, error] {
	return b.listSegmentsFrom(ctx, l, 0)
}

// SegmentsAfter yields the segments of a log that end after a revision, ordered by their first revision. Its cost does
// not depend on the age of the log, unless no segment covers the next revision.
func (b Bucket) SegmentsAfter(ctx context.Context, l Log, revision int64) iter.Seq2[SegmentEntry, error] {
	return func(yield func(SegmentEntry, error) bool) {
		// The first wanted segment usually begins before the revision, so each listing begins further back.
		for lookBack := int64(firstLookBack); lookBack < min(revision, maxLookBack); lookBack *= lookBackFactor {
			shortListing := b.listSegmentsFrom(ctx, l, revision-lookBack)
			const listsWholeLog = false
			if yieldSegmentsAfter(shortListing, revision, listsWholeLog, yield) {
				return
			}
		}
		const listsWholeLog = true
		yieldSegmentsAfter(b.ListSegments(ctx, l), revision, listsWholeLog, yield)
	}
}

// yieldSegmentsAfter yields the segments in a listing that end after a revision.
//
// A listing of only a part of the log may have begun too late. The signs are that the listing is empty, or that the
// first segment to yield does not cover the next revision. The function then yields nothing, and returns false, so that
// the caller lists from further back.
func yieldSegmentsAfter(
	listing iter.Seq2[SegmentEntry, error], revision int64, listsWholeLog bool, yield func(SegmentEntry, error) bool,
) (done bool) {
	listedAny := false
	beganEarlyEnough := listsWholeLog

	for segment, err := range listing {
		if err != nil {
			yield(segment, err)
			return true
		}
		listedAny = true
		if segment.To <= revision {
			continue
		}

		if coversNextRevision := segment.From <= revision+1; coversNextRevision {
			beganEarlyEnough = true
		}
		if !beganEarlyEnough {
			return false
		}
		if !yield(segment, nil) {
			return true
		}
	}
	return listedAny
}

// listSegmentsFrom is like ListSegments, but leaves out the segments that begin before a revision, if the store
// supports that.
func (b Bucket) listSegmentsFrom(ctx context.Context, log Log, revision int64) iter.Seq2[SegmentEntry, error] {
	prefix := b.segmentsPrefix(log.Namespace, log.Application, log.ID)
	listing := b.Store.List(ctx, prefix)
	lister, canListAfter := b.Store.(store.AfterLister)
	if canListAfter && revision > 0 {
		listing = lister.ListAfter(ctx, prefix, fmt.Sprintf("%s%019d", prefix, revision))
	}

	return func(yield func(SegmentEntry, error) bool) {
		for listed, err := range listing {
			entry, isSegment := b.parseSegment(listed)
			isOtherObject := err == nil && !isSegment
			if isOtherObject {
				continue
			}
			if !yield(entry, err) {
				return
			}
		}
	}
}

// parseSegment describes a segment from its key. It returns false for any other object.
func (b Bucket) parseSegment(listed store.Listed) (SegmentEntry, bool) {
	segmentPath, isEncrypted := strings.CutSuffix(strings.TrimPrefix(listed.Key, b.root()+segmentsDir), encryptedSuffix)
	parts := strings.Split(segmentPath, "/")
	if !isEncrypted || len(parts) != segmentPathParts {
		return SegmentEntry{}, false
	}

	log := Log{Namespace: parts[0], Application: parts[1], ID: parts[2]}
	from, to, ok := changelog.SegmentRange(log.ID + "/" + parts[3])
	return SegmentEntry{
		Log:       log,
		From:      from,
		To:        to,
		Key:       listed.Key,
		SizeBytes: listed.Size,
		Written:   listed.Modified,
	}, ok
}
