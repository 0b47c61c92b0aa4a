package backupmirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

const (
	// batchBytes is the size up to which segments are joined into one object.
	batchBytes = 2 << 20
	// maxInMemory bounds the size of all batches that are being copied at one time.
	maxInMemory = 16 << 20
	// bytesPerCopy converts the daily limit, which counts copies, into the bytes of segments that a namespace may
	// write.
	bytesPerCopy = 64 << 20
	// targetLifetime is how long a mirror's destination is cached. All namespaces share it.
	targetLifetime = time.Minute
)

var inMemory = semaphore.NewWeighted(maxInMemory)

// Logs opens the change log beside a snapshot in the primary store.
type Logs func(ctx context.Context, namespace string, source location.Source) (changelog.Archive, error)

// destination is an open mirror, with the keys that verify and sign its segments. The mirror's store already has the
// public keys.
type destination struct {
	*mirroring.Mirror
	keys   changelog.Keys
	signer *changelog.Signer
}

// logTarget caches the destination of one mirror for targetLifetime.
type logTarget struct {
	mu         sync.Mutex
	current    destination
	generation string
	expires    time.Time
}

// destination returns the cached destination, or opens the mirror and writes the public keys to it.
func (c *logCopier) destination(ctx context.Context) (d destination, err error) {
	t := &c.tracker.logTarget
	t.mu.Lock()
	defer t.mu.Unlock()
	generation := fmt.Sprint(c.mirror.UID, "/", c.mirror.Generation)
	switch {
	case c.tracker.logsPaused(c.Now()):
		return d, errLogsPaused
	case t.generation == generation && c.Now().Before(t.expires):
		return t.current, nil
	}

	if d.keys, err = changelogstate.TrustedKeys(ctx, c.Uncached, c.Opener.Namespace); err != nil {
		return d, err
	}
	if d.signer, err = changelogstate.Signer(ctx, c.Uncached, c.Opener.Namespace); err != nil {
		return d, err
	}
	maps.Copy(d.keys, d.signer.Keys()) // a new key is trusted only a moment after its creation

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	d.Mirror, err = c.open(ctx, c.mirror)
	if err == nil {
		err = d.Bucket.WriteKeys(ctx, d.keys, d.Protection(c.Now()).Lock, c.Now())
	}
	if err != nil {
		// The failure is recorded under the lock, so that the waiting workers find the mirror paused.
		c.tracker.logsResult(err, c.Now())
		return d, storeError{err}
	}

	t.current = d
	t.generation = generation
	t.expires = c.Now().Add(targetLifetime)
	return d, nil
}

// advance copies the record of a base and the segments that are due, and sets when the next segments are due. A base's
// part is the stretch of the log up to the next base. advance reports whether the mirror now has all that the primary
// store has of the part.
func (c *logCopier) advance(
	ctx context.Context, id mirror.Log, b base, s *baseState, p part,
) (complete bool, err error) {
	now := c.Now()
	// The interval may have become shorter since the due time was set.
	if latest := now.Add(p.interval); s.due.After(latest) {
		s.due = latest
	}

	stillVerified := s.verified != nil && s.name == b.record.Stored.Name && s.verified.LogID == id.ID
	if stillVerified {
		isDue := !now.Before(s.due)
		if s.copied.reach(s.verified.Revision) >= p.goal {
			if isDue {
				s.due = now.Add(p.interval)
			}
			return true, nil
		}
		// A final part is copied at once. An open part collects segments until it is due.
		if !p.final && !isDue {
			return false, nil
		}
	} else {
		s.verified = nil
	}

	if now.After(c.sliceEnd) {
		// The namespace has used up its time with the worker, so the next reconcile continues.
		s.due = now
		return false, s.retry.err
	}
	complete, err = c.copyNow(ctx, id, b, s, p)
	if complete {
		s.due = now.Add(p.interval)
	} else {
		s.due = now
	}
	return complete, err
}

// copyNow does the copying for advance, whether or not it is due.
func (c *logCopier) copyNow(
	ctx context.Context, id mirror.Log, b base, s *baseState, p part,
) (complete bool, err error) {
	to, err := c.destination(ctx)
	if err != nil {
		return false, err
	}
	if err := c.countWritten(ctx, to.Bucket, id.Namespace, c.Now()); err != nil {
		return false, storeError{err}
	}
	if s.verified == nil {
		if err := c.copyBase(ctx, to, id, b, s); err != nil {
			return false, err
		}
	}
	if s.verified.LogID != id.ID {
		// A later log follows an identical snapshot, so this log recorded nothing after the snapshot.
		return true, nil
	}

	wanted := span{from: s.verified.Revision, to: p.goal}
	if err := s.copied.list(ctx, to, id, wanted, c.Now()); err != nil {
		return false, storeError{err}
	}
	return c.copySegments(ctx, to, id, s, p)
}

