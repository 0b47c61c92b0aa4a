package state

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

var (
	errLogIsOlder = errors.New("its change log ends before it")
	errNoBase     = errors.New("the source has segments of a change log, but no snapshot of this lineage is their base")
)

// logBase is a base whose change log has been opened.
type logBase struct {
	snapshot *importer.Item
	log      changelog.Log
}

// Position is the state in a change log that an etcd is recovered to.
type Position struct {
	// Log is the change log that leads to this position.
	Log changelog.Log
	// Point has the position's time. Its field Recorded is the last revision up to that time that the log records.
	changelog.Point
	// changes is what the log shows of the control planes, between the base and this position.
	changes changesBySchema
	wipes   *changelogstate.Wipes
	// lastReceived is the time of the revision Recorded, or zero.
	lastReceived time.Time
	// stopped means that the reading has ended before the target, at the first revision that lacks a control plane.
	stopped bool
	// auditErr is set if the log has failed an audit between the base and this position.
	auditErr error
}

// DiffersFromBase reports whether the log adds changes to the snapshot. It is false for a nil position.
func (p *Position) DiffersFromBase() bool {
	return p != nil && p.Recorded > p.Log.Base.Revision
}

// followLog verifies the change log up to the target, and sets the position. It may replace the chosen snapshot
// with an older one of the same lineage, which is the log's base. If a log exists but cannot be used, the error is the
// reason to refuse the etcd.
func (r Reader) followLog(ctx context.Context, s *State) error {
	if s.OfEarlierRun() {
		if err := r.resumePosition(ctx, s); err != nil {
			s.Warnf("its keys and specs are those of the snapshot, and may be outdated, "+
				"because the change log cannot be read again: %v", err)
		}
		return nil
	}
	if snapshotOnly := s.request.Target.IsZero(); snapshotOnly {
		return nil
	}

	err := r.awaitMirror(ctx, s, func(attempt *State) error {
		if err := attempt.advance(r.readToTarget(ctx, attempt, nil)); err != nil {
			return err
		}
		if !s.request.Target.Latest || s.request.Rehearsal {
			return nil
		}
		return attempt.checkReachesHeads(time.Time{})
	})
	if err == nil && s.Position != nil {
		r.warnOfPosition(s, s.Position)
	}
	return err
}

// stopFunc reports whether to stop reading a log before a revision. base is the snapshot that the log is read from.
type stopFunc func(base *importer.Item, revision changelog.Revision) bool

// logReading is the result of reading a change log. It has either a position and its base, or an error.
type logReading struct {
	base     *importer.Item
	position *Position
	err      error
}

// readToTarget reads the change log of the state's snapshot up to the requested target. stop may be nil.
func (r Reader) readToTarget(ctx context.Context, s *State, stop stopFunc) logReading {
	base, err := r.findBase(ctx, s, s.Snapshot, s.request.Target)
	if err != nil {
		return logReading{err: err}
	}
	p, err := r.readLog(ctx, s, base, s.request.Target, stop)
	if err == nil {
		err = p.auditErr
	}
	return logReading{base: base.snapshot, position: p, err: err}
}

// advance moves the state to the position that has been read, or leaves it at its snapshot. An error refuses the state.
func (s *State) advance(read logReading) error {
	if read.err != nil {
		return s.handleUnusableLog(read.err)
	}
	if s.request.Target.Latest && changelogstate.EndsBefore(read.position.Time, read.base.Key, new(s.Snapshot.State())) {
		return s.handleUnusableLog(errLogIsOlder)
	}
	s.Snapshot = read.base
	s.Position = read.position
	return nil
}

// handleUnusableLog decides what follows from an error in finding or reading the change log. It returns nil if the
// snapshot alone is recovered instead, and otherwise the reason to refuse the etcd.
func (s *State) handleUnusableLog(err error) error {
	// The last state of a deleted control plane needs no log, even with --to latest.
	isLastState := s.controlPlane != nil && s.request.Target.Latest
	logOptional := s.request.To == "" || isLastState
	switch {
	case logOptional && errors.Is(err, errNoBase):
		s.WhyNoLog = "it is not the base of a change log"
		s.Warnf("%v, so later changes are not recovered. "+
			"The log may be of another lineage, or its base record may be missing", errNoBase)
		return nil
	case logOptional && errors.Is(err, changelog.ErrNoLog):
		s.WhyNoLog = "it has no change log"
		return nil
	case errors.Is(err, errLogIsOlder):
		s.WhyNoLog = errLogIsOlder.Error()
		return nil
	case errors.Is(err, changelog.ErrUntrusted):
		err = fmt.Errorf("%w. Pass the public keys of the cluster that wrote it with --signing-keys FILE", err)
	}
	return &refusal{
		cause:  fmt.Errorf("its change log cannot be used: %w", err),
		remedy: "To recover the snapshot alone, use " + s.offer(WithoutLog, Choice{To: ToSnapshot}),
	}
}

