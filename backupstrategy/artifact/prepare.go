package artifact

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	preparedName = "prepared.db"
	// walSize covers what etcdutl allocates for the WAL and after the last page of the database, plus a margin.
	walSize = 96 << 20
	// Free pages are removed once they make up 1/squeezeDivisor of the file. The threshold is low, because etcd counts
	// free pages against its quota.
	squeezeDivisor = 100
)

// PrepareOptions configures Prepare.
type PrepareOptions struct {
	Workspace *scratch.Workspace
	Tools     Tools
	// Bump is added to the revision, and must be at least 1. The function Bump computes it.
	Bump int64
	// Minor selects the etcdutl version, such as "3.6". It defaults to the snapshot's.
	Minor string
	// InPlace turns the snapshot's own file into the result, which saves a copy. That file must be in the workspace.
	InPlace bool
}

// Prepared is the local file of a staged snapshot: the copy that a restore starts from. Like a snapshot, it ends with
// its sha256.
type Prepared struct {
	Path      string
	SizeBytes int64
	Checksum  string // sha256:<hex> over all bytes
	Revision  int64  // initial revision of the restored cluster; earlier ones are compacted
	Etcdutl   string // name of the binary that accepted it
}

// PrepareNeed returns the additional scratch space that Prepare or Unpack may need for a snapshot of this size: one
// copy, and etcdutl's WAL.
func PrepareNeed(size int64) int64 { return size + walSize }

// Prepare creates the copy that a restore starts from: it bumps the revision, compacts earlier ones, and removes
// free pages. The facts must be the result of inspecting f.
func Prepare(ctx context.Context, f File, facts database.Facts, o PrepareOptions) (Prepared, error) {
	if o.Bump < 1 {
		return Prepared{}, fault.Terminalf(backupsv1alpha1.ReasonPrepareFailed,
			"a bump of %d does not increase the revision", o.Bump)
	}
	if o.Minor == "" {
		o.Minor = facts.Minor()
	}

	tool, err := o.Tools.Etcdutl(o.Minor)
	if err != nil {
		return Prepared{}, err
	}
	if err := o.Workspace.Need(PrepareNeed(f.Sums.Size)); err != nil {
		return Prepared{}, err
	}

	if err := o.tryEtcdutl(ctx, f, facts.Revision); err != nil {
		return Prepared{}, err
	}

	// As with etcdutl, the bump is added to the last entry's revision, or to 0 if there are no entries.
	revision := o.Bump
	if facts.Revisions > 0 {
		revision += facts.Revision
	}

	path := o.Workspace.Path(preparedName)
	if err := o.moveOrCopy(f.Path, path); err != nil {
		return Prepared{}, err
	}
	if err := database.RaiseRevision(path, revision); err != nil {
		return Prepared{}, err
	}
	if err := checkStructure(ctx, path); err != nil {
		return Prepared{}, err
	}
	if err := database.EndDowngrade(path); err != nil {
		return Prepared{}, err
	}

	sums, err := shrinkAndSeal(ctx, path, facts)
	if err != nil {
		return Prepared{}, err
	}
	if err := checkRevision(path, revision); err != nil {
		return Prepared{}, err
	}
	return Prepared{
		Path:      path,
		SizeBytes: sums.Size,
		Checksum:  sums.Checksum(),
		Revision:  revision,
		Etcdutl:   filepath.Base(tool),
	}, nil
}

func (o PrepareOptions) moveOrCopy(from, to string) error {
	if o.InPlace {
		return scratch.Failed(os.Rename(from, to))
	}
	return withFiles(from, to, func(in, out *os.File) error {
		_, err := io.Copy(out, in)
		return scratch.Failed(err)
	})
}

// PreparedBytes estimates the size of the copy from the size of the database and of its used pages. The copy loses its
// free pages only if they are worth removing.
func PreparedBytes(database, inUse int64) int64 {
	free := database - inUse
	if free >= database/squeezeDivisor {
		return inUse
	}
	return database
}

// shrinkAndSeal removes the free pages if they make up at least 1/squeezeDivisor of the database. Otherwise it removes
// only the space after the last page. It then appends the sha256, as etcd does to a snapshot.
func shrinkAndSeal(ctx context.Context, path string, facts database.Facts) (_ Sums, err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0o600)
	if err != nil {
		return Sums{}, scratch.Failed(err)
	}
	defer func() { err = cmp.Or(err, scratch.Failed(f.Close())) }()

	worthSqueezing := PreparedBytes(facts.DatabaseBytes, facts.InUseBytes) < facts.DatabaseBytes
	if !worthSqueezing {
		if err := database.CutTail(path); err != nil {
			return Sums{}, err
		}
		return Seal(ctx, f)
	}

	sum := newHasher()
	if err := database.Squeeze(ctx, path, sum); err != nil {
		return Sums{}, err
	}
	return sum.seal(f)
}

// checkStructure reads all pages again after a write, as etcdutl does. Some damage to a branch page breaks the tree
// only once bbolt writes below that page.
func checkStructure(ctx context.Context, path string) error {
	const sizeOfFile = 0
	return database.Revisions(ctx, path, sizeOfFile, func(database.Revision) error { return nil })
}

// checkRevision verifies that the revision was bumped and compacted.
func checkRevision(path string, want int64) error {
	last, compacted, err := database.CopiedRevisions(path)
	if err != nil {
		return err
	}
	if last != want || compacted != want {
		return fault.Terminalf(backupsv1alpha1.ReasonPrepareFailed,
			"the staged snapshot has revision %d and compaction at %d, but both should be %d", last, compacted, want)
	}
	return nil
}
