package world

import (
	"context"
	"errors"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// A step is given up once the controller was killed during it this often. One kill may have another cause, such as a node failure.
// A restore that has begun to change data gets more attempts, because giving up leaves it unfinished.
const (
	maxInterruptions             = 2
	maxInterruptionsIrreversible = 5
)

// Advance starts a long step in the background, or saves the result of one that has ended. It records the start first: a step that
// exhausts the controller's memory would otherwise kill every replica in turn, and with them the work of all other tenants.
func (w *World) Advance(ctx context.Context, step string, limit time.Duration, do statemachine.Work[*checkpoint.Checkpoint]) error {
	if err := w.recordAttempt(ctx, step); err != nil {
		return err
	}
	apply, err := w.Background.Advance(ctx, w.Job.DeepCopy(), step, limit, do)
	if err != nil || apply == nil {
		return err
	}
	apply(w.Checkpoint)
	w.Checkpoint.Attempt = checkpoint.Attempt{}
	return w.Records.Save(ctx, w.Checkpoint)
}

func (w *World) recordAttempt(ctx context.Context, step string) error {
	last, attempt := w.Checkpoint.Attempt, checkpoint.Attempt{Step: step, Process: w.Seen.Awake.UnixNano()}
	if last.Step == step {
		if last.Process == attempt.Process {
			return nil
		}
		if attempt.Interruptions = last.Interruptions; last.Process != 0 {
			attempt.Interruptions++
		}
	}
	limit := maxInterruptions
	if !state.Reversible(w.Seen) {
		limit = maxInterruptionsIrreversible
	}
	if attempt.Interruptions >= limit {
		return fault.Terminalf(backupsv1alpha1.ReasonControllerRestarted, "the controller was killed %d times during step %s of this restore, "+
			"which is therefore not retried. If its Pods were OOMKilled, raise its memory limit before you create a new RestoreJob",
			attempt.Interruptions, step)
	}
	w.Checkpoint.Attempt = attempt
	return w.Records.Save(ctx, w.Checkpoint)
}

// shutdownTimeout bounds RecordShutdown.
const shutdownTimeout = 5 * time.Second

// RecordShutdown waits until the controller shuts down, and then records that it was not killed during its steps: a rollout or a node
// drain must not count against a restore. It is a runnable of the manager.
func (t *Tools) RecordShutdown(ctx context.Context) error {
	<-ctx.Done()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	process := t.Background.ActiveSince(t.Now()).UnixNano()
	records, err := t.Records.List(ctx, client.MatchingLabels{checkpoint.LabelKind: checkpoint.KindRestore})
	for _, rec := range records {
		if rec.Attempt.Process == process && rec.Outcome == nil {
			rec.Attempt.Process = 0
			err = errors.Join(err, t.Records.Save(ctx, rec))
		}
	}
	if err != nil {
		log.FromContext(ctx).Error(err, "the shutdown counts as an interruption of running restores")
	}
	return nil
}