// resumePosition reads the log up to the revision of an earlier run's restore. That position decides which keys and
// specs the control planes get. The position is kept even if the log has failed an audit since, because the keys must
// match the restored data. After an error, there is no position.
func (r Reader) resumePosition(ctx context.Context, s *State) error {
	revision := recoveryRevisionOf(s.request.EarlierJob)
	if revision == 0 {
		return nil
	}
	base, err := r.baseOf(ctx, s.Snapshot)
	if err != nil {
		return err
	}
	p, err := r.readLog(ctx, s, base, changelog.Target{Revision: revision}, nil)
	if err != nil {
		return err
	}

	s.Position = p
	if p.auditErr != nil {
		s.Warnf("the data at revision %d may be wrong, because %v", revision, p.auditErr)
	}
	return nil
}

// recoveryRevisionOf returns the revision that a RestoreJob restores from the change log, or 0.
func recoveryRevisionOf(job *backupsv1alpha1.RestoreJob) int64 {
	if job.Spec.Options == nil {
		return 0
	}
	var jobOptions struct {
		Revision int64 `json:"recoveryRevision"`
	}
	if err := json.Unmarshal(job.Spec.Options.Raw, &jobOptions); err != nil {
		return 0
	}
	return jobOptions.Revision
}

// findBase returns the base from which to read the log up to a target. That is the given snapshot, or an older
// snapshot of its lineage. With --backup, no other snapshot is considered.
//
// If all bases start after the target, findBase returns the oldest. Reading the log from there fails with a message
// that names the earliest reachable time.
func (r Reader) findBase(
	ctx context.Context, s *State, newest *importer.Item, target changelog.Target,
) (logBase, error) {
	base, err := r.baseOf(ctx, newest)
	if s.request.backupNamed() {
		return base, err
	}
	if errors.Is(err, changelog.ErrNoLog) {
		return r.findBaseBefore(ctx, s, newest, target, err)
	}
	if err != nil {
		return logBase{}, err
	}

	search := newBaseSearch(s.snapshots, newest)
	search.confirm(base)
	return search.run(ctx, target, r.baseOf)
}

// findBaseBefore continues findBase when newest is not a base. noLogErr is the error that showed this. It first looks
// at the names of the segments, so that older snapshots are examined only if there is a log that could help.
func (r Reader) findBaseBefore(
	ctx context.Context, s *State, newest *importer.Item, target changelog.Target, noLogErr error,
) (logBase, error) {
	lastRevision, err := lastSegmentRevision(ctx, r.Source.ChangeLog(newest))
	if err != nil {
		return logBase{}, err
	}
	// The primary store may have segments that the mirror lacks.
	for _, log := range s.logsOfLineage() {
		lastRevision = max(lastRevision, log.Head.Stored)
	}
	if hasSegments := lastRevision > 0; !hasSegments {
		return logBase{}, noLogErr
	}
	if target.Latest && lastRevision <= newest.Revision() {
		return logBase{}, errLogIsOlder
	}

	base, err := newBaseSearch(s.snapshots, newest).run(ctx, target, r.baseOf)
	if errors.Is(err, errNoBase) {
		return logBase{}, fmt.Errorf("%w: %w", errNoBase, noLogErr)
	}
	return base, err
}

// baseOf verifies the base record of a snapshot. The error is changelog.ErrNoLog if the snapshot is no base.
func (r Reader) baseOf(ctx context.Context, snapshot *importer.Item) (logBase, error) {
	checksum := snapshot.Object().Checksum
	if checksum == "" {
		return logBase{}, fmt.Errorf("%w: the snapshot has no manifest with its checksum", changelog.ErrNoLog)
	}
	log, err := changelog.Open(ctx, r.Source.ChangeLog(snapshot), r.LogKeys, snapshot.Namespace, checksum)
	if errors.Is(err, changelog.ErrNoLog) && r.PrimaryLog != nil {
		if primary, primaryErr := r.PrimaryLog(ctx, snapshot); primaryErr == nil {
			return logBase{snapshot: snapshot, log: primary}, nil
		}
	}
	if err != nil {
		return logBase{}, err
	}
	return logBase{snapshot: snapshot, log: log}, nil
}

