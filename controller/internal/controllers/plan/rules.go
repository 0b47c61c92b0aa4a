package plan

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Observed is the state of one Plan.
type Observed struct {
	Now      time.Time
	Deleting bool
	// Supported is true if the application is an Etcd of apps.cozystack.io, or if Delegated is set.
	Supported bool
	// Invalid says why the schedule or the Plan's name is invalid. It is empty if both are valid.
	Invalid string
	// Delegated is the Delegated condition, which only the Plan of a Kubernetes application has.
	Delegated metav1.Condition
	// LastError is the error of the previous reconcile, if it failed.
	LastError string

	// Application is the name of the application.
	Application string
	// Gone is true if the application has no EtcdCluster and no HelmRelease.
	Gone         bool
	ScaledToZero bool
	// Active is the kind and name of a backup or restore that is in progress, if there is one.
	Active string
	// HoldsRun is true if Active is an earlier run for which the due tick waits, because of concurrencyPolicy Forbid.
	HoldsRun bool

	// Next is the first tick after Now.
	Next time.Time
	// Due is the tick to run now, or zero.
	Due time.Time
	// Missed is the first missed tick, or zero.
	Missed time.Time
	// Jitter is how long after the due tick its job is created.
	Jitter time.Duration

	// Job is the name of the due tick's job.
	Job string
	// JobExists is true if a run of this Plan has that name.
	JobExists bool
	// NameTaken is true if an unrelated job has that name.
	NameTaken bool
}

// Run is what a decision records in the conditions LastRun and NextRun.
type Run struct {
	// Tick is the tick that was handled. If it is zero, LastRun stays unchanged.
	Tick time.Time
	// Next is the tick to announce in NextRun.
	Next time.Time
	// Reason and Message are the outcome of Tick.
	Reason  string
	Message string
}

type (
	// Decision is what to do next. Ready is True while the Plan schedules runs, even if a run was skipped or missed.
	Decision = statemachine.Decision[*reconcileContext, Run]
	rule     = statemachine.Rule[Observed, *reconcileContext, Run]
	action   = statemachine.Action[*reconcileContext]
)

var decide statemachine.Decider[*reconcileContext, Run]

// Table is the state machine of a Plan.
var Table = statemachine.Table[Observed, *reconcileContext, Run]{
	{Name: "stopped", Rules: []rule{
		statemachine.On("Deleting", func(s Observed) bool { return s.Deleting }, ignore),
		statemachine.On("OtherKind", func(s Observed) bool { return !s.Supported }, ignore),
		statemachine.On("ScheduleInvalid", func(s Observed) bool { return s.Invalid != "" }, scheduleInvalid),
		statemachine.On("NotDelegated", Observed.delegationRefused, notDelegated),
		statemachine.On("ApplicationGone", func(s Observed) bool { return s.Gone }, applicationGone),
	}},
	{Name: "scaled to zero", When: Observed.scaledToZeroWithoutJob, Rules: []rule{
		statemachine.On("ScaledToZero", Observed.hasUnhandledTick, skipScaledToZero),
	}},
	{Name: "due", When: func(s Observed) bool { return !s.Due.IsZero() }, Rules: []rule{
		statemachine.On("JobExists", func(s Observed) bool { return s.JobExists }, recordScheduled),
		statemachine.On("NameTaken", func(s Observed) bool { return s.NameTaken }, skipNameTaken),
		statemachine.On("Jitter", func(s Observed) bool { return s.Now.Before(s.startTime()) }, awaitJitter),
		statemachine.On("Held", Observed.isHeld, awaitEarlierRun),
		statemachine.On("Skipped", func(s Observed) bool { return s.Active != "" }, skipWhileActive),
		statemachine.On("Run", func(s Observed) bool { return s.Job != "" }, startRun),
	}},
	{Name: "between runs", Rules: []rule{
		statemachine.On("Missed", func(s Observed) bool { return !s.Missed.IsZero() }, recordMissed),
		statemachine.On("Idle", func(s Observed) bool { return !s.Next.IsZero() }, awaitNextTick),
	}},
}

// delegationRefused reports whether the Plan is for a Kubernetes application that cannot be backed up through its etcd.
func (s Observed) delegationRefused() bool {
	return s.Delegated.Status == metav1.ConditionFalse
}

func (s Observed) scaledToZeroWithoutJob() bool {
	return s.ScaledToZero && !s.JobExists
}

func (s Observed) hasUnhandledTick() bool {
	return !s.Due.IsZero() || !s.Missed.IsZero()
}

