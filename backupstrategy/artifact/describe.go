package artifact

import (
	"context"
	"io"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// Description is what the inspect commands print about a snapshot.
type Description struct {
	SizeBytes int64  `json:"sizeBytes"`
	Checksum  string `json:"checksum"`
	// Trailed means that the file ends with etcd's own sha256, and that it is correct.
	Trailed bool `json:"trailed"`
	database.Facts
}

// Describe verifies a snapshot as a restore does: its checksums, and then every page and entry. Temporary files go to
// spillDir.
func Describe(ctx context.Context, f *os.File, r Record, spillDir string) (Description, error) {
	sums, err := Verify(ctx, f, r)
	if err != nil {
		return Description{}, err
	}

	facts, err := database.InspectFile(ctx, f, database.Options{DatabaseBytes: sums.DatabaseSize(), SpillDir: spillDir})
	if err != nil {
		return Description{}, err
	}
	return Description{SizeBytes: sums.Size, Checksum: sums.Checksum(), Trailed: sums.Trailed(), Facts: facts}, nil
}

// Verify computes the sums of a snapshot, and compares them with the size and checksum that its Backup records, and
// with etcd's trailing sha256.
func Verify(ctx context.Context, f io.ReaderAt, r Record) (Sums, error) {
	// A recorded checksum tells a damaged snapshot from another kind of file, so it is worth reading everything.
	if r.Checksum == "" {
		if err := checkStart(f); err != nil {
			return Sums{}, err
		}
	}

	h := newHasher()
	if err := h.readFrom(ctx, f); err != nil {
		return Sums{}, err
	}

	sums := h.sums()
	return sums, sums.Check(r)
}
