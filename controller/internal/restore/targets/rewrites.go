package targets

import (
	"context"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// rewritePeriods returns when Cozystack's restores wrote the keys of this etcd's control planes. They take no lock, so
// only the change log shows them. wipes has observed it up to the time at.
func (r Resolver) rewritePeriods(
	ctx context.Context, wipes *changelogstate.Wipes, at time.Time,
) ([]lock.LiveWrite, error) {
	if !wipes.HasRewrites() {
		return nil, nil
	}
	finder := &kamaji.Finder{Reader: r.Reader}
	_, controlPlanes, err := finder.ControlPlanes(ctx, r.Checkpoint.Job.Namespace, r.Checkpoint.Application)
	if err != nil {
		return nil, err
	}

	var periods []lock.LiveWrite
	for i := range controlPlanes {
		controlPlane := &controlPlanes[i]
		name := kamaji.QualifiedName(controlPlane)
		schema := kamaji.SchemaOf(controlPlane)
		if name == r.Checkpoint.ControlPlane && r.Checkpoint.FromPrefix != "" {
			schema = r.predecessorSchema()
		}
		rewrite := wipes.Rewrite(schema)
		if rewrite == nil {
			continue
		}
		// A control plane that has outlived the wipe was not deleted by it.
		outlivedWipe := r.backupRecords(controlPlane, schema)
		if !rewrite.Certain && !outlivedWipe {
			continue
		}

		finished := rewrite.FinishedBy(at)
		if finished && !rewrite.Ended() && outlivedWipe {
			// A pause looks the same whether the restore has finished, or has failed among its last keys.
			restore, err := kamaji.RestoreStateOf(ctx, r.Reader, controlPlane)
			if err != nil {
				return nil, err
			}
			finished = !restore.ByCozystack
		}
		periods = append(periods, rewrite.Period(name, finished))
	}
	return periods, nil
}

// backupRecords reports whether the restored Backup lists this very control plane, with its keys below the schema.
func (r Resolver) backupRecords(controlPlane *kamajiv1alpha1.TenantControlPlane, schema backupstrategy.Schema) bool {
	return slices.ContainsFunc(r.Checkpoint.Origin.ControlPlanes, func(listed checkpoint.OriginControlPlane) bool {
		return listed.UID == string(controlPlane.UID) && listed.Schema == schema
	})
}
