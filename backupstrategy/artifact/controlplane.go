package artifact

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// ControlPlaneState is the content of a snapshot of one control plane.
type ControlPlaneState struct {
	database.ControlPlane
	// Minor is the version of etcd, such as 3.6. It may be empty.
	Minor string
	// Revision is etcd's revision in this state. It becomes that of the file.
	Revision int64
	// Keys yields each key once, in any order. A key is valid until the next one is asked for.
	Keys iter.Seq2[Key, error]
}

// Key is a key without a lease.
type Key database.Key

// WriteControlPlane writes a snapshot of one control plane to an empty file, and leaves the file open. It holds a few
// MiB in memory. Before each key, it calls reserve with the size that the file is about to have.
func WriteControlPlane(
	ctx context.Context, out *os.File, state ControlPlaneState, reserve func(bytes int64) error,
) (Sums, error) {
	builder, err := database.NewBuilder(out, state.Revision)
	if err != nil {
		return Sums{}, err
	}
	defer func() { _ = builder.Close() }()
	if err := builder.StartControlPlane(state.ControlPlane, state.Minor); err != nil {
		return Sums{}, err
	}

	// A database is ordered by revision. To avoid sorting, all keys are stored as the changes of one transaction. Each
	// entry keeps the key's own revisions, and those are what etcd serves.
	next := database.Revision{Main: state.Revision}
	for key, err := range state.Keys {
		if err != nil {
			return Sums{}, err
		}
		if !bytes.HasPrefix(key.Key, []byte(state.Prefix)) {
			return Sums{}, fmt.Errorf("a key is not below the prefix %s", state.Prefix)
		}
		next.Entry = database.AppendEntry(next.Entry[:0], key.Key, key.Value, key.Created, key.Modified, key.Version)
		if err := reserve(builder.Size() + int64(len(next.Entry))); err != nil {
			return Sums{}, err
		}
		if err := builder.Add(next); err != nil {
			return Sums{}, err
		}
		next.Sub++
	}

	if err := builder.Finish(); err != nil {
		return Sums{}, err
	}
	return Seal(ctx, out)
}
