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

// due is a plan whose tick has come.
func due() Observed {
	return Observed{Now: noon.Add(time.Minute), Ours: true, Application: "etcd", Next: noon.Add(time.Hour), Due: noon, Jitter: 10 * time.Second, Job: "nightly-1"}
}

func with(edits ...func(*Observed)) Observed {
	s := due()
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

// example is a state with what follows. Run is the reason that is recorded of the tick.
type example struct {
	name    string
	seen    Observed
	row     string
	verb    statemachine.Verb
	reason  string
	run     string
	tick    time.Time
	recheck time.Duration
}

var examples = []example{
	{"a plan that is being deleted", with(func(s *Observed) { s.Deleting = true }), "Deleting", statemachine.Idle, "", "", time.Time{}, 0},
	{"a plan for another kind of application", with(func(s *Observed) { s.Ours = false }), "Foreign", statemachine.Idle, "", "", time.Time{}, 0},
	{"C44 a schedule that is refused", with(func(s *Observed) { s.Schedule = "no" }), "ScheduleInvalid", statemachine.Fail, backupsv1alpha1.ReasonScheduleInvalid, "", time.Time{}, 0},
	{"C60 the application is gone", with(func(s *Observed) { s.Gone = true }), "ApplicationGone", statemachine.Fail, backupsv1alpha1.ReasonApplicationNotFound, "", time.Time{}, 0},
	{"C71 parked", with(func(s *Observed) { s.Parked = true }), "Parked", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, backupsv1alpha1.ReasonClusterParked, noon, 59 * time.Minute},
	{"C71 parked while nobody looked", with(func(s *Observed) { s.Parked, s.Due, s.Missed = true, time.Time{}, noon }), "Parked", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, backupsv1alpha1.ReasonClusterParked, noon.Add(time.Minute), 59 * time.Minute},
	{"C71 parked after its run was made", with(func(s *Observed) { s.Parked, s.JobExists = true, true }), "Made", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, backupsv1alpha1.ReasonScheduled, noon, 59 * time.Minute},
	{"C71 parked between runs", with(func(s *Observed) { s.Parked, s.Due = true, time.Time{} }), "Idle", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, "", time.Time{}, 59 * time.Minute},
	{"C61 the job is there already", with(func(s *Observed) { s.JobExists = true }), "Made", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, backupsv1alpha1.ReasonScheduled, noon, 59 * time.Minute},
	{"C61 the run's name is taken by somebody else", with(func(s *Observed) { s.Taken = true }), "Taken", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, backupsv1alpha1.ReasonRunSkipped, noon, 59 * time.Minute},
	{"C46 plans with one schedule keep apart", with(func(s *Observed) { s.Now = noon.Add(9 * time.Second) }), "Jitter", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, "", time.Time{}, time.Second},
	{"C46 the former run is under way", with(func(s *Observed) { s.Active = "BackupJob \"x\"" }), "Skipped", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, backupsv1alpha1.ReasonRunSkipped, noon, 59 * time.Minute},
	{"due", due(), "Run", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, backupsv1alpha1.ReasonScheduled, noon, 59 * time.Minute},
	{"missed", with(func(s *Observed) { s.Due, s.Missed = time.Time{}, noon.Add(-time.Hour) }), "Missed", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, backupsv1alpha1.ReasonRunMissed, noon.Add(time.Minute), 59 * time.Minute},
	{"missed for a reason", with(func(s *Observed) { s.Due, s.Missed, s.Trouble = time.Time{}, noon.Add(-time.Hour), "no right" }), "Missed", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, backupsv1alpha1.ReasonRunMissed, noon.Add(time.Minute), 59 * time.Minute},
	{"nothing due", with(func(s *Observed) { s.Due = time.Time{} }), "Idle", statemachine.Succeed, backupsv1alpha1.ReasonScheduled, "", time.Time{}, 59 * time.Minute},
	{"no fact, no action", Observed{Ours: true}, "", statemachine.Wait, statemachine.ReasonInternalError, "", time.Time{}, time.Minute},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.seen)
			require.Equal(t, e.row, d.Rule)
			require.Equal(t, e.verb, d.Verb)
			require.Equal(t, e.reason, d.Reason)
			require.Equal(t, e.run, d.Detail.Reason)
			require.Equal(t, e.tick, d.Detail.Tick)
			require.Equal(t, e.recheck, d.RequeueAfter)
			require.Equal(t, e.row == "Run", d.Action.Do != nil)
		})
	}
}

func TestEveryRowHasAnExampleAndAPlaceInTheStatesPage(t *testing.T) {
	page := tabletest.Page(t, Table)
	covered := map[string]bool{}
	for _, e := range examples {
		covered[e.row] = true
		if e.row != "" {
			require.Contains(t, page, e.run)
		}
	}
	for _, name := range Table.Names() {
		require.True(t, covered[name], name)
	}
}