func (s Observed) isHeld() bool {
	return s.HoldsRun && s.Now.Before(s.Due.Add(maxHold))
}

// startTime returns when the job of the due tick is to be created.
func (s Observed) startTime() time.Time {
	return s.Due.Add(s.Jitter)
}

func ignore(Observed) Decision { return decide.Idle() }

func scheduleInvalid(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonScheduleInvalid, "%s", s.Invalid)
}

func notDelegated(s Observed) Decision {
	return decide.Fail(s.Delegated.Reason, "%s", s.Delegated.Message)
}

func applicationGone(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonApplicationNotFound,
		"spec.applicationRef.name: there is no etcd %q in this namespace: no runs until there is one", s.Application)
}

// skipScaledToZero skips the runs of an etcd without members. They do not count as missed, because the data cannot have
// changed.
func skipScaledToZero(s Observed) Decision {
	return recordTick(s, backupsv1alpha1.ReasonClusterParked,
		"skipped: EtcdCluster %q is scaled to zero (spec.replicas is 0)", s.Application)
}

func recordScheduled(s Observed) Decision {
	return recordTick(s, backupsv1alpha1.ReasonScheduled, "BackupJob %q", s.Job)
}

func skipNameTaken(s Observed) Decision {
	return recordTick(s, backupsv1alpha1.ReasonRunSkipped,
		"skipped: BackupJob %q has this run's name but does not belong to this Plan: delete it", s.Job)
}

func awaitJitter(s Observed) Decision {
	return announce(s.Due, s.startTime().Sub(s.Now))
}

func awaitEarlierRun(s Observed) Decision {
	deadline := s.Due.Add(maxHold)
	return decide.Succeed(backupsv1alpha1.ReasonScheduled,
		"the run of %s waits for %s, and is skipped at %s", text.Time(s.Due), s.Active, text.Time(deadline)).
		Requeue(min(holdPollInterval, deadline.Sub(s.Now))).
		With(Run{Next: s.Due})
}

func skipWhileActive(s Observed) Decision {
	return recordTick(s, backupsv1alpha1.ReasonRunSkipped, "skipped: %s is still in progress", s.Active)
}

func startRun(s Observed) Decision {
	return recordScheduled(s).WithAction(action{Name: "CreateJob", Do: (*reconcileContext).createJob})
}

func recordMissed(s Observed) Decision {
	d := recordTick(s, backupsv1alpha1.ReasonRunMissed,
		"the run of %s could not be started in time and is not retried", text.Time(s.Missed))
	if s.LastError != "" {
		d.Detail.Message += ": " + s.LastError
	}
	return d
}

// recordTick records the outcome of the due tick, and waits for the next tick. If no tick is due, the outcome applies
// to all ticks until now.
func recordTick(s Observed, reason, format string, args ...any) Decision {
	run := Run{Tick: s.Due, Next: s.Next, Reason: reason, Message: fmt.Sprintf(format, args...)}
	if s.Due.IsZero() {
		run.Tick = s.Now
	}
	return awaitNextTick(s).With(run)
}

func awaitNextTick(s Observed) Decision {
	return announce(s.Next, s.Next.Sub(s.Now))
}

// announce reports the Plan as ready, with the time of its next run.
func announce(next time.Time, requeueAfter time.Duration) Decision {
	return decide.Succeed(backupsv1alpha1.ReasonScheduled, "next run at %s", text.Time(next)).
		Requeue(requeueAfter).
		With(Run{Next: next})
}

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=create
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/finalizers,verbs=update

// createJob creates the job for the due tick. If a job of that name already exists, the reconcile is repeated to find
// out whether it belongs to the Plan.
func (rc *reconcileContext) createJob(ctx context.Context) error {
	name := rc.state.Job
	err := rc.Create(ctx, cron.NewJob(rc.plan, name))
	switch {
	case err == nil:
		return nil
	case apierrors.IsAlreadyExists(err):
		return fault.Conflictf(backupsv1alpha1.ReasonScheduled, "BackupJob %q: %w", name, err)
	case isPermanentRefusal(err):
		return fault.Terminalf(backupsv1alpha1.ReasonFailed, "the API server refuses BackupJob %q: %w", name, err)
	default:
		return fmt.Errorf("create BackupJob %q: %w", name, err)
	}
}

// isPermanentRefusal reports whether the API server would refuse the same job again.
func isPermanentRefusal(err error) bool {
	invalid := apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
	return invalid || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
}
