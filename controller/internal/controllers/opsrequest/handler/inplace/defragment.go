package inplace

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Defragment defragments one member at a time, and verifies that its file has shrunk. A member serves nothing
// meanwhile, and its clients stay connected. With status.restartsFirst, a restart first moves them to other members.
var Defragment = handler.Handler{
	Outcome:    "were defragmented",
	Impact:     handler.Pauses,
	WhenFull:   handler.FreesSpace,
	Admit:      admitDefragment,
	Current:    markedDone,
	Apply:      defragmentMember,
	WaitingFor: handler.Unresponsive,
	Aborted:    outOfMemory,

	NeedsRestart:   needsRestartFirst,
	BeforeEviction: awaitIdleBeforeEviction,
	Begun:          isPastRestart,
}

const (
	// recheckBusy is the polling interval for a member that is defragmenting.
	recheckBusy = 2 * time.Second

	// A file that has not shrunk still counts as defragmented if its free space is at most toleratedFreeBytes, or at
	// most 1/toleratedFreeShare of its size.
	toleratedFreeBytes = 1 << 20
	toleratedFreeShare = 20
)

func growVolumeRemedy(h *handler.Context) string {
	raise := remedies.ForOwner(h.SpecOwner(), "Raise spec.storage.size (chart value size)", "Raise spec.storage.size")
	return raise + ", wait for the VolumeExpansion, and create another request"
}

// needsRestartFirst reports whether the member's clients are still to be moved away. A member that does not respond may
// be defragmenting for another client, so the request waits for it instead. Under NOSPACE, no client can write anyway,
// and nothing may delay the repair.
func needsRestartFirst(h *handler.Context, m *handler.Member) bool {
	if h.NoSpace() {
		return false
	}
	return h.Request.Status.RestartsFirst && m.Answer.Responded() && !isPastRestart(h, m)
}

// isPastRestart reports whether a request that restarts members must not restart this one any more. Restarting another
// member now would send clients back to this one.
func isPastRestart(h *handler.Context, m *handler.Member) bool {
	status := h.Request.Status
	if !status.RestartsFirst || status.StartedAt == nil {
		return false
	}
	restarted := m.Pod != nil && m.Pod.CreationTimestamp.After(status.StartedAt.Time)
	defragmentationBegun := m.SizeBefore != 0
	return restarted || defragmentationBegun
}

// awaitIdleBeforeEviction is awaitIdle, but also waits if the member to evict has stopped responding.
func awaitIdleBeforeEviction(ctx context.Context, h *handler.Context, m *handler.Member) error {
	if !m.Answer.Responded() {
		return busyError(m)
	}
	return awaitIdle(ctx, h)
}

// defragmentMember starts the defragmentation of a member, unless an earlier reconcile has started it, and then
// verifies the result. etcd continues when the call times out, so a timeout says nothing about the result.
func defragmentMember(ctx context.Context, h *handler.Context, m *handler.Member) error {
	if err := awaitIdle(ctx, h); err != nil {
		return err
	}
	if started := m.SizeBefore != 0; !started {
		if err := startDefragment(ctx, h, m); err != nil {
			return err
		}
	}

	after, err := memberStatus(ctx, h, m)
	if err != nil {
		return err
	}
	if !isDefragmented(m, after) {
		return fault.Terminalf(opsv1alpha1.ReasonNotDefragmented,
			"the database of member %s has not shrunk: it has %d bytes, of which %d are free. "+
				"The remaining members were not changed. The member's log has the cause. "+
				"If it is \"no space left on device\": %s",
			m.Name, after.DBSize, after.DBSize-after.DBInUse, growVolumeRemedy(h))
	}

	m.Done = true
	return nil
}

// isDefragmented reports whether the member's file has shrunk, or has almost no free space.
func isDefragmented(m *handler.Member, after observed.MemberStatus) bool {
	shrunk := after.DBSize < m.SizeBefore
	free := after.DBSize - after.DBInUse
	return shrunk || free <= max(toleratedFreeBytes, after.DBSize/toleratedFreeShare)
}

