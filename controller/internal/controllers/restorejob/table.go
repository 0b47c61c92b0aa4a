package restorejob

import (
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/finish"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/prepare"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Table is what a RestoreJob goes through.
var Table = statemachine.Table[state.Observed, *world.World, state.OutcomeFacts]{
	{Name: "ended", When: state.Terminal, Rules: finish.EndedRows},
	{Name: "leaving", Rules: finish.LeavingRows},
	{Name: "waking", When: state.Decided, Rules: live.WakeRows},
	{Name: "decided", When: state.Decided, Rules: finish.DecidedRows},
	{Name: "untouched", When: prepare.Untouched, Rules: prepare.UntouchedRows},
	{Name: "before anything is changed", When: state.Reversible, Rules: slices.Concat(live.LimitRows, prepare.ReversibleRows, prepare.SafetyRows)},
	{Name: "into the running etcd", When: live.Applies, Rules: slices.Concat(live.StopRows, prepare.FinalSafetyRows, live.WriteRows)},
	{Name: "before the deletion", When: state.Reversible, Rules: slices.Concat(
		prepare.SuspensionRows, prepare.VolumeRows, live.HalfRestoredRows, prepare.PointRows,
	)},
	{Name: "with the intent to delete", Rules: replace.DeletedRows},
}

// Decide is the decision of the table.
func Decide(s state.Observed) step.Decision {
	d := Table.Decide(s)
	if d.Verb == statemachine.Fail {
		d.Message += s.LostNote()
	}
	return d
}

// Failure is an error of a step, classified.
type Failure struct {
	Terminal bool // it never heals by waiting
	Conflict bool // the world changed: look again
	Reason   string
	Message  string
}

// Overcome decides what a failed step comes to. An error that may heal is waited out until the deadline. What has to be undone is undone: steps after the
// outcome is decided are tried without end, since giving up on them would leave a release suspended; and from the first write into a running etcd on only the deadline
// ends it, as whatever is in the way may be put right until then, and half a state is worse than either.
func Overcome(s state.Observed, d step.Decision, f Failure) (step.Decision, bool) {
	if f.Conflict || state.Decided(s) || state.Terminal(s) || state.WritingBack(s) || (!f.Terminal && !givesUp(s, d.Action.Name)) {
		return step.Decision{}, false
	}
	var end step.Decision
	switch {
	case s.Checkpoint == nil:
		end = step.Fail(f.Reason, "%s", f.Message)
	case state.Reversible(s):
		end = step.Undone(f.Reason, "%s: %s", f.Message, s.AsItWas())
	case s.RollingBack():
		end = step.Conclude(replace.RollbackEnd(s, f.Message))
	default:
		o := state.OutcomeFacts{Reason: f.Reason, Resume: s.Latched(), Keep: !s.Latched()}
		o.Message = f.Message
		if !o.Resume {
			o.Message = fmt.Sprintf("%s. %s", f.Message, state.Remedy(s))
		}
		end = step.Conclude(o)
	}
	end.Rule = d.Rule
	return end, true
}

// lateTries is how long a step that has its turn only after the deadline is tried again.
const lateTries = 10 * time.Minute

// givesUp tells that an error that may heal is not waited out any longer. Saving how or when the restore ends, or that it rolls back, is tried without end: the error
// would keep anything else from being recorded as well. After the deletion, what protects and brings back the cluster may begin at or after the deadline, and
// one error must not cost the data.
func givesUp(s state.Observed, deed string) bool {
	if !s.Expired() {
		return false
	}
	switch deed {
	case step.ActionConclude.Name, replace.ActionRollBack.Name, replace.ActionExtend.Name:
		return false
	case step.ActionFence.Name, step.ActionSuspend.Name, replace.ActionRecreate.Name, step.ActionOwn.Name:
		return state.Reversible(s) || s.Checkpoint == nil || !s.Now.Before(s.Deadline().Add(lateTries))
	}
	return true
}
