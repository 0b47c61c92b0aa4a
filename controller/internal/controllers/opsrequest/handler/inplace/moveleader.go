package inplace

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// MoveLeader transfers the leadership to the member that spec.member names.
var MoveLeader = handler.Handler{
	Outcome:    "lead or follow as requested",
	Impact:     handler.Online,
	Admit:      admitLeaderMove,
	Current:    hasRequestedRole,
	WaitingFor: leaderMoveWaitReason,
	Apply:      moveLeader,
}

func admitLeaderMove(_ context.Context, h *handler.Context) (*handler.Refusal, error) {
	_, refusal := h.RequestedMember()
	return refusal, nil
}

// hasRequestedRole is true for the requested leader once it leads, and for any other member while it does not lead. So
// another member that is down needs no change: it follows when it is back.
func hasRequestedRole(h *handler.Context, m *handler.Member) bool {
	successor := h.Member(h.Request.Spec.Member)
	if successor == nil {
		return false
	}
	shouldLead := m == successor
	return m.Answer.IsLeader == shouldLead
}

func leaderMoveWaitReason(h *handler.Context, _ *handler.Member) string {
	successor := h.Member(h.Request.Spec.Member)
	if successor == nil {
		return "the requested leader no longer exists"
	}
	if leaderOf(h) == nil {
		return "the cluster has no leader"
	}
	return h.Problem(successor)
}

func moveLeader(ctx context.Context, h *handler.Context, _ *handler.Member) error {
	return h.MoveLeader(ctx, leaderOf(h), h.Member(h.Request.Spec.Member))
}

func leaderOf(h *handler.Context) *handler.Member {
	return h.FindMember(func(m *handler.Member) bool { return m.Answer.IsLeader })
}