// copyBase checks that a Backup really is a base of the log, as its metadata claims. It then stores the signed base
// record in the mirror, and sets s.verified. The name of a copy covers the Backup's UID and the snapshot's checksum, so
// a tenant cannot attach a log to another copy.
func (c *logCopier) copyBase(ctx context.Context, to destination, id mirror.Log, claimed base, s *baseState) error {
	b := &backupsv1alpha1.Backup{}
	if err := c.Uncached.Get(ctx, client.ObjectKeyFromObject(claimed.backup), b); err != nil {
		return err
	}
	if _, selected, err := c.selects(ctx, c.mirror, b); !selected {
		return errors.Join(err, errors.New("the mirror does not select the Backup"))
	}

	source, err := c.Sources.Source(ctx, b)
	if err != nil {
		return err
	}
	name := claimed.record.Stored.Name
	if !name.IsCopyOf(string(b.UID), source.Checksum) {
		return fmt.Errorf("%s is not the copy of this Backup's snapshot", name)
	}

	primary, err := c.Logs(ctx, id.Namespace, source)
	if err != nil {
		return err
	}
	found, record, err := changelog.FetchBase(ctx, primary, to.keys, id.Namespace, source.Checksum)
	if err != nil {
		return err
	}
	if found.Application != id.Application || found.Revision != claimed.revision {
		return fmt.Errorf("the Backup's annotation %s differs from its base record",
			backupsv1alpha1.AnnotationChangeLog)
	}

	// A missing or damaged copy is a problem of this Backup only, so it is no storeError.
	_, err = to.Bucket.Stat(ctx, name)
	if isMissingOrDamaged(err) {
		return err
	}
	if err != nil {
		return storeError{err}
	}
	if err := to.Bucket.WriteBase(ctx, name, record, to.Protection(c.Now())); err != nil {
		return storeError{err}
	}
	c.tracker.logsResult(nil, c.Now())

	s.verified = &found
	s.name = name
	s.source = source
	s.copied = coverage{}
	return nil
}

// openPrimaryLog opens the log beside a snapshot. The store may have got a new address since the snapshot was located.
func (c *logCopier) openPrimaryLog(
	ctx context.Context, id mirror.Log, snapshot location.Source,
) (changelog.Archive, error) {
	etcd := client.ObjectKey{Namespace: id.Namespace, Name: id.Application}
	folder, err := c.Sources.Folder(ctx, etcd, snapshot.Folder())
	if err != nil {
		return nil, err
	}
	return c.Logs(ctx, id.Namespace, location.Source{S3Object: folder.Object(snapshot.Key)})
}

// copySegments copies segments until the mirror has the part's goal, or until c.sliceEnd. It reports whether it has
// reached the goal.
func (c *logCopier) copySegments(
	ctx context.Context, to destination, id mirror.Log, s *baseState, p part,
) (bool, error) {
	reach := s.copied.reach(s.verified.Revision)
	if reach >= p.goal {
		return true, nil
	}
	primary, err := c.openPrimaryLog(ctx, id, s.source)
	if err != nil {
		return false, err
	}
	stored, _, err := changelog.SegmentsBetween(ctx, primary, to.keys, id.ID, reach, p.goal)
	if err != nil {
		return false, err
	}

	allowance := int64(to.DailyLimit) * bytesPerCopy
	if p.final && c.Now().Sub(s.name.Time) > day {
		// Old parts may use only half of the limit, so that the other half is left for the open log.
		allowance /= 2
	}

	for ; reach < p.goal; reach = s.copied.reach(reach) {
		batch := nextBatch(stored, reach, batchBytes)
		switch {
		case len(batch) == 0 && p.goal == unknownEnd:
			return true, nil // all that the primary store has is copied
		case len(batch) == 0:
			return false, fmt.Errorf("the primary store lacks revision %d of change log %s, whose head is at %d",
				reach+1, id.ID, p.goal)
		case c.writtenWithinADay(c.Now()) >= allowance:
			return false, errLogLimited
		}
		if err := c.copyBatch(ctx, to, primary, s, batch); err != nil {
			return false, err
		}
		if c.Now().After(c.sliceEnd) {
			break
		}
	}
	return s.copied.reach(reach) >= p.goal, nil
}

// copyBatch joins consecutive segments into one signed segment, and writes it to the mirror.
func (c *logCopier) copyBatch(
	ctx context.Context, to destination, from changelog.Archive, s *baseState, batch []changelog.SegmentInfo,
) error {
	// The size is capped, because the semaphore would never grant more than its capacity.
	var size int64
	for _, info := range batch {
		size = min(size+info.Size, maxInMemory)
	}
	if err := inMemory.Acquire(ctx, size); err != nil {
		return err
	}
	defer inMemory.Release(size)

	joined, err := changelog.Join(ctx, from, to.signer, to.keys, s.verified.Identity, batch)
	if err != nil {
		return err
	}
	entry, err := to.Bucket.WriteSegment(ctx, s.name, joined, to.Protection(c.Now()))
	if err != nil {
		// The segment may be stored without its lock. The next attempt lists the log, so as not to upload it again.
		s.copied.listed = time.Time{}
		return storeError{err}
	}
	entry.Written = c.Now()
	c.add(entry)
	c.tracker.logsResult(nil, c.Now())
	return nil
}

// nextBatch returns consecutive segments that continue a log after the revision reach. The stored segments are sorted
// by their first revision, and may overlap. A batch exceeds the limit only if it is a single segment.
func nextBatch(stored []changelog.SegmentInfo, reach, limit int64) (batch []changelog.SegmentInfo) {
	var size int64
	for _, info := range stored {
		if info.To <= reach {
			continue
		}
		size += info.Size
		leavesGap := info.From > reach+1
		overLimit := size > limit && len(batch) > 0
		if leavesGap || overLimit {
			break
		}
		batch = append(batch, info)
		reach = info.To
	}
	return batch
}
