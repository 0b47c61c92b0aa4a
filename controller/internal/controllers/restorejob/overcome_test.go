package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func TestOvercome(t *testing.T) {
	lost := actionError{Reason: backupsv1alpha1.ReasonDeadlineExceeded, Message: "no route"}
	never := actionError{Terminal: true, Reason: backupsv1alpha1.ReasonRecreateRefused, Message: "invalid"}
	record := statemachine.Action[*reconcileContext]{Name: actionRecordOutcome.Name}
	resume, keep := detail{Outcome: state.Outcome{Resume: true}}, detail{Outcome: state.Outcome{Keep: true}}
	late := func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }
	for _, c := range []struct {
		name    string
		seen    state.Observed
		failure actionError
		over    bool
		want    decision
	}{
		{"it may heal", captured(), lost, false, decision{}},
		{"a conflict is no failure", with(captured(), late), actionError{Conflict: true, Terminal: true}, false, decision{}},
		{"the outcome is carried out without end", with(ended3(good), late), never, false, decision{}},
		{"what began to write goes on until the deadline", writing(), never, false, decision{}},
		{"nothing to undo", started(), never, true, decision{Verb: statemachine.Fail}},
		{"C26 undone", captured(), never, true, decision{Verb: statemachine.Persist, Action: record, Detail: resume}},
		{"C26 undone at the deadline", with(captured(), late), lost, true, decision{Verb: statemachine.Persist, Action: record, Detail: resume}},
		{"C26 deleted and not recreated", gone(), never, true, decision{Verb: statemachine.Persist, Action: record, Detail: keep}},
		{"C26 recreated", whole3(), never, true, decision{Verb: statemachine.Persist, Action: record, Detail: resume}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, over := decideOnError(c.seen, decision{Rule: "Capture"}, c.failure)
			require.Equal(t, c.over, over)
			require.Equal(t, c.want.Verb, got.Verb)
			require.Equal(t, c.want.Action.Name, got.Action.Name)
			require.Equal(t, c.want.Detail.Resume, got.Detail.Resume)
			require.Equal(t, c.want.Detail.Keep, got.Detail.Keep)
			if over {
				require.Equal(t, c.failure.Reason, got.Reason)
				require.Contains(t, got.Message, c.failure.Message)
			}
		})
	}
}

func TestDeadlineIsFairToAClusterThatCameLate(t *testing.T) {
	s := whole3()
	require.Equal(t, s.Job.StartedAt.Add(time.Hour), s.Deadline())
	s.Cluster.CreatedAt = s.Job.StartedAt.Add(5 * time.Hour)
	s.Now = s.Cluster.CreatedAt
	require.Equal(t, s.Cluster.CreatedAt.Add(state.GraceAfterRecreate), s.Deadline())
	s.Checkpoint.Timeout = time.Minute
	require.Equal(t, s.Cluster.CreatedAt.Add(time.Minute), s.Deadline())
	require.False(t, with(s, func(s *state.Observed) { s.Job.StartedAt = time.Time{}; s.Now = now.Add(99 * time.Hour) }).Expired(), "no start, no deadline")
}