// lastSegmentRevision returns the highest revision in the names of an etcd's segments, or 0. The names are not
// verified.
func lastSegmentRevision(ctx context.Context, archive changelog.Archive) (int64, error) {
	const allLogs = ""
	var last int64
	for entry, err := range archive.List(ctx, allLogs) {
		if err != nil {
			return 0, err
		}
		if _, to, isSegment := changelog.SegmentRange(entry.Name); isSegment {
			last = max(last, to)
		}
	}
	return last, nil
}

// readLog verifies the log from a base up to a target. If the mirror's log may end early, it takes the primary store's
// log, provided that this leads further. The caller must check the position's auditErr.
func (r Reader) readLog(
	ctx context.Context, s *State, base logBase, target changelog.Target, stop stopFunc,
) (*Position, error) {
	base.log.Head = s.logs.Head(base.log.Base.LogID)
	p, err := readPosition(ctx, base, target, stop)
	mayContinue := err != nil || p.EndUnverified

	// A mirror is often a few minutes behind the head, which looks like damage. It is then read to its own end.
	mirrorMayBeBehind := r.Source.Mirror != nil && base.log.Head != nil
	if mirrorMayBeBehind && errors.Is(err, changelog.ErrDamaged) {
		base.log.Head = nil
		p, err = readPosition(ctx, base, target, stop)
	}

	if mayContinue && r.PrimaryLog != nil {
		primary, primaryErr := r.readPrimary(ctx, s, base.snapshot, target, stop)
		switch {
		case primaryErr != nil:
			s.primaryErr = primaryErr
		case err != nil, primary.stopped, primary.Recorded > p.Recorded:
			p = primary
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	p.auditErr = s.logs.Audited(p.Log.Base.LogID, p.Log.Base.Revision, p.Recorded)
	return &p, nil
}

func (r Reader) readPrimary(
	ctx context.Context, s *State, snapshot *importer.Item, target changelog.Target, stop stopFunc,
) (Position, error) {
	log, err := r.PrimaryLog(ctx, snapshot)
	if err != nil {
		return Position{}, err
	}
	log.Head = s.logs.Head(log.Base.LogID)
	return readPosition(ctx, logBase{snapshot: snapshot, log: log}, target, stop)
}

// errStopReading ends the reading of a change log early. It is not a failure.
var errStopReading = errors.New("stopped")

// readPosition reads the log once, and collects what it shows of the control planes. After an error, the position is
// incomplete and must be discarded.
func readPosition(ctx context.Context, base logBase, target changelog.Target, stop stopFunc) (Position, error) {
	record := base.log.Base
	p := Position{Log: base.log, changes: changesBySchema{}, wipes: &changelogstate.Wipes{}}
	last := record.Revision
	point, err := base.log.Read(ctx, target, func(revision changelog.Revision) error {
		if stop != nil && stop(base.snapshot, revision) {
			return errStopReading
		}
		p.wipes.Observe(revision)
		p.changes.addRevision(revision, p.wipes)
		p.lastReceived = Later(p.lastReceived, revision.Received)
		last = revision.Number
		return nil
	})
	p.changes.dropUndoneDeletions(p.wipes)
	p.Point = point
	p.stopped = errors.Is(err, errStopReading)
	if !p.stopped {
		return p, err
	}
	at := Later(record.TakenBy, p.lastReceived)
	p.Point = changelog.Point{LogID: record.LogID, Revision: last, Recorded: last, Time: at}
	return p, nil
}

// warnOfPosition warns if the recovered state may lack changes that the user expects.
func (r Reader) warnOfPosition(s *State, p *Position) {
	if p.EndUnverified {
		s.Warnf("the end of the log is unverified: this cluster has no record of it, so later changes may be missing")
	}
	ignoresPrimary := r.Source.Mirror != nil && r.PrimaryLog == nil && !s.request.Rehearsal
	if p.EndUnverified && ignoresPrimary {
		s.Warnf("if the primary store has survived, its log may be newer: to read it, add --signing-keys FILE")
	}
	if p.Uncertain {
		s.Warnf("the time of the next change is uncertain, so the earlier revision is used")
	}
}
