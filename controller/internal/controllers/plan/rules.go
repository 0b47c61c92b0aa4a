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
)

// Observed is the state of one Plan.
type Observed struct {
	Now          time.Time
	Deleting     bool
	Supported    bool   // the application is an Etcd of apps.cozystack.io, or Delegated is set
	Invalid      string // why the schedule or the Plan's name is invalid
	Application  string // the application's name
	Gone         bool   // the application has no EtcdCluster and no HelmRelease
	ScaledToZero bool
	Next         time.Time
	Due          time.Time     // the tick to run now, or zero
	Missed       time.Time     // the first missed tick, or zero
	LastError    string        // the error of the previous reconcile
	Jitter       time.Duration // delay of the due tick
	Job          string        // name of the due tick's job
	JobExists    bool
	NameTaken    bool   // an unrelated job has that name
	Active       string // kind and name of a backup or restore in progress
	// Delegated is that condition of a Kubernetes application's Plan.
	Delegated metav1.Condition
}

// Run is the outcome of a tick, for the LastRun condition, and the tick to announce in NextRun. A zero Tick leaves LastRun unchanged.
type Run struct {
	Tick, Next      time.Time
	Reason, Message string
}

type (
	// Decision is what to do next. Ready is True while the Plan schedules runs, even if one was skipped or missed.
	Decision = statemachine.Decision[*reconcileContext, Run]
	rule     = statemachine.Rule[Observed, *reconcileContext, Run]
)

var decide statemachine.Decider[*reconcileContext, Run]

// Table is the state machine of a Plan.
var Table = statemachine.Table[Observed, *reconcileContext, Run]{
	{Name: "stopped", Rules: []rule{
		statemachine.On("Deleting", func(s Observed) bool { return s.Deleting }, ignore),
		statemachine.On("OtherKind", func(s Observed) bool { return !s.Supported }, ignore),
		statemachine.On("ScheduleInvalid", func(s Observed) bool { return s.Invalid != "" }, func(s Observed) Decision {
			return decide.Fail(backupsv1alpha1.ReasonScheduleInvalid, "%s", s.Invalid)
		}),
		statemachine.On("NotDelegated", func(s Observed) bool { return s.Delegated.Status == metav1.ConditionFalse }, func(s Observed) Decision {
			return decide.Fail(s.Delegated.Reason, "%s", s.Delegated.Message)
		}),
		statemachine.On("ApplicationGone", func(s Observed) bool { return s.Gone }, func(s Observed) Decision {
			return decide.Fail(backupsv1alpha1.ReasonApplicationNotFound,
				"spec.applicationRef.name: there is no etcd %q in this namespace: no runs until there is one", s.Application)
		}),
	}},
	// These runs do not count as missed, because the data cannot have changed.
	{Name: "scaled to zero", When: func(s Observed) bool { return s.ScaledToZero && !s.JobExists }, Rules: []rule{
		statemachine.On("ScaledToZero", func(s Observed) bool { return !s.Due.IsZero() || !s.Missed.IsZero() }, func(s Observed) Decision {
			return handled(s, backupsv1alpha1.ReasonClusterParked, "skipped: EtcdCluster %q is scaled to zero (spec.replicas is 0)", s.Application)
		}),
	}},
	{Name: "due", When: func(s Observed) bool { return !s.Due.IsZero() }, Rules: []rule{
		statemachine.On("JobExists", func(s Observed) bool { return s.JobExists }, scheduled),
		statemachine.On("NameTaken", func(s Observed) bool { return s.NameTaken }, func(s Observed) Decision {
			return handled(s, backupsv1alpha1.ReasonRunSkipped,
				"skipped: BackupJob %q has this run's name but does not belong to this Plan: delete it", s.Job)
		}),
		statemachine.On("Jitter", func(s Observed) bool { return s.Now.Before(s.Due.Add(s.Jitter)) }, func(s Observed) Decision {
			return ready(s.Due, s.Due.Add(s.Jitter).Sub(s.Now))
		}),
		statemachine.On("Skipped", func(s Observed) bool { return s.Active != "" }, func(s Observed) Decision {
			return handled(s, backupsv1alpha1.ReasonRunSkipped, "skipped: %s is still in progress", s.Active)
		}),
		statemachine.On("Run", func(s Observed) bool { return s.Job != "" }, func(s Observed) Decision {
			return scheduled(s).WithAction(statemachine.Action[*reconcileContext]{Name: "CreateJob", Do: (*reconcileContext).createJob})
		}),
	}},
	{Name: "between runs", Rules: []rule{
		statemachine.On("Missed", func(s Observed) bool { return !s.Missed.IsZero() }, func(s Observed) Decision {
			d := handled(s, backupsv1alpha1.ReasonRunMissed,
				"the run of %s could not be started in time and is not retried", s.Missed.UTC().Format(time.RFC3339))
			if s.LastError != "" {
				d.Detail.Message += ": " + s.LastError
			}
			return d
		}),
		statemachine.On("Idle", func(s Observed) bool { return !s.Next.IsZero() }, awaitNext),
	}},
}

func ignore(Observed) Decision { return decide.Idle() }

func scheduled(s Observed) Decision {
	return handled(s, backupsv1alpha1.ReasonScheduled, "BackupJob %q", s.Job)
}

// handled records the outcome of the due tick, or of all ticks until now if none is due, and waits for the next one.
func handled(s Observed, reason, format string, args ...any) Decision {
	run := Run{Tick: s.Due, Next: s.Next, Reason: reason, Message: fmt.Sprintf(format, args...)}
	if s.Due.IsZero() {
		run.Tick = s.Now
	}
	return awaitNext(s).With(run)
}

func awaitNext(s Observed) Decision { return ready(s.Next, s.Next.Sub(s.Now)) }

func ready(next time.Time, requeueAfter time.Duration) Decision {
	return decide.Succeed(backupsv1alpha1.ReasonScheduled, "next run at %s", next.UTC().Format(time.RFC3339)).
		Requeue(requeueAfter).With(Run{Next: next})
}

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=create
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/finalizers,verbs=update

// createJob creates the job for the due tick. If it already exists, the reconcile is repeated to find out whose it is.
func (p *reconcileContext) createJob(ctx context.Context) error {
	err := p.Create(ctx, cron.NewJob(p.plan, p.state.Job))
	switch {
	case err == nil:
		return nil
	case apierrors.IsAlreadyExists(err):
		return fault.Conflictf(backupsv1alpha1.ReasonScheduled, "BackupJob %q: %w", p.state.Job, err)
	case apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return fault.Terminalf(backupsv1alpha1.ReasonFailed, "the API server refuses BackupJob %q: %w", p.state.Job, err)
	default:
		return fmt.Errorf("create BackupJob %q: %w", p.state.Job, err)
	}
}
