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

// Compact compacts to spec.revision, or to the revision at the start of the request. The call to the first member
// compacts all members. The calls to the other members only wait until each has deleted its old revisions.
var Compact = handler.Handler{
	Outcome:    "were compacted",
	Impact:     handler.Online,
	Admit:      admitCompaction,
	OnStart:    recordCompactionRevision,
	Current:    markedDone,
	Apply:      compactMember,
	WaitingFor: handler.Unresponsive,
}

// markedDone is Handler.Current for a change whose result cannot be observed. The handler's Apply has to set m.Done.
func markedDone(_ *handler.Context, m *handler.Member) bool {
	return m.Done
}

func admitCompaction(_ context.Context, h *handler.Context) (*handler.Refusal, error) {
	if current := highestRevision(h); h.Request.Spec.Revision > current {
		return handler.Refuse(opsv1alpha1.ReasonRevisionAhead,
			"spec.revision is %d, and etcd is at %d", h.Request.Spec.Revision, current), nil
	}
	return h.Corruption(), nil // This is a refusal while a CORRUPT alarm is active, and nil otherwise.
}

// recordCompactionRevision stores the target in the status, so that all members are compacted to the same revision.
func recordCompactionRevision(h *handler.Context, status *opsv1alpha1.EtcdOpsRequestStatus) {
	status.Revision = h.Request.Spec.Revision
	if status.Revision == 0 {
		status.Revision = highestRevision(h)
	}
}

func highestRevision(h *handler.Context) int64 {
	var highest int64
	for _, m := range h.Members {
		highest = max(highest, m.Answer.Revision)
	}
	return highest
}

// compactMember marks the member as done once it has deleted its old revisions. If the call times out, a later
// reconcile repeats it.
func compactMember(ctx context.Context, h *handler.Context, m *handler.Member) error {
	err := awaitCompaction(ctx, h, m)
	if errors.Is(err, context.DeadlineExceeded) {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForMember, "member %s is still deleting old revisions", m.Name)
	}
	if err != nil {
		return err
	}

	m.Done = true
	return nil
}

func awaitCompaction(ctx context.Context, h *handler.Context, m *handler.Member) error {
	target, err := h.Target(ctx, m)
	if err != nil {
		return err
	}

	revision := h.Request.Status.Revision
	err = h.MemberClient.WithBackend(ctx, target, func(ctx context.Context, backend etcd.Backend) error {
		return backend.AwaitCompaction(ctx, revision)
	})
	if err != nil {
		return err
	}

	actionlog.Log(ctx, actionlog.Compact, actionlog.Member(target.Host),
		fmt.Sprintf("compacted member %s to revision %d", m.Name, revision))
	return nil
}
