package restorejob

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// checkObjects returns what Kubernetes would do after a Replace. A failure is only a warning, because the running etcd may be broken.
func (r reviewer) checkObjects(ctx context.Context, file artifact.File, roots []string, live report.Live) checkpoint.Review {
	if r.cp.RequireUnmodified || len(roots) == 0 {
		return checkpoint.Review{}
	}
	unchecked := func(err error) checkpoint.Review {
		return checkpoint.Review{Warnings: []string{"the volumes, namespaces and Jobs were not checked: " + status.Brief(err.Error())}}
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	snapshot, err := keyspace.Open(ctx, file.Path, keyspace.Options{DatabaseBytes: file.Sums.DatabaseSize()})
	if err != nil {
		return unchecked(err)
	}
	defer func() { _ = snapshot.Close() }()
	values := &liveValues{reviewer: r, member: live.Member}
	defer values.close()
	if live.Error == "" {
		if values.space, err = values.dial(ctx); err != nil {
			return unchecked(err)
		}
	}
	found, err := keysync.InspectReplace(ctx, snapshot, values.space, roots, r.cp.AcceptsVolumeDeletion())
	if err != nil {
		return unchecked(err)
	}
	return checkpoint.Review{Refusal: found.Refusal, Warnings: found.Warnings}
}
