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
//	PREFIX/~changelog/bases/NAMESPACE/APPLICATION/LINEAGE/TIME-ID/RECORD.base.age   ties the copy of that name to a log
//	PREFIX/~changelog/segments/NAMESPACE/APPLICATION/LOGID/SEGMENT.seg.age
//	PREFIX/~changelog/keys/KEYID.pem                                                a public signing key, not encrypted
//
// No namespace has a tilde in its name.
const (
	logsDir     = "~changelog/"
	basesDir    = logsDir + "bases/"
	segmentsDir = logsDir + "segments/"
	keysDir     = logsDir + "keys/"

	encryptedSuffix = ".age"
	// recordsDir is where a changelog.Archive has its base records.
	recordsDir = "bases/"
)

var recordName = regexp.MustCompile(`^[0-9a-f]{16}-[0-9a-f]{8}-([0-9a-f]{16})-([0-9]{19})\..*\.base$`)

// Log identifies a change log within a mirror.
type Log struct{ Namespace, Application, ID string }

// BaseEntry is a base record in a listing.
type BaseEntry struct {
	Copy     Name
	Log      Log
	Revision int64
	Key      string
	Written  time.Time // by the store's clock
}

// SegmentEntry is a segment in a listing. From and To are its first and last revision.
type SegmentEntry struct {
	Log       Log
	From, To  int64
	Key       string
	SizeBytes int64
	Written   time.Time // by the store's clock
}

// Protection says for whom an object is encrypted, and how it is locked.
type Protection struct {
	Recipients []age.Recipient
	Lock       store.Lock
}

func (b Bucket) basesOf(n Name) string { return b.root() + basesDir + n.String() + "/" }

func (b Bucket) segmentsOf(namespace, application string) string {
	return b.root() + path.Join(segmentsDir, namespace, application) + "/"
}

// WriteBase stores the base record of a copy, which the caller has verified. It does nothing if the mirror has it.
func (b Bucket) WriteBase(ctx context.Context, n Name, record changelog.Segment, p Protection) error {
	key := b.basesOf(n) + path.Base(record.Name) + encryptedSuffix
	if _, ok := b.parseBase(store.Listed{Key: key}); !ok {
		return fmt.Errorf("%q is not the name of a base record", record.Name)
	}
	if _, err := b.Store.Head(ctx, key); !errors.Is(err, store.ErrNotFound) {
		return err
	}
	_, err := b.writeEncrypted(ctx, key, record.Content, p)
	return err
}

// WriteSegment stores a segment of the log that follows a copy. The caller has verified it. Its name is signed, so no other content has it.
func (b Bucket) WriteSegment(ctx context.Context, n Name, s changelog.Segment, p Protection) (SegmentEntry, error) {
	entry, ok := b.parseSegment(store.Listed{Key: b.segmentsOf(n.Namespace, n.Application) + s.Name + encryptedSuffix})
	if !ok {
		return SegmentEntry{}, fmt.Errorf("%q is not the name of a segment", s.Name)
	}
	stored, err := b.writeEncrypted(ctx, entry.Key, s.Content, p)
	entry.SizeBytes = stored.SizeBytes
	return entry, err
}

func (b Bucket) writeEncrypted(ctx context.Context, key string, content []byte, p Protection) (Object, error) {
	var sealed bytes.Buffer
	w, err := age.Encrypt(&sealed, p.Recipients...)
	if err == nil {
		_, err = w.Write(content)
		err = errors.Join(err, w.Close())
	}
	if err != nil {
		return Object{}, fmt.Errorf("encrypt %s: %w", key, err)
	}
	return b.write(ctx, key, &sealed, p.Lock)
}

func (b Bucket) write(ctx context.Context, key string, content *bytes.Buffer, lock store.Lock) (Object, error) {
	sum := newDigest()
	_, _ = sum.Write(content.Bytes())
	return b.upload(ctx, key, sum, store.Upload{Body: content, Metadata: map[string]string{metadataChecksum: sum.checksum()}, Lock: lock})
}

