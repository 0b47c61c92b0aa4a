// Package defragment is the operation that gives the free pages of each member's database file back.
package defragment

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Operation defragments one member at a time, and verifies that its file has shrunk.
var Operation = handler.Handler{
	Did:           "were defragmented",
	RunsWhileFull: true,
	Admit:         admit,
	Current:       func(_ *handler.Context, m *handler.Member) bool { return m.Done },
	InPlace:       one,
	Awaits:        handler.Silence,
	Unmet:         (*handler.Context).DatabaseFull,
}

const (
	recheckBusy = 2 * time.Second
	// A file counts as defragmented if no more than minFree bytes, or one in freeShare, are free.
	minFree   = 1 << 20
	freeShare = 20

	growRemedy = "Raise spec.storage.size (chart value size), wait for the VolumeExpansion, and create another request"
)

// one starts the defragmentation of a member, or judges the one that an earlier reconcile started.
// etcd continues when the call times out, so a timeout says nothing about the result.
func one(ctx context.Context, w *handler.Context, m *handler.Member) error {
	if err := awaitIdle(ctx, w); err != nil {
		return err
	}
	if m.SizeBefore == 0 {
		if err := start(ctx, w, m); err != nil {
			return err
		}
	}
	after, err := status(ctx, w, m)
	if err != nil {
		return err
	}
	if free := after.DBSize - after.DBInUse; after.DBSize >= m.SizeBefore && free > max(minFree, after.DBSize/freeShare) {
		return fault.Terminalf(opsv1alpha1.ReasonNotDefragmented, "the database of member %s has not shrunk: it has %d bytes, of which %d "+
			"are free. The remaining members were not changed. The member's log has the cause. If it is \"no space left on device\": %s",
			m.Name, after.DBSize, free, growRemedy)
	}
	m.Done = true
	return nil
}

func status(ctx context.Context, w *handler.Context, m *handler.Member) (observed.Answer, error) {
	answer := w.Ask.AskRevisions(ctx, w.Whole, []string{m.Host()})[0]
	if answer.Error != "" {
		return answer, fmt.Errorf("read the database size of member %s: %s", m.Name, answer.Error)
	}
	return answer, nil
}

func start(ctx context.Context, w *handler.Context, m *handler.Member) error {
	target, err := w.Target(ctx, m)
	if err != nil {
		return err
	}
	err = w.Ask.Maintain(ctx, target, func(ctx context.Context, u etcd.Upkeep) error {
		err := u.Defragment(ctx)
		if err == nil || errors.Is(err, context.DeadlineExceeded) {
			m.SizeBefore = m.Answer.DBSize
		}
		return err
	})
	switch {
	case err == nil:
		return nil
	case m.SizeBefore != 0:
		return busy(m)
	case strings.Contains(err.Error(), "no space left on device"):
		return fault.Terminalf(opsv1alpha1.ReasonNotEnoughSpace, "the volume of member %s has no space for a copy of %d bytes (%w). "+
			"Its database and the remaining members were not changed. %s", m.Name, m.Answer.DBInUse, err, growRemedy)
	}
	return fmt.Errorf("defragment member %s: %w", m.Name, err)
}

// awaitIdle fails while any member is defragmenting, including one that another client or an earlier controller started.
func awaitIdle(ctx context.Context, w *handler.Context) error {
	for _, m := range w.Members {
		if !m.Answer.Responded() {
			continue // the quorum check counts it as unavailable
		}
		err := w.Maintain(ctx, m, func(ctx context.Context, c etcd.Maintenance) error { return c.AwaitIdle(ctx) })
		if errors.Is(err, context.DeadlineExceeded) {
			return busy(m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func busy(m *handler.Member) error {
	err := fault.Waitingf(opsv1alpha1.ReasonWaitingForMember, "member %s is busy, or still defragmenting", m.Name)
	return statemachine.NewBackoffError(err, time.Now().Add(recheckBusy))
}
