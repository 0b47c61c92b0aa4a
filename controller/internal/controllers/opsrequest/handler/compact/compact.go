// Package compact is the operation that has etcd forget old revisions.
package compact

import (
	"context"
	"errors"
	"fmt"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// Operation compacts to spec.revision, else to the revision at its start. The first member does it for all; with the others it waits until they have deleted what is old.
var Operation = handler.Handler{
	Did:      "have forgotten older revisions",
	Harmless: true,
	Admit: func(_ context.Context, w *handler.Context) (*handler.Refusal, error) {
		if now := revision(w); w.Request.Spec.Revision > now {
			return &handler.Refusal{Reason: opsv1alpha1.ReasonRevisionAhead, Message: fmt.Sprintf("spec.revision is %d, and etcd is at %d", w.Request.Spec.Revision, now)}, nil
		}
		return w.Corruption(), nil
	},
	Begins: func(w *handler.Context, s *opsv1alpha1.EtcdOpsRequestStatus) {
		if s.Revision = w.Request.Spec.Revision; s.Revision == 0 {
			s.Revision = revision(w)
		}
	},
	Current: func(_ *handler.Context, m *handler.Member) bool { return m.Done },
	InPlace: one,
	Awaits:  handler.Silence,
}

func revision(w *handler.Context) int64 {
	var highest int64
	for _, m := range w.Members {
		highest = max(highest, m.Answer.Revision)
	}
	return highest
}

func one(ctx context.Context, w *handler.Context, m *handler.Member) error {
	target, err := w.Target(ctx, m)
	if err == nil {
		err = w.Ask.Maintain(ctx, target, func(ctx context.Context, u etcd.Upkeep) error {
			return u.AwaitCompaction(ctx, w.Request.Status.Revision)
		})
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForMember, "member %s still deletes what is old", m.Name)
	}
	m.Done = err == nil
	return err
}