// ListBases returns the base records of all copies.
func (b Bucket) ListBases(ctx context.Context) ([]BaseEntry, error) {
	return b.listBases(ctx, b.root()+basesDir)
}

func (b Bucket) listBases(ctx context.Context, prefix string) (entries []BaseEntry, err error) {
	for listed, err := range b.Store.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		if e, ok := b.parseBase(listed); ok {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

func (b Bucket) parseBase(listed store.Listed) (BaseEntry, bool) {
	text, encrypted := strings.CutSuffix(strings.TrimPrefix(listed.Key, b.root()+basesDir), encryptedSuffix)
	n, err := ParseName(path.Dir(text))
	parts := recordName.FindStringSubmatch(path.Base(text))
	if !encrypted || err != nil || parts == nil {
		return BaseEntry{}, false
	}
	revision, err := strconv.ParseInt(parts[2], 10, 64)
	return BaseEntry{
		Copy: n, Log: Log{n.Namespace, n.Application, parts[1]}, Revision: revision, Key: listed.Key, Written: listed.Modified,
	}, err == nil
}

// ListSegments yields the segments of a log, by their first revision. With only a namespace, it yields those of all its logs, in any order.
func (b Bucket) ListSegments(ctx context.Context, l Log) iter.Seq2[SegmentEntry, error] {
	return b.listSegmentsFrom(ctx, l, 0)
}

// SegmentsAfter yields the segments of a log that end after a revision, by their first revision. Unless the next revision is in a gap,
// its cost does not depend on the age of the log.
func (b Bucket) SegmentsAfter(ctx context.Context, l Log, revision int64) iter.Seq2[SegmentEntry, error] {
	return func(yield func(SegmentEntry, error) bool) {
		// The first of them usually begins earlier, so each listing starts further back.
		for back := int64(1 << 8); back < min(revision, math.MaxInt32); back *= 16 {
			if yieldAfter(b.listSegmentsFrom(ctx, l, revision-back), revision, false, yield) {
				return
			}
		}
		yieldAfter(b.ListSegments(ctx, l), revision, true, yield)
	}
}

// yieldAfter yields the segments that end after a revision. It yields none, and reports false, if the listing may have begun too late.
func yieldAfter(listing iter.Seq2[SegmentEntry, error], revision int64, complete bool, yield func(SegmentEntry, error) bool) (done bool) {
	for s, err := range listing {
		if done = true; err == nil && s.To <= revision {
			continue
		}
		if complete = complete || err != nil || s.From <= revision+1; !complete {
			return false
		}
		if !yield(s, err) || err != nil {
			break
		}
	}
	return done
}

// listSegmentsFrom leaves out the segments that begin before a revision, if the store can do that.
func (b Bucket) listSegmentsFrom(ctx context.Context, l Log, revision int64) iter.Seq2[SegmentEntry, error] {
	prefix := b.segmentsOf(l.Namespace, path.Join(l.Application, l.ID))
	listing := b.Store.List(ctx, prefix)
	if lister, ok := b.Store.(store.AfterLister); ok && revision > 0 {
		listing = lister.ListAfter(ctx, prefix, fmt.Sprintf("%s%019d", prefix, revision))
	}
	return func(yield func(SegmentEntry, error) bool) {
		for listed, err := range listing {
			if e, ok := b.parseSegment(listed); (ok || err != nil) && !yield(e, err) {
				return
			}
		}
	}
}

func (b Bucket) parseSegment(listed store.Listed) (SegmentEntry, bool) {
	text, encrypted := strings.CutSuffix(strings.TrimPrefix(listed.Key, b.root()+segmentsDir), encryptedSuffix)
	parts := strings.Split(text, "/")
	if !encrypted || len(parts) != 4 {
		return SegmentEntry{}, false
	}
	from, to, ok := changelog.SegmentRange(parts[2] + "/" + parts[3])
	return SegmentEntry{
		Log: Log{parts[0], parts[1], parts[2]}, From: from, To: to, Key: listed.Key, SizeBytes: listed.Size, Written: listed.Modified,
	}, ok
}
