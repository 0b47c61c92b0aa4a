package replace

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// wholeRoots has the roots below which the running etcd has a whole control plane.
type wholeRoots map[string]bool

func (w wholeRoots) observe(key []byte) {
	if root := database.Root(key); root != "" && life.ProvesWhole(key[len(root)+len("//"):]) {
		w[root] = true
	}
}

// assumeStarted stands in for an etcd that cannot be read. A control plane that was not whole at the backup may have
// started since, and the old volumes then have the only copy of its data.
func (w wholeRoots) assumeStarted(origin checkpoint.Origin) {
	for _, controlPlane := range origin.ControlPlanes {
		if controlPlane.NotWhole {
			w[string(controlPlane.Schema)] = true
		}
	}
}

// notWholeIn returns those of the roots for which a snapshot has keys, but no whole control plane. It leaves out a root
// that it cannot read, because the staging of the snapshot then fails too.
func (w wholeRoots) notWholeIn(ctx context.Context, snapshot verifier.Keys, facts database.Facts) []string {
	list := func(from, to []byte) iter.Seq2[keyspace.Entry, error] { return snapshot(ctx, from, to) }
	var notWhole []string
	for _, root := range slices.Sorted(maps.Keys(w)) {
		if facts.Roots[root] == 0 {
			continue
		}
		if whole, err := life.IsWhole(list, backupstrategy.Schema(root).Prefix()); err == nil && !whole {
			notWhole = append(notWhole, root)
		}
	}
	return notWhole
}