// outOfMemory ends the request once a member was OOM-killed. Another attempt would kill the member again, and the other
// members have the same data and the same limit. After five kills the operator would replace the member and its volume.
func outOfMemory(h *handler.Context) *handler.Refusal {
	killed := h.FindMember(func(m *handler.Member) bool { return m.OOMKilledSince(h.Request.Status.StartedAt.Time) })
	if killed == nil {
		return nil
	}

	limit := "no memory limit"
	if memory := killed.Spec.Resources.Limits.Memory(); !memory.IsZero() {
		limit = "a memory limit of " + memory.String()
	}
	raise := remedies.ForOwner(h.SpecOwner(),
		"Raise the memory in spec.resources (chart value resources.memory)", "Raise the memory in spec.resources")
	return handler.Refuse(opsv1alpha1.ReasonOutOfMemory,
		"member %s was OOM-killed during the defragmentation, with %s and a database of %d bytes, "+
			"and is not tried again. %s, wait for the VerticalScaling, and create another request",
		killed.Name, limit, h.LargestDatabase(), raise)
}

// memberStatus queries the member again, to get the current size of its database.
func memberStatus(ctx context.Context, h *handler.Context, m *handler.Member) (observed.MemberStatus, error) {
	answer := h.MemberClient.Statuses(ctx, h.RawCluster, []string{m.Host()})[0]
	if answer.Error != "" {
		return answer, fmt.Errorf("read the database size of member %s: %s", m.Name, answer.Error)
	}
	return answer, nil
}

// startDefragment asks the member to defragment. It sets m.SizeBefore if the call succeeds or times out, because etcd
// continues after a timeout. That field makes sure that a later reconcile does not start the defragmentation again.
func startDefragment(ctx context.Context, h *handler.Context, m *handler.Member) error {
	target, err := h.Target(ctx, m)
	if err != nil {
		return err
	}

	err = h.MemberClient.WithBackend(ctx, target, func(ctx context.Context, backend etcd.Backend) error {
		err := backend.Defragment(ctx)
		if started := err == nil || errors.Is(err, context.DeadlineExceeded); started {
			m.SizeBefore = m.Answer.DBSize
		}
		return err
	})
	if err == nil {
		return nil
	}

	// After a restart, DNS may still return the member's previous address, so that the call times out on its way. The
	// member has no clients then, so another call does no harm.
	if m.SizeBefore != 0 && justRestarted(h, m) && isIdleAndFragmented(ctx, h, m) {
		m.SizeBefore = 0
	}
	if started := m.SizeBefore != 0; started {
		return busyError(m)
	}
	if strings.Contains(err.Error(), "no space left on device") {
		return fault.Terminalf(opsv1alpha1.ReasonNotEnoughSpace,
			"the volume of member %s has no space for a copy of %s (%w). "+
				"Its database and the remaining members were not changed. %s",
			m.Name, text.Size(m.Answer.DBInUse), err, growVolumeRemedy(h))
	}
	return fmt.Errorf("defragment member %s: %w", m.Name, err)
}

// justRestarted reports whether the request has restarted the member so recently that DNS may be outdated.
func justRestarted(h *handler.Context, m *handler.Member) bool {
	const dnsLag = 2 * time.Minute
	return h.Request.Status.RestartsFirst && m.Pod != nil && h.Now.Sub(m.Pod.CreationTimestamp.Time) < dnsLag
}

func isIdleAndFragmented(ctx context.Context, h *handler.Context, m *handler.Member) bool {
	if awaitMemberIdle(ctx, h, m) != nil {
		return false
	}
	answer, err := memberStatus(ctx, h, m)
	return err == nil && !isDefragmented(m, answer)
}

