// Package inplace implements the requests that change a running cluster without restarting its members.
package inplace

import (
	"context"
	"errors"
	"fmt"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// Compact compacts to spec.revision, or to the revision at the start of the request. The call to the first member compacts all of them.
// The calls to the others wait until they have deleted the old revisions.
var Compact = handler.Handler{
	Outcome: "were compacted",
	Impact:  handler.Online,
	Admit: func(_ context.Context, h *handler.Context) (*handler.Refusal, error) {
		if now := highestRevision(h); h.Request.Spec.Revision > now {
			return handler.Refuse(opsv1alpha1.ReasonRevisionAhead, "spec.revision is %d, and etcd is at %d", h.Request.Spec.Revision, now), nil
		}
		return h.Corruption(), nil
	},
	OnStart: func(h *handler.Context, s *opsv1alpha1.EtcdOpsRequestStatus) {
		if s.Revision = h.Request.Spec.Revision; s.Revision == 0 {
			s.Revision = highestRevision(h)
		}
	},
	Current:    func(_ *handler.Context, m *handler.Member) bool { return m.Done },
	Apply:      compactMember,
	WaitingFor: handler.Unresponsive,
}

func highestRevision(h *handler.Context) int64 {
	var highest int64
	for _, m := range h.Members {
		highest = max(highest, m.Answer.Revision)
	}
	return highest
}

func compactMember(ctx context.Context, h *handler.Context, m *handler.Member) error {
	target, err := h.Target(ctx, m)
	if err == nil {
		err = h.MemberClient.WithBackend(ctx, target, func(ctx context.Context, u etcd.Backend) error {
			return u.AwaitCompaction(ctx, h.Request.Status.Revision)
		})
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForMember, "member %s is still deleting old revisions", m.Name)
	}
	if m.Done = err == nil; m.Done {
		actionlog.Log(ctx, actionlog.Compact, actionlog.Member(target.Host),
			fmt.Sprintf("compacted member %s to revision %d", m.Name, h.Request.Status.Revision))
	}
	return err
}
