// Package overlay lays a change log over its base, and writes the state at the target revision as an ordinary snapshot.
//
// The result has the last revision of each key under its original number, and is compacted at the target. It has no
// leases or leased keys, because the log does not record them. Everything else, such as users and members, is as in the
// base.
//
// The log is read once, into a temporary file called the spool. One pass over the base and the spool then finds the
// last revision of each key, and a second pass copies these revisions. Memory use is constant, except for one bit per
// revision in the two files.
package overlay

import (
	"bytes"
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

// Log reads a change log up to its target. It calls the function each with every revision after the base, in order, and
// returns the point that it reached; see changelog.Read.
type Log func(each func(changelog.Revision) error) (changelog.Point, error)

// Options configures Write and Audit.
type Options struct {
	// SpillDir receives temporary files. It defaults to the system's temporary directory.
	SpillDir string
	// Reserve, if set, is called as the spool and the result grow, with the total size that they are about to have. If
	// it returns an error, Write or Audit fails with that error.
	Reserve func(bytes int64) error
	// Filter is the version of the filter that the log was written with. Only Audit uses it.
	Filter changelog.FilterVersion
	// Prefix limits the result to the keys below it. All pages of the base are still checked. Only Write uses it.
	Prefix string

	spoolLimit int64 // 0 means defaultSpoolLimit
}

// Result describes a snapshot that was made from a base and a log.
type Result struct {
	Point changelog.Point
	Sums  artifact.Sums
	// LeasedKeys and Leases count what was dropped from the base. Keys that were created with a lease after the base
	// are not counted.
	LeasedKeys, Leases int64
}

// Apply replaces a verified base in a workspace with the state at the log's target. If it fails, the base is unchanged.
// The result has only the keys below the prefix.
func Apply(
	ctx context.Context, prefix string, base artifact.File, log Log, w *scratch.Workspace,
) (artifact.File, Result, error) {
	in, err := os.Open(base.Path)
	if err != nil {
		return artifact.File{}, Result{}, scratch.Failed(err)
	}
	defer func() { _ = in.Close() }()
	out, err := os.OpenFile(w.Path(resultName), os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return artifact.File{}, Result{}, scratch.Failed(err)
	}
	defer func() {
		_ = out.Close()
		_ = os.Remove(out.Name())
	}()

	// The workspace already counts what was written to out. It does not see the spool, which has no name.
	reserve := func(bytes int64) error {
		written, err := out.Stat()
		if err != nil {
			return scratch.Failed(err)
		}
		return w.Need(bytes - written.Size())
	}

	result, err := Write(ctx, out, in, log, Options{SpillDir: w.Dir, Reserve: reserve, Prefix: prefix})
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

// Write writes the state at the log's target to an empty file, and leaves both files open. The same base and target
// revision always give the same bytes. Errors of the log are returned unchanged.
func Write(ctx context.Context, out, base *os.File, log Log, o Options) (Result, error) {
	j := &job{base: base, prefix: []byte(o.Prefix), dir: o.SpillDir, space: &space{reserve: o.Reserve}}
	var err error
	if j.spool, err = newSpool(o, j.space); err != nil {
		return Result{}, err
	}
	defer j.spool.close()

	j.result.Point, err = log(func(r changelog.Revision) error { return j.spool.add(ctx, r) })
	if err != nil {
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
	prefix []byte
	spool  *spool
	dir    string
	space  *space
	result Result
}

// revisions visits the revisions of the base, and then those of the log that follow the base. It fails if the base or
// the log is already past the target. It skips the keys outside the prefix.
func (j *job) revisions(ctx context.Context, visitSelected func(database.Revision) error) error {
	visit := func(r database.Revision) error {
		if !bytes.HasPrefix(r.Key, j.prefix) {
			return nil
		}
		return visitSelected(r)
	}
	baseRevision, err := revisionsOf(ctx, j.base, visit)
	if err != nil {
		return err
	}

	target := j.result.Point.Revision
	reached := max(baseRevision, j.spool.revision)
	if target < reached {
		return fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable,
			"revision %d cannot be restored from data that is already at revision %d: "+
				"choose an earlier Backup or a later target", target, reached)
	}
	return j.spool.revisions(ctx, func(r database.Revision) error {
		if r.Main <= baseRevision {
			return nil
		}
		return visit(r)
	})
}

// revisionsOf visits the revisions of a snapshot, and returns the revision that the snapshot is at. The result is above
// the last visited revision if a compaction removed later deletions.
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
	const deriveSize = 0 // from the size of the file
	err = database.RevisionsOfFile(ctx, f, deriveSize, func(r database.Revision) error {
		revision = max(revision, r.Main)
		return visit(r)
	})
	return revision, err
}

// findLive returns the positions of the revisions that the result keeps: the last revision of each key, unless it is a
// deletion or has a lease. It counts the leased keys in j.result.
func (j *job) findLive(ctx context.Context) (live positions, err error) {
	all := func(visit func(database.Revision) error) error { return j.revisions(ctx, visit) }
	err = database.LastRevisions(j.dir, all, func(last database.Last) {
		if last.Deleted {
			return
		}
		if last.Leased {
			j.result.LeasedKeys++
			return
		}
		live.add(last.Number)
	})
	return live, err
}

// build writes the resulting database: the base's other buckets, and then the revisions at the live positions.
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

// positions is a set of zero-based positions in a sequence of revisions, with one bit for each.
type positions []uint64

func (p *positions) add(n int64) {
	for int64(len(*p)) <= n/64 {
		*p = append(*p, 0)
	}
	(*p)[n/64] |= 1 << (n % 64)
}

// has reports whether the set contains a position.
func (p *positions) has(n int64) bool {
	word := n / 64
	if word >= int64(len(*p)) {
		return false
	}
	return (*p)[word]&(1<<(n%64)) != 0
}

// only returns a visitor that calls visit for the revisions whose positions are in the set. That visitor counts its
// calls to know the position, so it must be called for every revision of the sequence.
func (p *positions) only(visit func(database.Revision) error) func(database.Revision) error {
	position := int64(-1)
	return func(r database.Revision) error {
		position++
		if !p.has(position) {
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

// need makes sure that a total of this many bytes is reserved.
func (s *space) need(bytes int64) error {
	if s.reserve == nil || bytes <= s.reserved {
		return nil
	}

	s.reserved = bytes + reserveStep
	return s.reserve(s.reserved)
}
