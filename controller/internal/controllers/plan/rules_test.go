package plan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// due is a Plan with a tick that is due.
func due(edits ...func(*Observed)) Observed {
	s := Observed{
		Now:         noon.Add(time.Minute),
		Supported:   true,
		Application: "etcd",
		Due:         noon,
		Next:        noon.Add(time.Hour),
		Jitter:      10 * time.Second,
		Job:         "nightly-1",
	}
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

// example is a state and the expected decision. runReason is the reason that is recorded for the tick.
type example struct {
	name         string
	observed     Observed
	rule         string
	verb         statemachine.Verb
	reason       string
	runReason    string
	tick         time.Time
	requeueAfter time.Duration
	createsJob   bool
}

var examples = []example{
	{
		name: "an earlier run holds the due one",
		observed: due(func(s *Observed) {
			s.Active = `BackupJob "nightly-0"`
			s.HoldsRun = true
		}),
		rule:         "Held",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		requeueAfter: holdPollInterval,
	},
	{
		name:     "a plan that is being deleted",
		observed: due(func(s *Observed) { s.Deleting = true }),
		rule:     "Deleting",
		verb:     statemachine.Idle,
	},
	{
		name:     "a plan for another kind of application",
		observed: due(func(s *Observed) { s.Supported = false }),
		rule:     "OtherKind",
		verb:     statemachine.Idle,
	},
	{
		name:     "an invalid schedule",
		observed: due(func(s *Observed) { s.Invalid = "no" }),
		rule:     "ScheduleInvalid",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonScheduleInvalid,
	},
	{
		name: "the etcd is not shared",
		observed: due(func(s *Observed) {
			s.Delegated.Status = "False"
			s.Delegated.Reason = "EtcdNotShared"
		}),
		rule:   "NotDelegated",
		verb:   statemachine.Fail,
		reason: backupsv1alpha1.ReasonEtcdNotShared,
	},
	{
		name:     "the application is gone",
		observed: due(func(s *Observed) { s.Gone = true }),
		rule:     "ApplicationGone",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonApplicationNotFound,
	},
	{
		name:         "scaled to zero",
		observed:     due(func(s *Observed) { s.ScaledToZero = true }),
		rule:         "ScaledToZero",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		runReason:    backupsv1alpha1.ReasonClusterParked,
		tick:         noon,
		requeueAfter: 59 * time.Minute,
	},
	{
		name: "scaled to zero while the controller was down",
		observed: due(func(s *Observed) {
			s.ScaledToZero = true
			s.Due = time.Time{}
			s.Missed = noon
		}),
		rule:         "ScaledToZero",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		runReason:    backupsv1alpha1.ReasonClusterParked,
		tick:         noon.Add(time.Minute),
		requeueAfter: 59 * time.Minute,
	},
	{
		name: "scaled to zero after the job was created",
		observed: due(func(s *Observed) {
			s.ScaledToZero = true
			s.JobExists = true
		}),
		rule:         "JobExists",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		runReason:    backupsv1alpha1.ReasonScheduled,
		tick:         noon,
		requeueAfter: 59 * time.Minute,
	},
	{
		name: "scaled to zero between runs",
		observed: due(func(s *Observed) {
			s.ScaledToZero = true
			s.Due = time.Time{}
		}),
		rule:         "Idle",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		requeueAfter: 59 * time.Minute,
	},
	{
		name:         "the job is there already",
		observed:     due(func(s *Observed) { s.JobExists = true }),
		rule:         "JobExists",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		runReason:    backupsv1alpha1.ReasonScheduled,
		tick:         noon,
		requeueAfter: 59 * time.Minute,
	},
	{
		name:         "another job has the run's name",
		observed:     due(func(s *Observed) { s.NameTaken = true }),
		rule:         "NameTaken",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		runReason:    backupsv1alpha1.ReasonRunSkipped,
		tick:         noon,
		requeueAfter: 59 * time.Minute,
	},
	{
		name:         "Plans with the same schedule are spread",
		observed:     due(func(s *Observed) { s.Now = noon.Add(9 * time.Second) }),
		rule:         "Jitter",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		requeueAfter: time.Second,
	},
	{
		name:         "the previous run is in progress",
		observed:     due(func(s *Observed) { s.Active = "BackupJob \"x\"" }),
		rule:         "Skipped",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		runReason:    backupsv1alpha1.ReasonRunSkipped,
		tick:         noon,
		requeueAfter: 59 * time.Minute,
	},
	{
		name:         "due",
		observed:     due(),
		rule:         "Run",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		runReason:    backupsv1alpha1.ReasonScheduled,
		tick:         noon,
		requeueAfter: 59 * time.Minute,
		createsJob:   true,
	},
	{
		name: "missed",
		observed: due(func(s *Observed) {
			s.Due = time.Time{}
			s.Missed = noon.Add(-time.Hour)
		}),
		rule:         "Missed",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		runReason:    backupsv1alpha1.ReasonRunMissed,
		tick:         noon.Add(time.Minute),
		requeueAfter: 59 * time.Minute,
	},
	{
		name: "missed because of an error",
		observed: due(func(s *Observed) {
			s.Due = time.Time{}
			s.Missed = noon.Add(-time.Hour)
			s.LastError = "forbidden"
		}),
		rule:         "Missed",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		runReason:    backupsv1alpha1.ReasonRunMissed,
		tick:         noon.Add(time.Minute),
		requeueAfter: 59 * time.Minute,
	},
	{
		name:         "nothing due",
		observed:     due(func(s *Observed) { s.Due = time.Time{} }),
		rule:         "Idle",
		verb:         statemachine.Succeed,
		reason:       backupsv1alpha1.ReasonScheduled,
		requeueAfter: 59 * time.Minute,
	},
	{
		name:         "no rule applies",
		observed:     Observed{Supported: true},
		rule:         "",
		verb:         statemachine.Wait,
		reason:       statemachine.ReasonInternalError,
		requeueAfter: time.Minute,
	},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.observed)
			require.Equal(t, e.rule, d.Rule)
			require.Equal(t, e.verb, d.Verb)
			require.Equal(t, e.reason, d.Reason)
			require.Equal(t, e.runReason, d.Detail.Reason)
			require.Equal(t, e.tick, d.Detail.Tick)
			require.Equal(t, e.requeueAfter, d.RequeueAfter)
			require.Equal(t, e.createsJob, d.Action.Do != nil)
		})
	}
}

func TestEveryRuleHasAnExampleAndIsDocumented(t *testing.T) {
	page := tabletest.Page(t, Table)
	covered := map[string]bool{}
	for _, e := range examples {
		covered[e.rule] = true
		if e.rule != "" {
			require.Contains(t, page, e.runReason)
		}
	}
	for _, name := range Table.Names() {
		require.True(t, covered[name], name)
	}
}
