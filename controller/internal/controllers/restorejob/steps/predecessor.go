package steps

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/targets"
)

// BeforePredecessorsDeletion returns advice for a restore whose snapshot lacks the keys of a deleted control plane, the
// predecessor. The advice names an earlier Backup or time that has them.
//
// It returns "" if it finds neither. It only logs errors, because the restore is refused with or without the advice.
func (r Reviewer) BeforePredecessorsDeletion(ctx context.Context) string {
	advice, err := r.predecessorAdvice(ctx)
	if err != nil {
		log.FromContext(ctx).Error(err, "cannot find the state before the deletion of a control plane")
	}
	return advice
}

func (r Reviewer) predecessorAdvice(ctx context.Context) (string, error) {
	resolver, err := r.resolver(ctx)
	if err != nil {
		return "", err
	}
	return resolver.PredecessorAdvice(ctx)
}

// resolver returns a Resolver that reads the etcd's Backups and change logs.
func (r Reviewer) resolver(ctx context.Context) (targets.Resolver, error) {
	cp := r.Checkpoint
	logs, _, err := changelogstate.Get(ctx, r.Uncached, r.Checkpoints.Namespace, cp.Job.Namespace, cp.Application)
	return targets.Resolver{Clients: r.targetClients(r.restore), Checkpoint: cp, Logs: logs, Cluster: r.cluster}, err
}
