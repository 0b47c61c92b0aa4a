package steps

import (
	"cmp"
	"context"
	"errors"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// RecheckBackground is a fallback: the end of a background step requeues its job.
const RecheckBackground = 10 * time.Second

// A step is given up once the controller was killed during it this often. One kill may have another cause, such as a node failure.
// A restore that has begun to change data gets more attempts, because giving up leaves it unfinished.
const (
	maxInterruptions             = 2
	maxInterruptionsIrreversible = 5
)

// backgroundStep names a long step. The values are stored in checkpoints.
type backgroundStep string

// The steps that run in the background.
const (
	stepResolve      backgroundStep = "ResolveTarget"
	StepVerify       backgroundStep = "Prove"
	StepStage        backgroundStep = "Prepare"
	stepVerifySafety backgroundStep = "ProveSafety"
	StepStageSafety  backgroundStep = "PrepareSafety"
	StepSyncKeys     backgroundStep = "WriteBack"
	StepReadBack     backgroundStep = "ReadBack"
)

type backgroundWork = statemachine.Work[*checkpoint.Checkpoint]

// BackgroundRules returns the two rules of a long step: one waits while it runs, and the other starts it or saves its result.
func BackgroundRules(
	await, start string, needed func(state.Observed) bool, run Action, reason string, message func(state.Observed) string,
) []Rule {
	return []Rule{
		{Name: await,
			When: func(s state.Observed) bool { return needed(s) && s.Working },
			Then: func(s state.Observed) Decision { return Decide.Wait(RecheckBackground, reason, "%s", message(s)) }},
		{Name: start, When: needed, Then: func(s state.Observed) Decision { return WithStatus(Do(start, run, reason, "%s", message(s))) }},
	}
}

// RunUntilDeadline is RunInBackground with the time that the restore has left.
func (rc *Context) RunUntilDeadline(ctx context.Context, step backgroundStep, work backgroundWork) error {
	if rc.Checkpoint.Source.CredentialsSecretName == credentials.SecretName {
		work = awaitingCredentials(work, rc.State.Job.StartedAt.Add(credentialsWait).Sub(rc.State.Now))
	}
	return rc.RunInBackground(ctx, step, rc.State.Deadline().Sub(rc.State.Now), work)
}

// Cozystack copies its S3 credentials into a namespace when it sees a job there, so the first restore can be ahead of it.
const (
	credentialsWait    = time.Minute
	recheckCredentials = time.Second
)

// awaitingCredentials repeats a step for a limited time, while it fails for lack of the Secret.
func awaitingCredentials(work backgroundWork, limit time.Duration) backgroundWork {
	return func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		waiting, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		for {
			apply, err := work(ctx)
			if fault.ReasonOf(err, "") != backupsv1alpha1.ReasonCredentialsSecretInvalid {
				return apply, err
			}
			select {
			case <-waiting.Done():
				return apply, err
			case <-time.After(recheckCredentials):
			}
		}
	}
}

// RunInBackground starts a long step, or saves the result of one that has ended. It records the start first: a step that exhausts the
// controller's memory would otherwise kill every replica in turn, and with them the work of all other tenants.
func (rc *Context) RunInBackground(ctx context.Context, step backgroundStep, limit time.Duration, work backgroundWork) error {
	if err := rc.recordAttempt(ctx, string(step)); err != nil {
		return err
	}
	ctx = worker.ForRestore(ctx, rc.Job.UID)
	if cp := rc.Checkpoint; cp.RequireUnmodified || cp.HasIntent(checkpoint.StepScaleDown) || !state.Reversible(rc.State) {
		ctx = worker.DuringDowntime(ctx)
	}
	apply, err := rc.Background.Advance(ctx, rc.Job.DeepCopy(), string(step), limit, recordingFallback(work))
	if err != nil || apply == nil {
		return err
	}
	apply(rc.Checkpoint)
	rc.Checkpoint.Attempt = checkpoint.Attempt{}
	return rc.SaveCheckpoint(ctx)
}

func (rc *Context) recordAttempt(ctx context.Context, step string) error {
	last, attempt := rc.Checkpoint.Attempt, checkpoint.Attempt{Step: step, Process: rc.State.ActiveSince.UnixNano()}
	if last.Step == step {
		if last.Process == attempt.Process {
			return nil
		}
		if attempt.Interruptions = last.Interruptions; last.Process != 0 {
			attempt.Interruptions++
		}
	}
	limit := maxInterruptions
	if !state.Reversible(rc.State) {
		limit = maxInterruptionsIrreversible
	}
	if attempt.Interruptions >= limit {
		return fault.Terminalf(backupsv1alpha1.ReasonControllerRestarted,
			"the controller was killed %d times during step %s of this restore, "+
				"which is therefore not retried. If its Pods were OOMKilled, raise its memory limit before you create a new RestoreJob",
			attempt.Interruptions, step)
	}
	rc.Checkpoint.Attempt = attempt
	return rc.SaveCheckpoint(ctx)
}

const shutdownTimeout = 5 * time.Second

// RecordShutdown waits until the controller shuts down, and then records that it was not killed during its steps: a rollout or a node
// drain must not count against a restore. It is a runnable of the manager.
func (t *Tools) RecordShutdown(ctx context.Context) error {
	<-ctx.Done()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	process := t.Background.ActiveSince(t.Now()).UnixNano()
	checkpoints, err := t.Checkpoints.List(ctx, client.MatchingLabels{checkpoint.LabelKind: checkpoint.KindRestore})
	for _, cp := range checkpoints {
		if cp.Attempt.Process == process && cp.Outcome == nil {
			cp.Attempt.Process = 0
			err = errors.Join(err, t.Checkpoints.Save(ctx, cp))
		}
	}
	if err != nil {
		log.FromContext(ctx).Error(err, "the shutdown counts as an interruption of running restores")
	}
	return nil
}

// recordingFallback makes a step save that it read the snapshot or its change log from a mirror. Any step that downloads can be
// the first to do so.
func recordingFallback(work backgroundWork) backgroundWork {
	return func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		var note, logNote string
		ctx = verifier.OnFallback(ctx, func(n string) { note = n })
		apply, err := work(verifier.OnLogFallback(ctx, func(n string) { logNote = n }))
		if err != nil || note+logNote == "" {
			return apply, err
		}
		return func(cp *checkpoint.Checkpoint) {
			apply(cp)
			cp.Source.FromMirror = cmp.Or(note, cp.Source.FromMirror)
			if logNote != "" {
				cp.Source.Log = copyOf(cp.Source.Log)
				cp.Source.Log.FromMirror = logNote
			}
		}, nil
	}
}
