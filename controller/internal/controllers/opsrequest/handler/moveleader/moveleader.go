// Package moveleader is the operation that has another member lead.
package moveleader

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// Operation makes the member that spec.member names the leader.
var Operation = handler.Handler{
	Did:      "follow it, or lead as asked",
	Harmless: true,
	Admit: func(_ context.Context, w *handler.Context) (*handler.Refusal, error) {
		_, refusal := w.Chosen()
		return refusal, nil
	},
	Current: func(w *handler.Context, m *handler.Member) bool {
		heir := w.Named(w.Request.Spec.Member) // a member that is down follows when it is back
		return heir != nil && m.Answer.Leads == (m == heir)
	},
	Awaits: func(w *handler.Context, _ *handler.Member) string {
		heir, leader := w.Named(w.Request.Spec.Member), leaderOf(w)
		switch {
		case heir == nil:
			return "the member that is to lead is gone"
		case leader == nil:
			return "no member leads now"
		}
		return w.Trouble(heir)
	},
	InPlace: func(ctx context.Context, w *handler.Context, _ *handler.Member) error {
		return w.MoveLeader(ctx, leaderOf(w), w.Named(w.Request.Spec.Member))
	},
}

func leaderOf(w *handler.Context) *handler.Member {
	for _, m := range w.Members {
		if m.Answer.Leads {
			return m
		}
	}
	return nil
}
