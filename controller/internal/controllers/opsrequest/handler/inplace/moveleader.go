package inplace

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// MoveLeader makes the member that spec.member names the leader.
var MoveLeader = handler.Handler{
	Outcome: "lead or follow as requested",
	Impact:  handler.Online,
	Admit: func(_ context.Context, h *handler.Context) (*handler.Refusal, error) {
		_, refusal := h.RequestedMember()
		return refusal, nil
	},
	Current: func(h *handler.Context, m *handler.Member) bool {
		successor := h.Member(h.Request.Spec.Member) // a member that is down follows when it is back
		return successor != nil && m.Answer.IsLeader == (m == successor)
	},
	WaitingFor: func(h *handler.Context, _ *handler.Member) string {
		successor, leader := h.Member(h.Request.Spec.Member), leaderOf(h)
		switch {
		case successor == nil:
			return "the requested leader no longer exists"
		case leader == nil:
			return "the cluster has no leader"
		}
		return h.Problem(successor)
	},
	Apply: func(ctx context.Context, h *handler.Context, _ *handler.Member) error {
		return h.MoveLeader(ctx, leaderOf(h), h.Member(h.Request.Spec.Member))
	},
}

func leaderOf(h *handler.Context) *handler.Member {
	return h.FindMember(func(m *handler.Member) bool { return m.Answer.IsLeader })
}
