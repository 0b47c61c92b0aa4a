package live

import (
	"cmp"
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

const (
	// ScaleTimeout is how long the restore waits for API servers to stop, and later for them to become ready again.
	ScaleTimeout = 5 * time.Minute
	// MaxDowntime is how long control planes may be scaled down before the first write.
	MaxDowntime = 10 * time.Minute
)

// ScaleDownRules stop the control planes of a live restore. They run after all slow steps. A control plane is stopped
// in three steps. First the KamajiControlPlane that owns it is paused. Then Kamaji's reconciliation of it is
// paused. Last, its Deployment is scaled to zero.
var ScaleDownRules = []steps.Rule{
	{
		Name: "BeginScaleDown",
		When: func(s state.Observed) bool {
			return !s.Checkpoint.HasIntent(checkpoint.StepScaleDown) && s.Checkpoint.ScalesDown()
		},
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("BeginScaleDown", beginScaleDown, backupsv1alpha1.ReasonSleeping,
				"scaling %s to zero", s.Checkpoint.Subject())
		},
	},
	{Name: "PauseOwner", When: steps.AnyControlPlane(observed.ControlPlane.OwnerActive), Then: decidePauseOwner},
	{Name: "Pause", When: steps.AnyControlPlane(observed.ControlPlane.NeedsPause), Then: decidePause},
	{Name: "ScaleDown", When: steps.AnyControlPlane(observed.ControlPlane.NeedsScaleDown), Then: decideScaleDown},
	{
		Name: "AwaitScaleDown",
		When: func(s state.Observed) bool { return !steps.AllStopped(s) },
		Then: steps.DecideAwaitScaleDown,
	},
}

// DowntimeLimitRules bound the downtime before the first write. They precede every rule that waits.
var DowntimeLimitRules = []steps.Rule{
	{
		Name: "ScaleDownTimedOut",
		When: scaleDownTimedOut,
		Then: func(s state.Observed) steps.Decision {
			return steps.AbortWith(backupsv1alpha1.ReasonSleepRefused,
				"the API servers of %s did not stop within %s: %s. No key was written",
				s.Checkpoint.Subject(), ScaleTimeout, cmp.Or(s.Job.LastError, steps.StopBlocker(s)))
		},
	},
	{
		Name: "DowntimeExceeded",
		When: downtimeLimitReached,
		Then: func(s state.Observed) steps.Decision {
			return steps.AbortWith(backupsv1alpha1.ReasonDeadlineExceeded,
				"the write could not begin within %s of scaling %s to zero (last state: %s). "+
					"If the safety snapshot takes that long, "+
					"take a backup and restore with spec.options.safetySnapshot: false. No key was written",
				MaxDowntime, s.Checkpoint.Subject(), s.Job.LastMessage)
		},
	},
	{
		Name: "StartedAgain",
		When: func(s state.Observed) bool { return safetyCountsOnStop(s) && anyHasAPIServers(s) },
		Then: func(s state.Observed) steps.Decision {
			return steps.AbortWith(backupsv1alpha1.ReasonSleepRefused,
				"an API server of %s was started again, and the safety snapshot may lack its changes to volumes. "+
					"Suspend what scales it or removes kamaji.clastix.io/paused, then create a new RestoreJob. "+
					"No key was written",
				s.Checkpoint.Subject())
		},
	},
}

// DowntimeRules wait until the control planes serve again, and record their downtime.
var DowntimeRules = []steps.Rule{
	{
		Name: "RecordStoppedTime",
		When: stoppedTimeUnrecorded,
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("RecordStoppedTime", recordStoppedTime, backupsv1alpha1.ReasonWaking,
				"recording how long %s was kept stopped", s.Checkpoint.Subject())
		},
	},
	{Name: "EndEarlyRoute", When: steps.AnySelected(earlyRouteIsOver), Then: decideEndEarlyRoute},
	{Name: "AwaitScaleUp", When: awaitsScaleUp, Then: decideAwaitScaleUp},
	{
		Name: "RecordDowntime",
		When: downtimeUnrecorded,
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("RecordDowntime", recordDowntime, backupsv1alpha1.ReasonWaking,
				"recording the downtime of %s", s.Checkpoint.Subject())
		},
	},
}

func decidePauseOwner(s state.Observed) steps.Decision {
	pauseOwner := steps.ForEachControlPlane(steps.Where(observed.ControlPlane.OwnerActive), kamaji.Scaler.PauseOwner)
	return steps.Do("PauseOwner", pauseOwner, backupsv1alpha1.ReasonSleeping,
		"pausing the KamajiControlPlane of %s", s.Checkpoint.Subject())
}

func decideScaleDown(s state.Observed) steps.Decision {
	scaleDown := steps.ForEachControlPlane(steps.Where(observed.ControlPlane.NeedsScaleDown), kamaji.Scaler.ScaleToZero)
	return steps.WithStatus(steps.Do("ScaleDown", scaleDown, backupsv1alpha1.ReasonSleeping,
		"scaling %s to zero%s", s.Checkpoint.Subject(), steps.ConflictNote(s)))
}

func decidePause(s state.Observed) steps.Decision {
	pause := steps.ForEachControlPlane(steps.Where(observed.ControlPlane.NeedsPause), kamaji.Scaler.Pause)
	return steps.Do("Pause", pause, backupsv1alpha1.ReasonSleeping,
		"pausing Kamaji's reconciliation of %s", s.Checkpoint.Subject())
}