// awaitIdle fails while any member is defragmenting, even if another client or an earlier controller started that.
func awaitIdle(ctx context.Context, h *handler.Context) error {
	for _, m := range h.Members {
		if !m.Answer.Responded() {
			continue // The quorum check already counts this member as unavailable.
		}
		if err := awaitMemberIdle(ctx, h, m); err != nil {
			return err
		}
	}
	return nil
}

func awaitMemberIdle(ctx context.Context, h *handler.Context, m *handler.Member) error {
	err := h.Maintain(ctx, m, func(ctx context.Context, maintenance etcd.Maintenance) error {
		return maintenance.AwaitIdle(ctx)
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return busyError(m)
	}
	return err
}

// busyError makes the request wait for the member, and try again after recheckBusy.
func busyError(m *handler.Member) error {
	err := fault.Waitingf(opsv1alpha1.ReasonWaitingForMember, "member %s is busy, or still defragmenting", m.Name)
	return statemachine.NewBackoffError(err, time.Now().Add(recheckBusy))
}

// admitDefragment refuses a defragmentation that would run out of disk space or leave the database full.
func admitDefragment(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	if checkDefragmentSpace(h) == nil {
		return nil, nil
	}

	// A member's count of the bytes in use may predate the last compaction. So the counts are refreshed before the
	// request is refused.
	if err := refreshUsage(ctx, h); err != nil {
		return nil, err
	}
	return checkDefragmentSpace(h), nil
}

// refreshUsage makes each responding member count its bytes in use again, and updates the member's Answer.
func refreshUsage(ctx context.Context, h *handler.Context) error {
	for _, m := range h.Members {
		if !m.Answer.Responded() {
			continue
		}

		err := h.Maintain(ctx, m, func(ctx context.Context, maintenance etcd.Maintenance) error {
			return maintenance.RefreshUsage(ctx)
		})
		if err != nil {
			return err
		}

		answer, err := memberStatus(ctx, h, m)
		if err != nil {
			return err
		}
		m.Answer.DBInUse = answer.DBInUse
	}
	return nil
}

func checkDefragmentSpace(h *handler.Context) *handler.Refusal {
	for _, m := range h.Members {
		answer := m.Answer
		if !answer.Responded() {
			continue
		}

		if staysFull := h.NoSpace() && !handler.Fits(answer.DBInUse, m.RunningQuota()); staysFull {
			return handler.Refuse(opsv1alpha1.ReasonDatabaseFull,
				"a defragmentation would not clear the NOSPACE alarm: member %s uses %d bytes, with a quota of %d. %s",
				m.Name, answer.DBInUse, m.RunningQuota(), remedies.FreeSpaceFor(h.SpecOwner()))
		}

		capacity := volumeCapacity(m)
		needed := answer.DBSize + answer.DBInUse + answer.WALSize()
		withFileSystem := artifact.VolumeFor(needed)
		// The share of the file system is an estimate, which must not block the repair of an etcd that refuses writes.
		if !h.NoSpace() {
			needed = withFileSystem
		}
		if capacity > 0 && capacity < needed {
			return handler.Refuse(opsv1alpha1.ReasonNotEnoughSpace,
				"member %s needs a volume of %s to defragment, and has %s: "+
					"%s for the database, %s for its copy, about %s for the write-ahead log, "+
					"and the rest for the file system. %s",
				m.Name, text.Size(withFileSystem), text.Size(capacity),
				text.Size(answer.DBSize), text.Size(answer.DBInUse), text.Size(answer.WALSize()), growVolumeRemedy(h))
		}
	}
	return nil
}

// volumeCapacity returns the size of a member's volume, or 0 if it is unknown.
func volumeCapacity(m *handler.Member) int64 {
	if m.Claim == nil {
		return m.Spec.Storage.Size.Value()
	}
	size := m.Claim.Status.Capacity[corev1.ResourceStorage]
	return size.Value()
}
