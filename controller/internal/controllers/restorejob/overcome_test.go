package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func TestOvercome(t *testing.T) {
	lost := Failure{Reason: backupsv1alpha1.ReasonDeadlineExceeded, Message: "no route"}
	never := Failure{Terminal: true, Reason: backupsv1alpha1.ReasonRecreateRefused, Message: "invalid"}
	late := func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }
	for _, c := range []struct {
		name    string
		seen    state.Observed
		failure Failure
		over    bool
		want    step.Decision
	}{
		{"it may heal", captured(), lost, false, step.Decision{}},
		{"a conflict is no failure", with(captured(), late), Failure{Conflict: true, Terminal: true}, false, step.Decision{}},
		{"the outcome is carried out without end", with(ended3(good), late), never, false, step.Decision{}},
		{"what began to write goes on until the deadline", writing(), never, false, step.Decision{}},
		{"nothing to undo", started(), never, true, step.Decision{Verb: statemachine.Fail}},
		{"C26 undone", captured(), never, true, step.Decision{Verb: statemachine.Persist, Action: step.ActionConclude, Detail: state.OutcomeFacts{Resume: true}}},
		{"C26 undone at the deadline", with(captured(), late), lost, true, step.Decision{Verb: statemachine.Persist, Action: step.ActionConclude, Detail: state.OutcomeFacts{Resume: true}}},
		{"C26 deleted and not recreated", gone(), never, true, step.Decision{Verb: statemachine.Persist, Action: step.ActionConclude, Detail: state.OutcomeFacts{Keep: true}}},
		{"C26 recreated", whole3(), never, true, step.Decision{Verb: statemachine.Persist, Action: step.ActionConclude, Detail: state.OutcomeFacts{Resume: true}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, over := Overcome(c.seen, step.Decision{Rule: "Capture"}, c.failure)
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