// hasAPIServers reports whether a control plane has API servers, or a Deployment that would start them. Deployed is
// spec.replicas of that Deployment.
func hasAPIServers(controlPlane observed.ControlPlane) bool {
	return controlPlane.Deployed > 0 || controlPlane.Servers > 0
}

func anyHasAPIServers(s state.Observed) bool {
	return slices.ContainsFunc(s.Live.ControlPlanes, hasAPIServers)
}

// anyStarting reports whether a control plane was scaled up and has no ready API server yet.
func anyStarting(s state.Observed) bool {
	return slices.ContainsFunc(s.Live.ControlPlanes, observed.ControlPlane.Starting)
}

func anyServing(s state.Observed) bool {
	return slices.ContainsFunc(s.Live.ControlPlanes, func(controlPlane observed.ControlPlane) bool {
		return controlPlane.Ready > 0
	})
}

func scaleDownTimedOut(s state.Observed) bool {
	return scaledDownFor(s, ScaleTimeout) && !steps.AllStopped(s)
}

func downtimeLimitReached(s state.Observed) bool { return scaledDownFor(s, MaxDowntime) }

// scaledDownFor reports whether the scale-down began at least the given time ago, and the write has not begun.
func scaledDownFor(s state.Observed, limit time.Duration) bool {
	if !s.Checkpoint.HasIntent(checkpoint.StepScaleDown) || s.Checkpoint.HasIntent(checkpoint.StepWrite) {
		return false
	}
	// A controller that has taken over gets the full time, since no controller may have been running before.
	since := later(s.Checkpoint.IntentAt(checkpoint.StepScaleDown), s.ActiveSince)
	return !s.Now.Before(since.Add(limit))
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// stoppedTimeUnrecorded reports whether the API servers had stopped, and the checkpoint does not say for how long yet.
func stoppedTimeUnrecorded(s state.Observed) bool {
	hadStopped := steps.WasScaledDown(s) && !s.Checkpoint.StoppedAt.IsZero()
	return hadStopped && s.Checkpoint.StoppedFor() == 0
}

// awaitsScaleUp reports whether the job still waits for the first ready API server of a control plane that it has
// scaled up. A job that was deleted before its first write does not wait.
func awaitsScaleUp(s state.Observed) bool {
	aborted := s.Job.Deleting && !s.Checkpoint.HasIntent(checkpoint.StepWrite)
	if aborted || !steps.WasScaledDown(s) {
		return false
	}

	// The timeout counts from the outcome, the scale-up or this controller's start, whichever is last.
	scaledUpAt := s.Checkpoint.StoppedAt.Add(s.Checkpoint.StoppedFor())
	since := later(s.Checkpoint.Outcome.At.Time, scaledUpAt)
	since = later(since, s.ActiveSince)
	return anyStarting(s) && s.Now.Before(since.Add(ScaleTimeout))
}

// downtimeUnrecorded reports whether all control planes serve again, and their downtime is not recorded yet.
// steps.WasScaledDown checks the latter: it is true only until the downtime is recorded.
func downtimeUnrecorded(s state.Observed) bool {
	allBack := anyServing(s) && !anyStarting(s)
	return steps.WasScaledDown(s) && allBack
}

func beginScaleDown(ctx context.Context, rc *steps.Context) error {
	if err := rc.ClusterPreflight().CheckControlPlaneStamps(ctx, rc.ControlPlanes); err != nil {
		return err
	}
	if err := rc.CheckScaleDown(ctx); err != nil {
		return err
	}
	rc.Checkpoint.SetIntent(checkpoint.StepScaleDown, rc.Now())
	return rc.SaveCheckpoint(ctx)
}

// setStoppedAt notes that all API servers have stopped by now, unless the checkpoint already has that time. The caller
// saves the checkpoint.
func setStoppedAt(rc *steps.Context) {
	if rc.Checkpoint.StoppedAt.IsZero() {
		rc.Checkpoint.StoppedAt = metav1.NewMicroTime(rc.Now())
	}
}

// recordStoppedTime saves how long the restore has kept the API servers stopped.
func recordStoppedTime(ctx context.Context, rc *steps.Context) error {
	stoppedFor := rc.Now().Sub(rc.Checkpoint.StoppedAt.Time)
	// The value 0 would mean that nothing is recorded yet.
	rc.Checkpoint.StoppedMilliseconds = max(1, stoppedFor.Milliseconds())
	return rc.SaveCheckpoint(ctx)
}

// recordDowntime saves the downtime in the checkpoint, and adds it to the report next to the estimate.
func recordDowntime(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	downtime := rc.State.Now.Sub(cp.IntentAt(checkpoint.StepScaleDown))
	// The value 0 would mean that nothing is recorded yet.
	cp.DowntimeSeconds = max(1, int64(downtime.Seconds()))

	err := rc.UpdateReport(ctx, nil, func(r *report.Report) {
		if r.Scope != nil {
			r.Scope.DowntimeSeconds = cp.DowntimeSeconds
			r.Scope.StoppedMilliseconds = cp.StoppedMilliseconds
		}
	})
	if err != nil {
		return err
	}
	return rc.SaveCheckpoint(ctx)
}
