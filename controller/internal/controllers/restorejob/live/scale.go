package live

import (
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
	// ScaleTimeout is how long API servers may take to stop, and how long they are waited for after scaling up.
	ScaleTimeout = 5 * time.Minute
	// MaxDowntime is how long control planes may be scaled down before the first write.
	MaxDowntime = 10 * time.Minute
)

// ScaleDownRules stop the control planes of a live restore. They run after all slow steps.
var ScaleDownRules = []steps.Rule{
	{Name: "BeginScaleDown",
		When: func(s state.Observed) bool { return !s.Checkpoint.ScaleDownIntended && s.Checkpoint.ScalesDown() },
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("BeginScaleDown", beginScaleDown, backupsv1alpha1.ReasonSleeping, "scaling %s to zero",
				s.Checkpoint.Subject())
		}},
	{Name: "PauseOwner", When: steps.AnyControlPlane(observed.ControlPlane.OwnerActive), Then: func(s state.Observed) steps.Decision {
		return steps.Do("PauseOwner", steps.ForEachControlPlane(steps.Where(observed.ControlPlane.OwnerActive), kamaji.Scaler.PauseOwner),
			backupsv1alpha1.ReasonSleeping, "pausing the KamajiControlPlane of %s", s.Checkpoint.Subject())
	}},
	{Name: "ScaleDown", When: steps.AnyControlPlane(observed.ControlPlane.NeedsScaleDown), Then: func(s state.Observed) steps.Decision {
		return steps.WithStatus(steps.Do("ScaleDown",
			steps.ForEachControlPlane(steps.Where(observed.ControlPlane.NeedsScaleDown), kamaji.Scaler.ScaleToZero),
			backupsv1alpha1.ReasonSleeping, "scaling %s to zero%s", s.Checkpoint.Subject(), steps.ConflictNote(s)))
	}},
	{Name: "Pause", When: steps.AnyControlPlane(observed.ControlPlane.NeedsPause), Then: func(s state.Observed) steps.Decision {
		return steps.Do("Pause", steps.ForEachControlPlane(steps.Where(observed.ControlPlane.NeedsPause), kamaji.Scaler.Pause),
			backupsv1alpha1.ReasonSleeping, "pausing Kamaji's reconciliation of %s", s.Checkpoint.Subject())
	}},
	{Name: "AwaitScaleDown",
		When: func(s state.Observed) bool { return !steps.AllStopped(s) },
		Then: steps.DecideAwaitScaleDown},
}

// DowntimeLimitRules bound the downtime before the first write. They precede every rule that waits.
var DowntimeLimitRules = []steps.Rule{
	{Name: "ScaleDownTimedOut", When: scaleDownTimedOut, Then: func(s state.Observed) steps.Decision {
		return steps.AbortWith(backupsv1alpha1.ReasonSleepRefused, "the API servers of %s did not stop within %s: %s. No key was written",
			s.Checkpoint.Subject(), ScaleTimeout, steps.StopBlocker(s))
	}},
	{Name: "DowntimeExceeded", When: downtimeLimitReached, Then: func(s state.Observed) steps.Decision {
		return steps.AbortWith(backupsv1alpha1.ReasonDeadlineExceeded,
			"the write could not begin within %s of scaling %s to zero (last state: %s). "+
				"If the safety snapshot takes that long, take a backup and restore with spec.options.safetySnapshot: false. "+
				"No key was written",
			MaxDowntime, s.Checkpoint.Subject(), s.Job.LastMessage)
	}},
	{Name: "StartedAgain",
		When: func(s state.Observed) bool { return s.Live.FinalSafety && steps.AnyControlPlane(hasAPIServers)(s) },
		Then: func(s state.Observed) steps.Decision {
			return steps.AbortWith(backupsv1alpha1.ReasonSleepRefused,
				"an API server of %s was started again during the safety snapshot, which may lack "+
					"its writes. Suspend what scales it or removes kamaji.clastix.io/paused, then create a new RestoreJob. "+
					"No key was written",
				s.Checkpoint.Subject())
		}},
}

// FinalSafetyRules plan a second safety snapshot once the control planes of a live restore have stopped; SafetyRules then take it. The
// first one shows before any downtime that snapshots work, and is verified. Only the second has every acknowledged write.
var FinalSafetyRules = []steps.Rule{
	{Name: "PlanFinalSafety",
		When: func(s state.Observed) bool {
			return s.Checkpoint.ScalesDown() && !s.Safety.Off && !s.Live.FinalSafety && !s.Checkpoint.WriteIntended
		},
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("PlanFinalSafety", planFinalSafety, backupsv1alpha1.ReasonSnapshotRunning,
				"taking a safety snapshot now that the API servers of %s have stopped", s.Checkpoint.Subject())
		}},
}

