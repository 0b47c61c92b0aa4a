package world

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// StuckPodGrace is how long after its start a restore waits for a member's node to come back, before it is refused.
const StuckPodGrace = time.Minute

// unfit returns why the verified snapshot cannot replace the captured cluster. A restore, a dry run and a precheck share these checks.
func (w *World) unfit(ctx context.Context) (*observed.Problem, error) {
	if problem, err := w.tlsRefusal(ctx, w.Checkpoint.Cluster, w.Checkpoint.Options); problem != nil || err != nil {
		return problem, err
	}
	minors, err := w.RestoreMinors(ctx)
	if err != nil {
		return nil, err
	}
	if problem, err := Misfit(w.Checkpoint, minors); problem != nil || err != nil {
		return problem, err
	}
	if problem, err := w.unstartable(ctx); problem != nil || err != nil {
		return problem, err
	}
	switch {
	case w.Checkpoint.DryRun:
		return obstacleOf(w.Rehearse(ctx))
	case w.Seen.Now.Sub(w.Seen.Job.StartedAt) >= StuckPodGrace:
		return obstacleOf(w.checkPodsEnd(ctx))
	}
	return nil, nil
}

// obstacleOf turns what a restore would wait for into a refusal. A failure to read stays an error.
func obstacleOf(err error) (*observed.Problem, error) {
	var known *fault.Error
	if errors.As(err, &known) && known.Class != fault.Conflict {
		return &observed.Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonRecreateRefused), Message: err.Error()}, nil
	}
	return nil, err
}

// Rehearse checks that the cluster can be deleted and recreated now. It changes nothing.
func (w *World) Rehearse(ctx context.Context) error {
	if w.OperatorRuns != nil {
		if err := w.OperatorRuns(ctx); err != nil {
			return err
		}
	}
	if err := w.checkPodsEnd(ctx); err != nil {
		return err
	}
	err := w.Client.Create(ctx, clusterspec.Recreated(w.Checkpoint), client.DryRunAll, client.FieldOwner(fieldmanager.Restore))
	switch {
	case apierrors.IsAlreadyExists(err): // admission and validation come first
		return nil
	case RefusedByFence(err) && !w.Seen.Lock.Fenced: // the fence of an earlier restore, which this one replaces
		return nil
	case w.Cluster != nil && preflight.RefusedByQuota(err): // quotas are checked last, and the deletion frees one cluster
		return nil
	case apierrors.IsForbidden(err):
		return fault.Transientf(backupsv1alpha1.ReasonRecreateRefused, "the API server would not take the recreated EtcdCluster: %w", err)
	}
	return RefusedCreation(err, "the API server would not take the recreated EtcdCluster")
}

func (w *World) checkPodsEnd(ctx context.Context) error {
	if w.Cluster == nil {
		return nil
	}
	return w.Preflight().CheckEnds(ctx, w.Job.Namespace, w.Application(), w.Seen.Now)
}
