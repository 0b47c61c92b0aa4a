package inplace

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Defragment defragments one member at a time, and verifies that its file has shrunk.
var Defragment = handler.Handler{
	Outcome:    "were defragmented",
	Impact:     handler.Pauses,
	WhenFull:   handler.FreesSpace,
	Admit:      admitDefragment,
	Current:    func(_ *handler.Context, m *handler.Member) bool { return m.Done },
	Apply:      defragmentMember,
	WaitingFor: handler.Unresponsive,
	Aborted:    outOfMemory,
}

const (
	recheckBusy = 2 * time.Second
	// A file counts as defragmented if no more than minFree bytes, or one in freeShare, are free.
	minFree   = 1 << 20
	freeShare = 20

	growRemedy = "Raise spec.storage.size (chart value size), wait for the VolumeExpansion, and create another request"
)

// defragmentMember starts the defragmentation of a member, or verifies the one that an earlier reconcile started. etcd continues when the
// call times out, so a timeout says nothing about the result.
func defragmentMember(ctx context.Context, h *handler.Context, m *handler.Member) error {
	if err := awaitIdle(ctx, h); err != nil {
		return err
	}
	if m.SizeBefore == 0 {
		if err := startDefragment(ctx, h, m); err != nil {
			return err
		}
	}
	after, err := memberStatus(ctx, h, m)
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

// outOfMemory ends the request once a member was OOM-killed. Another attempt would kill it again, and the other members have the same
// data and limit. After five kills the operator would replace the member and its volume.
func outOfMemory(h *handler.Context) *handler.Refusal {
	m := h.FindMember(func(m *handler.Member) bool { return m.OOMKilledSince(h.Request.Status.StartedAt.Time) })
	if m == nil {
		return nil
	}
	limit := "no memory limit"
	if memory := m.Spec.Resources.Limits.Memory(); !memory.IsZero() {
		limit = "a memory limit of " + memory.String()
	}
	return handler.Refuse(opsv1alpha1.ReasonOutOfMemory, "member %s was OOM-killed during the defragmentation, with %s and a database of %d "+
		"bytes, and is not tried again. Raise the memory in spec.resources (chart value resources.memory), wait for the VerticalScaling, "+
		"and create another request", m.Name, limit, h.LargestDatabase())
}

func memberStatus(ctx context.Context, h *handler.Context, m *handler.Member) (observed.MemberStatus, error) {
	answer := h.MemberClient.Statuses(ctx, h.RawCluster, []string{m.Host()})[0]
	if answer.Error != "" {
		return answer, fmt.Errorf("read the database size of member %s: %s", m.Name, answer.Error)
	}
	return answer, nil
}

func startDefragment(ctx context.Context, h *handler.Context, m *handler.Member) error {
	target, err := h.Target(ctx, m)
	if err != nil {
		return err
	}
	err = h.MemberClient.WithBackend(ctx, target, func(ctx context.Context, u etcd.Backend) error {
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
		return errBusy(m)
	case strings.Contains(err.Error(), "no space left on device"):
		return fault.Terminalf(opsv1alpha1.ReasonNotEnoughSpace, "the volume of member %s has no space for a copy of %d bytes (%w). "+
			"Its database and the remaining members were not changed. %s", m.Name, m.Answer.DBInUse, err, growRemedy)
	}
	return fmt.Errorf("defragment member %s: %w", m.Name, err)
}

// awaitIdle fails while any member is defragmenting, including one that another client or an earlier controller started.
func awaitIdle(ctx context.Context, h *handler.Context) error {
	for _, m := range h.Members {
		if !m.Answer.Responded() {
			continue // the quorum check counts it as unavailable
		}
		err := h.Maintain(ctx, m, func(ctx context.Context, c etcd.Maintenance) error { return c.AwaitIdle(ctx) })
		if errors.Is(err, context.DeadlineExceeded) {
			return errBusy(m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func errBusy(m *handler.Member) error {
	err := fault.Waitingf(opsv1alpha1.ReasonWaitingForMember, "member %s is busy, or still defragmenting", m.Name)
	return statemachine.NewBackoffError(err, time.Now().Add(recheckBusy))
}

// admitDefragment refuses a defragmentation that would run out of disk space or leave the database full.
func admitDefragment(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	if checkDefragmentSpace(h) == nil {
		return nil, nil
	}
	// The bytes in use may predate the last compaction.
	for _, m := range h.Members {
		if !m.Answer.Responded() {
			continue
		}
		if err := h.Maintain(ctx, m, func(ctx context.Context, c etcd.Maintenance) error { return c.RefreshUsage(ctx) }); err != nil {
			return nil, err
		}
		answer, err := memberStatus(ctx, h, m)
		if err != nil {
			return nil, err
		}
		m.Answer.DBInUse = answer.DBInUse
	}
	return checkDefragmentSpace(h), nil
}

func checkDefragmentSpace(h *handler.Context) *handler.Refusal {
	for _, m := range h.Members {
		a := m.Answer
		if !a.Responded() {
			continue
		}
		if h.NoSpace() && !handler.Fits(a.DBInUse, m.RunningQuota()) {
			return handler.Refuse(opsv1alpha1.ReasonDatabaseFull, "a defragmentation would not clear the NOSPACE alarm: "+
				"member %s uses %d bytes, with a quota of %d. %s", m.Name, a.DBInUse, m.RunningQuota(), handler.FreeSpaceRemedy)
		}
		if has, needs := capacity(m), a.DBSize+a.DBInUse+a.WALSize(); has > 0 && has < needs {
			return handler.Refuse(opsv1alpha1.ReasonNotEnoughSpace, "member %s needs a volume of %d bytes to defragment, and has %d: "+
				"%d for the database, %d for its copy, and about %d for the write-ahead log. %s",
				m.Name, needs, has, a.DBSize, a.DBInUse, a.WALSize(), growRemedy)
		}
	}
	return nil
}

// capacity returns the size of a member's volume, or 0 if it is unknown.
func capacity(m *handler.Member) int64 {
	if m.Claim == nil {
		return m.Spec.Storage.Size.Value()
	}
	size := m.Claim.Status.Capacity[corev1.ResourceStorage]
	return size.Value()
}
