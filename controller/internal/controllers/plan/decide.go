package plan

import (
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
)

// Seen is everything that a decision rests on: facts about one Plan at one moment.
type Seen struct {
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
	Decision = engine.Decision[*pass, Run]
	// Row is one state of a Plan.
	Row = engine.Row[Seen, *pass, Run]
)

// Table is what a Plan goes through.
var Table = engine.Table[Seen, *pass, Run]{
	{Name: "stopped", Rows: []Row{
		engine.On("Deleting", func(s Seen) bool { return s.Deleting }, rest),
		engine.On("Foreign", func(s Seen) bool { return !s.Ours }, rest),
		engine.On("ScheduleInvalid", func(s Seen) bool { return s.Schedule != "" }, scheduleInvalid),
		engine.On("ApplicationGone", func(s Seen) bool { return s.Gone }, applicationGone),
	}},
	{Name: "parked", When: func(s Seen) bool { return s.Parked && !s.JobExists }, Rows: []Row{
		engine.On("Parked", func(s Seen) bool { return !s.Due.IsZero() || !s.Missed.IsZero() }, parked),
	}},
	{Name: "due", When: func(s Seen) bool { return !s.Due.IsZero() }, Rows: []Row{
		engine.On("Made", func(s Seen) bool { return s.JobExists }, made),
		engine.On("Taken", func(s Seen) bool { return s.Taken }, taken),
		engine.On("Jitter", func(s Seen) bool { return s.Now.Before(s.Due.Add(s.Jitter)) }, jitter),
		engine.On("Skipped", func(s Seen) bool { return s.Active != "" }, skipped),
		engine.On("Run", func(s Seen) bool { return s.Job != "" }, run),
	}},
	{Name: "between runs", Rows: []Row{
		engine.On("Missed", func(s Seen) bool { return !s.Missed.IsZero() }, missed),
		engine.On("Idle", func(s Seen) bool { return !s.Next.IsZero() }, idle),
	}},
}

func rest(Seen) Decision { return Decision{Verb: engine.Rest} }

func scheduleInvalid(s Seen) Decision {
	return Decision{Verb: engine.Fail, Reason: backupsv1alpha1.ReasonScheduleInvalid, Message: s.Schedule}
}

func applicationGone(s Seen) Decision {
	return Decision{Verb: engine.Fail, Reason: backupsv1alpha1.ReasonApplicationNotFound,
		Message: fmt.Sprintf("spec.applicationRef.name: there is no etcd %q in this namespace: no runs until there is one", s.Application)}
}

// parked is no loss: nothing has changed since the cluster was parked.
func parked(s Seen) Decision {
	d := record(s, backupsv1alpha1.ReasonClusterParked, "skipped, as EtcdCluster %q is parked (spec.replicas is 0)", s.Application)
	if s.Due.IsZero() {
		d.Detail.Tick = s.Now
	}
	return d
}

func made(s Seen) Decision { return record(s, backupsv1alpha1.ReasonScheduled, "BackupJob %q", s.Job) }

func taken(s Seen) Decision {
	return record(s, backupsv1alpha1.ReasonRunSkipped, "skipped, as BackupJob %q has the name of this run and is not of this Plan: delete it", s.Job)
}

func jitter(s Seen) Decision { return ready(s.Due, s.Due.Add(s.Jitter).Sub(s.Now)) }

func skipped(s Seen) Decision {
	return record(s, backupsv1alpha1.ReasonRunSkipped, "skipped, as %s is still under way", s.Active)
}

func run(s Seen) Decision {
	d := made(s)
	d.Deed = engine.Deed[*pass]{Name: "CreateJob", Do: (*pass).createJob}
	return d
}

func missed(s Seen) Decision {
	d := record(s, backupsv1alpha1.ReasonRunMissed, "the run of %s could not be started in time and is not made up for", s.Missed.UTC().Format(time.RFC3339))
	if s.Trouble != "" {
		d.Detail.Message += ": " + s.Trouble
	}
	d.Detail.Tick = s.Now
	return d
}

func idle(s Seen) Decision { return ready(s.Next, s.Next.Sub(s.Now)) }

// record notes how the due tick was dealt with, and waits for the next one.
func record(s Seen, reason, format string, args ...any) Decision {
	d := idle(s)
	d.Detail = Run{Tick: s.Due, Reason: reason, Message: fmt.Sprintf(format, args...)}
	return d
}

func ready(next time.Time, recheck time.Duration) Decision {
	return Decision{Verb: engine.Succeed, Reason: backupsv1alpha1.ReasonScheduled, Message: nextRun(next), Recheck: recheck}
}

// nextRunFormat is what Ready says while all is well.
const nextRunFormat = "next run at " + time.RFC3339

func nextRun(t time.Time) string { return t.UTC().Format(nextRunFormat) }
