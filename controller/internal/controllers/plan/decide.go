package plan

import (
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Observed is everything that a decision rests on: facts about one Plan at one moment.
type Observed struct {
	Now         time.Time
	Deleting    bool
	Ours        bool   // its application is an Etcd of apps.cozystack.io
	Schedule    string // what is wrong with the schedule; empty: nothing
	Application string // the application's name
	Gone        bool   // neither a cluster nor a release of that name is there
	Parked      bool   // its cluster shall have no members for now
	Next        time.Time
	Due         time.Time     // the tick to run now; zero: none
	Missed      time.Time     // the first tick that was missed; zero: none
	Trouble     string        // the error that the last pass ended with; empty: none
	Jitter      time.Duration // delay of the due tick
	Job         string        // name of the job of the due tick
	JobExists   bool
	Taken       bool   // a job of that name is not a run of this plan
	Active      string // a run that is under way, named by kind and name
}

// Run is how a tick was dealt with; no tick up to it is run any more. Zero: none was.
type Run struct {
	Tick            time.Time
	Reason, Message string
}

type (
	// Decision is what to do next. Ready is True while the Plan makes its runs, whatever became of one.
	Decision = statemachine.Decision[*reconcileContext, Run]
	// Row is one state of a Plan.
	Row = statemachine.Rule[Observed, *reconcileContext, Run]
)

// Table is what a Plan goes through.
var Table = statemachine.Table[Observed, *reconcileContext, Run]{
	{Name: "stopped", Rules: []Row{
		statemachine.On("Deleting", func(s Observed) bool { return s.Deleting }, rest),
		statemachine.On("Foreign", func(s Observed) bool { return !s.Ours }, rest),
		statemachine.On("ScheduleInvalid", func(s Observed) bool { return s.Schedule != "" }, scheduleInvalid),
		statemachine.On("ApplicationGone", func(s Observed) bool { return s.Gone }, applicationGone),
	}},
	{Name: "parked", When: func(s Observed) bool { return s.Parked && !s.JobExists }, Rules: []Row{
		statemachine.On("Parked", func(s Observed) bool { return !s.Due.IsZero() || !s.Missed.IsZero() }, parked),
	}},
	{Name: "due", When: func(s Observed) bool { return !s.Due.IsZero() }, Rules: []Row{
		statemachine.On("Made", func(s Observed) bool { return s.JobExists }, made),
		statemachine.On("Taken", func(s Observed) bool { return s.Taken }, taken),
		statemachine.On("Jitter", func(s Observed) bool { return s.Now.Before(s.Due.Add(s.Jitter)) }, jitter),
		statemachine.On("Skipped", func(s Observed) bool { return s.Active != "" }, skipped),
		statemachine.On("Run", func(s Observed) bool { return s.Job != "" }, run),
	}},
	{Name: "between runs", Rules: []Row{
		statemachine.On("Missed", func(s Observed) bool { return !s.Missed.IsZero() }, missed),
		statemachine.On("Idle", func(s Observed) bool { return !s.Next.IsZero() }, idle),
	}},
}

func rest(Observed) Decision { return Decision{Verb: statemachine.Idle} }

func scheduleInvalid(s Observed) Decision {
	return Decision{Verb: statemachine.Fail, Reason: backupsv1alpha1.ReasonScheduleInvalid, Message: s.Schedule}
}

func applicationGone(s Observed) Decision {
	return Decision{Verb: statemachine.Fail, Reason: backupsv1alpha1.ReasonApplicationNotFound,
		Message: fmt.Sprintf("spec.applicationRef.name: there is no etcd %q in this namespace: no runs until there is one", s.Application)}
}

// parked is no loss: nothing has changed since the cluster was parked.
func parked(s Observed) Decision {
	d := record(s, backupsv1alpha1.ReasonClusterParked, "skipped, as EtcdCluster %q is parked (spec.replicas is 0)", s.Application)
	if s.Due.IsZero() {
		d.Detail.Tick = s.Now
	}
	return d
}

func made(s Observed) Decision {
	return record(s, backupsv1alpha1.ReasonScheduled, "BackupJob %q", s.Job)
}

func taken(s Observed) Decision {
	return record(s, backupsv1alpha1.ReasonRunSkipped, "skipped, as BackupJob %q has the name of this run and is not of this Plan: delete it", s.Job)
}

func jitter(s Observed) Decision { return ready(s.Due, s.Due.Add(s.Jitter).Sub(s.Now)) }

func skipped(s Observed) Decision {
	return record(s, backupsv1alpha1.ReasonRunSkipped, "skipped, as %s is still under way", s.Active)
}

func run(s Observed) Decision {
	d := made(s)
	d.Action = statemachine.Action[*reconcileContext]{Name: "CreateJob", Do: (*reconcileContext).createJob}
	return d
}

func missed(s Observed) Decision {
	d := record(s, backupsv1alpha1.ReasonRunMissed, "the run of %s could not be started in time and is not made up for", s.Missed.UTC().Format(time.RFC3339))
	if s.Trouble != "" {
		d.Detail.Message += ": " + s.Trouble
	}
	d.Detail.Tick = s.Now
	return d
}

func idle(s Observed) Decision { return ready(s.Next, s.Next.Sub(s.Now)) }

// record notes how the due tick was dealt with, and waits for the next one.
func record(s Observed, reason, format string, args ...any) Decision {
	d := idle(s)
	d.Detail = Run{Tick: s.Due, Reason: reason, Message: fmt.Sprintf(format, args...)}
	return d
}

func ready(next time.Time, recheck time.Duration) Decision {
	return Decision{Verb: statemachine.Succeed, Reason: backupsv1alpha1.ReasonScheduled, Message: formatNextRun(next), RequeueAfter: recheck}
}
