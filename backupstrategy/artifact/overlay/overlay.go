// Package overlay lays a change log over its base, and writes the state at the target revision as an ordinary snapshot.
//
// The result has the last revision of each key under its original number, and is compacted at the target. It has no leases or leased
// keys, because the log does not record them. Everything else, such as users and members, is as in the base.
//
// The log is read once, into a spool file. One pass over the base and the spool then finds the last revision of each key, and a second
// pass copies those. Memory use is constant, except for one bit per revision in these two files.
package overlay

import (
	"context"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	resultName = "overlay.db"
	// reserveStep is how much scratch space is reserved ahead of its use.
	reserveStep = 16 << 20
)

// Log passes the revisions after the base to each, in order, and returns the point that it reached; see changelog.Read.
type Log func(each func(changelog.Revision) error) (changelog.Point, error)

// Options configures Write and Audit.
type Options struct {
	// SpillDir receives temporary files. It defaults to the system's temporary directory.
	SpillDir string
	// Reserve, if set, is called as the spool and the result grow, with the total size that they are about to have. Its error ends the work.
	Reserve func(bytes int64) error
	// Filter is the one that wrote the log. Only Audit uses it.
	Filter changelog.FilterVersion

	spoolLimit int64 // 0 means defaultSpoolLimit
}

// Result describes a snapshot that was made from a base and a log.
type Result struct {
	Point changelog.Point
	Sums  artifact.Sums
	// LeasedKeys and Leases count what was dropped from the base. Keys that were created with a lease after the base are not counted.
	LeasedKeys, Leases int64
}

// Apply replaces a verified base in a workspace with the state at the log's target. If it fails, the base is unchanged.
func Apply(ctx context.Context, base artifact.File, log Log, w *artifact.Workspace) (artifact.File, Result, error) {
	in, err := os.Open(base.Path)
	if err != nil {
		return artifact.File{}, Result{}, scratch.Failed(err)
	}
	defer func() { _ = in.Close() }()
	out, err := os.OpenFile(w.Path(resultName), os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return artifact.File{}, Result{}, scratch.Failed(err)
	}
	defer func() { _, _ = out.Close(), os.Remove(out.Name()) }()
	result, err := Write(ctx, out, in, log, Options{SpillDir: w.Dir, Reserve: func(bytes int64) error {
		written, err := out.Stat() // the workspace counts this file, but not the spool, which has no name
		if err != nil {
			return scratch.Failed(err)
		}
		return w.Need(bytes - written.Size())
	}})
	if err != nil {
		return artifact.File{}, Result{}, err
	}
	if err := out.Close(); err != nil {
		return artifact.File{}, Result{}, scratch.Failed(err)
	}
	if err := os.Rename(out.Name(), base.Path); err != nil {
		return artifact.File{}, Result{}, scratch.Failed(err)
	}
	return artifact.File{Path: base.Path, Sums: result.Sums}, result, nil
}

// Write writes the state at the log's target to an empty file, and leaves both files open. The same base and target revision always give
// the same bytes. Errors of the log are returned unchanged.
func Write(ctx context.Context, out, base *os.File, log Log, o Options) (Result, error) {
	j := &job{base: base, dir: o.SpillDir, space: &space{reserve: o.Reserve}}
	var err error
	if j.spool, err = newSpool(o, j.space); err != nil {
		return Result{}, err
	}
	defer j.spool.close()
	if j.result.Point, err = log(func(r changelog.Revision) error { return j.spool.add(ctx, r) }); err != nil {
		return Result{}, err
	}
	live, err := j.findLive(ctx)
	if err != nil {
		return Result{}, err
	}
	if err := j.build(ctx, out, live); err != nil {
		return Result{}, err
	}
	if j.result.Sums, err = artifact.Seal(ctx, out); err != nil {
		return Result{}, err
	}
	return j.result, nil
}

// job is the state of one Write.
type job struct {
	base   *os.File
	spool  *spool
	dir    string
	space  *space
	result Result
}

// revisions visits the base, and then the part of the log that follows it. It fails if any of them is after the target.
func (j *job) revisions(ctx context.Context, visit func(database.Revision) error) error {
	baseRevision, err := revisionsOf(ctx, j.base, visit)
	if err != nil {
		return err
	}
	if target, reached := j.result.Point.Revision, max(baseRevision, j.spool.revision); target < reached {
		return fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable,
			"revision %d cannot be restored from data that is already at revision %d: choose an earlier Backup or a later target", target, reached)
	}
	return j.spool.revisions(ctx, func(r database.Revision) error {
		if r.Main <= baseRevision {
			return nil
		}
		return visit(r)
	})
}

// revisionsOf visits the revisions of a snapshot, and returns its own. That is above the last one if a compaction removed later deletions.
func revisionsOf(ctx context.Context, f *os.File, visit func(database.Revision) error) (revision int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, scratch.Failed(err)
	}
	facts, err := database.Peek(ctx, f, info.Size())
	if err != nil {
		return 0, err
	}
	revision = max(facts.Revision, facts.CompactedRevision)
	err = database.RevisionsOfFile(ctx, f, 0, func(r database.Revision) error {
		revision = max(revision, r.Main)
		return visit(r)
	})
	return revision, err
}

// findLive returns the positions of the revisions that the result keeps.
func (j *job) findLive(ctx context.Context) (live positions, err error) {
	all := func(visit func(database.Revision) error) error { return j.revisions(ctx, visit) }
	err = database.LastRevisions(j.dir, all, func(last database.Last) {
		switch {
		case last.Deleted:
		case last.Leased:
			j.result.LeasedKeys++
		default:
			live.add(last.Number)
		}
	})
	return live, err
}

func (j *job) build(ctx context.Context, out *os.File, live positions) error {
	b, err := database.NewBuilder(out, j.result.Point.Revision)
	if err != nil {
		return err
	}
	defer func() { _ = b.Close() }()
	if j.result.Leases, err = b.Start(ctx, j.base); err != nil {
		return err
	}
	err = j.revisions(ctx, live.only(func(r database.Revision) error {
		if err := j.space.need(j.spool.size + b.Size() + int64(len(r.Entry))); err != nil {
			return err
		}
		return b.Add(r)
	}))
	if err != nil {
		return err
	}
	return b.Finish()
}

// positions is a set of zero-based positions in a sequence of revisions.
type positions []uint64

func (p *positions) add(n int64) {
	for int64(len(*p)) <= n/64 {
		*p = append(*p, 0)
	}
	(*p)[n/64] |= 1 << (n % 64)
}

// only returns a visitor for the whole sequence that passes on the revisions in the set.
func (p *positions) only(visit func(database.Revision) error) func(database.Revision) error {
	n := int64(-1)
	return func(r database.Revision) error {
		if n++; n/64 >= int64(len(*p)) || (*p)[n/64]&(1<<(n%64)) == 0 {
			return nil
		}
		return visit(r)
	}
}

// space reserves scratch space in steps.
type space struct {
	reserve  func(bytes int64) error
	reserved int64
}

func (s *space) need(bytes int64) error {
	if s.reserve == nil || bytes <= s.reserved {
		return nil
	}
	s.reserved = bytes + reserveStep
	return s.reserve(s.reserved)
}
