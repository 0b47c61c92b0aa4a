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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
)

const (
	// batchBytes is the size up to which segments are joined into one object, and maxInMemory that of all batches that are being copied.
	batchBytes  = 2 << 20
	maxInMemory = 16 << 20
	// bytesPerCopy is what one copy of the daily limit allows a namespace in segments.
	bytesPerCopy = 64 << 20
	// targetLifetime is how long all namespaces share what was read from the API server for a mirror.
	targetLifetime = time.Minute
)

var inMemory = semaphore.NewWeighted(maxInMemory)

// Logs opens the change log beside a snapshot in the primary store.
type Logs func(ctx context.Context, namespace string, source location.Source) (changelog.Archive, error)

// destination is a mirror that has the public keys, with the keys that verify and sign segments for it.
type destination struct {
	*offsite.Mirror
	keys   changelog.Keys
	signer *changelog.Signer
}

// logTarget keeps the destination of a tracker.
type logTarget struct {
	mu         sync.Mutex
	current    destination
	generation string
	expires    time.Time
}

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
	if d.keys, err = logstate.TrustedKeys(ctx, c.Reader, c.Opener.Namespace); err != nil {
		return d, err
	}
	if d.signer, err = logstate.Signer(ctx, c.Reader, c.Opener.Namespace); err != nil {
		return d, err
	}
	maps.Copy(d.keys, d.signer.Keys()) // a new key is trusted only a moment after its creation
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if d.Mirror, err = c.open(ctx, c.mirror); err == nil {
		err = d.Bucket.WriteKeys(ctx, d.keys, d.Protection(c.Now()).Lock, c.Now())
	}
	if err != nil {
		c.tracker.logsResult(err, c.Now()) // before the other workers get their turn
		return d, storeError{err}
	}
	t.current, t.generation, t.expires = d, generation, c.Now().Add(targetLifetime)
	return d, nil
}

// advance copies a base's record and the segments that are due. It reports whether the mirror has all that is stored of the part.
func (c *logCopier) advance(ctx context.Context, id mirror.Log, b base, s *baseState, p part) (complete bool, err error) {
	now := c.Now()
	if latest := now.Add(p.interval); s.due.After(latest) {
		s.due = latest
	}
	if s.verified != nil && s.name == b.record.Stored.Name && s.verified.LogID == id.ID {
		if complete = s.copied.reach(s.verified.Revision) >= p.goal; complete && !now.Before(s.due) {
			s.due = now.Add(p.interval)
		}
		if complete || !p.final && now.Before(s.due) {
			return complete, nil
		}
	} else {
		s.verified = nil
	}
	if now.After(c.until) {
		s.due = now
		return false, s.retry.err
	}
	if complete, err = c.copyNow(ctx, id, b, s, p); complete {
		s.due = now.Add(p.interval)
	} else {
		s.due = now
	}
	return complete, err
}

func (c *logCopier) copyNow(ctx context.Context, id mirror.Log, b base, s *baseState, p part) (complete bool, err error) {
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
	if s.verified.LogID != id.ID { // a later log follows an identical snapshot, so this one recorded nothing after it
		return true, nil
	}
	if err := s.copied.list(ctx, to.Bucket, id, span{s.verified.Revision, p.goal}, c.Now()); err != nil {
		return false, storeError{err}
	}
	return c.copySegments(ctx, to, id, s, p)
}

// copyBase verifies all that a Backup says, and stores its base record. The name of a copy covers the Backup's UID and the snapshot's
// checksum, so a tenant cannot attach a log to another copy.
func (c *logCopier) copyBase(ctx context.Context, to destination, id mirror.Log, hint base, s *baseState) error {
	b := &backupsv1alpha1.Backup{}
	if err := c.Reader.Get(ctx, client.ObjectKeyFromObject(hint.backup), b); err != nil {
		return err
	}
	if _, selected, err := c.selects(ctx, c.mirror, b); !selected {
		return errors.Join(err, errors.New("the mirror does not select the Backup"))
	}
	source, err := c.Sources.Source(ctx, b)
	if err != nil {
		return err
	}
	name := hint.record.Stored.Name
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
	if found.Application != id.Application || found.Revision != hint.revision {
		return fmt.Errorf("the Backup's annotation %s differs from its base record", backupsv1alpha1.AnnotationChangeLog)
	}
	if _, err := to.Bucket.Stat(ctx, name); isMissingOrDamaged(err) {
		return err
	} else if err != nil {
		return storeError{err}
	}
	if err := to.Bucket.WriteBase(ctx, name, record, to.Protection(c.Now())); err != nil {
		return storeError{err}
	}
	c.tracker.logsResult(nil, c.Now())
	s.verified, s.name, s.source, s.copied = &found, name, source, coverage{}
	return nil
}

// copySegments copies until the goal or the end of the slice, and reports whether it has reached the goal.
func (c *logCopier) copySegments(ctx context.Context, to destination, id mirror.Log, s *baseState, p part) (bool, error) {
	reach := s.copied.reach(s.verified.Revision)
	if reach >= p.goal {
		return true, nil
	}
	primary, err := c.Logs(ctx, id.Namespace, s.source)
	if err != nil {
		return false, err
	}
	stored, _, err := changelog.SegmentsBetween(ctx, primary, to.keys, id.ID, reach, p.goal)
	if err != nil {
		return false, err
	}
	allowance := int64(to.DailyLimit) * bytesPerCopy
	if p.final && c.Now().Sub(s.name.Time) > day {
		allowance /= 2 // a backfill leaves the rest to the open log
	}
	for ; reach < p.goal; reach = s.copied.reach(reach) {
		batch := nextBatch(stored, reach, batchBytes)
		switch {
		case len(batch) == 0 && p.goal == unknownEnd:
			return true, nil
		case len(batch) == 0:
			return false, fmt.Errorf("the primary store lacks revision %d of change log %s, whose head is at %d", reach+1, id.ID, p.goal)
		case c.writtenWithinADay(c.Now()) >= allowance:
			return false, errLogLimited
		}
		if err := c.copyBatch(ctx, to, primary, s, batch); err != nil {
			return false, err
		}
		if c.Now().After(c.until) {
			break
		}
	}
	return s.copied.reach(reach) >= p.goal, nil
}

func (c *logCopier) copyBatch(
	ctx context.Context, to destination, from changelog.Archive, s *baseState, batch []changelog.SegmentInfo,
) error {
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
		return storeError{err}
	}
	entry.Written = c.Now()
	c.add(entry)
	c.tracker.logsResult(nil, c.Now())
	return nil
}

// nextBatch returns consecutive segments that continue a log after a revision. They are sorted by their first revision, and may overlap.
// Only a single one may exceed the limit.
func nextBatch(stored []changelog.SegmentInfo, reach, limit int64) (batch []changelog.SegmentInfo) {
	var size int64
	for _, info := range stored {
		if info.To <= reach {
			continue
		}
		if size += info.Size; info.From > reach+1 || size > limit && len(batch) > 0 {
			break
		}
		batch, reach = append(batch, info), info.To
	}
	return batch
}