// DowntimeRules wait until the control planes serve again, and record their downtime.
var DowntimeRules = []steps.Rule{
	{Name: "RecordStoppedTime", When: stoppedTimeUnrecorded, Then: func(s state.Observed) steps.Decision {
		return steps.Persist("RecordStoppedTime", recordStoppedTime, backupsv1alpha1.ReasonWaking,
			"recording how long %s was kept stopped", s.Checkpoint.Subject())
	}},
	{Name: "AwaitScaleUp", When: awaitsScaleUp, Then: func(s state.Observed) steps.Decision {
		return steps.Decide.Wait(steps.RecheckPods, backupsv1alpha1.ReasonWaking, "waiting until an API server of %s is ready",
			s.Checkpoint.Subject())
	}},
	{Name: "RecordDowntime", When: downtimeUnrecorded, Then: func(s state.Observed) steps.Decision {
		return steps.Persist("RecordDowntime", recordDowntime, backupsv1alpha1.ReasonWaking, "recording the downtime of %s",
			s.Checkpoint.Subject())
	}},
}

func beginScaleDown(ctx context.Context, rc *steps.Context) error {
	rc.Checkpoint.SetIntent(checkpoint.StepScaleDown, rc.Now())
	return rc.SaveCheckpoint(ctx)
}

func planFinalSafety(ctx context.Context, rc *steps.Context) error {
	setStoppedAt(rc)
	retakes := rc.Checkpoint.Safety.Retakes + 1
	return rc.PlanSafetySnapshot(ctx, &checkpoint.SafetySnapshot{Final: true, Retakes: retakes,
		Snapshot: steps.RetakeName(rc.Job, retakes)})
}

func hasAPIServers(p observed.ControlPlane) bool { return p.Deployed > 0 || p.Servers > 0 }

func scaleDownTimedOut(s state.Observed) bool {
	return scaledDownFor(s, ScaleTimeout) && !steps.AllStopped(s)
}

func downtimeLimitReached(s state.Observed) bool { return scaledDownFor(s, MaxDowntime) }

func scaledDownFor(s state.Observed, d time.Duration) bool {
	since := s.Checkpoint.ScaleDownAt
	if s.ActiveSince.After(since) { // no controller was running
		since = s.ActiveSince
	}
	return s.Checkpoint.ScaleDownIntended && !s.Checkpoint.WriteIntended && !s.Now.Before(since.Add(d))
}

func stoppedTimeUnrecorded(s state.Observed) bool {
	return steps.WasScaledDown(s) && !s.Checkpoint.StoppedAt.IsZero() && s.Checkpoint.StoppedFor == 0
}

// awaitsScaleUp reports whether a control plane was scaled up and has no ready API server yet. An aborted job does not wait for that.
func awaitsScaleUp(s state.Observed) bool {
	aborted := s.Job.Deleting && !s.Checkpoint.WriteIntended
	scaledUp := s.Checkpoint.StoppedAt.Add(s.Checkpoint.StoppedFor)
	since := slices.MaxFunc([]time.Time{s.Checkpoint.Outcome.At.Time, scaledUp, s.ActiveSince}, time.Time.Compare)
	return steps.WasScaledDown(s) && !aborted && steps.AnyControlPlane(observed.ControlPlane.Starting)(s) &&
		s.Now.Before(since.Add(ScaleTimeout))
}

// downtimeUnrecorded reports whether all control planes serve again, and their downtime is not recorded yet.
func downtimeUnrecorded(s state.Observed) bool {
	return steps.WasScaledDown(s) && steps.AnyControlPlane(func(p observed.ControlPlane) bool { return p.Ready > 0 })(s) &&
		!steps.AnyControlPlane(observed.ControlPlane.Starting)(s)
}

// setStoppedAt sets the time at which all API servers had stopped. The caller saves it.
func setStoppedAt(rc *steps.Context) {
	if rc.Checkpoint.StoppedAt.IsZero() {
		rc.Checkpoint.StoppedAt = metav1.NewMicroTime(rc.Now())
	}
}

func recordStoppedTime(ctx context.Context, rc *steps.Context) error {
	rc.Checkpoint.StoppedMilliseconds = max(1, rc.Now().Sub(rc.Checkpoint.StoppedAt.Time).Milliseconds())
	return rc.SaveCheckpoint(ctx)
}

// recordDowntime also adds the downtime to the report, next to the estimate.
func recordDowntime(ctx context.Context, rc *steps.Context) error {
	rc.Checkpoint.DowntimeSeconds = max(1, int64(rc.State.Now.Sub(rc.Checkpoint.Steps[checkpoint.StepScaleDown].Time).Seconds()))
	err := rc.UpdateReport(ctx, nil, func(r *report.Report) {
		if r.Scope != nil {
			r.Scope.DowntimeSeconds, r.Scope.StoppedMilliseconds = rc.Checkpoint.DowntimeSeconds, rc.Checkpoint.StoppedMilliseconds
		}
	})
	if err != nil {
		return err
	}
	return rc.SaveCheckpoint(ctx)
}
