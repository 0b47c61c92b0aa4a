package recreate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxVolumeAge is how long before the start of a request a volume may have been read. An older result is discarded, and
// the volume is read again. While the request awaited confirmation, the member may have run in a quorum and received
// more writes.
const maxVolumeAge = time.Minute

// recheckReader is the polling interval for the Pod that sends the database.
const recheckReader = time.Second

// planVolumes sorts the volumes of the members that do not respond into known and unread volumes, and selects the
// volume to copy. Reading is skipped if the cluster needs no recovery, or if the request names a member that responds.
func planVolumes(h *handler.Context) handler.VolumePlan {
	var plan handler.VolumePlan
	if recoveryUnneeded(h) != nil {
		return plan
	}

	started := h.Request.Status.StartedAt != nil
	for _, m := range h.Members {
		volume := knownVolume(h, m)
		if volume == nil {
			if canReadVolume(h, m) && !namedMemberResponds(h) {
				plan.Unread = append(plan.Unread, m)
			}
			continue
		}

		plan.Known = append(plan.Known, *volume)
		// The survivor is the member that the cluster is recreated from. A user confirms it in spec.member.
		confirmedSurvivor := started && m.Name == h.Request.Spec.Member
		if confirmedSurvivor && hasUsableDatabase(volume) {
			plan.Source = m
		}
	}
	return plan
}

func responds(m *handler.Member) bool {
	return m.Answer.Responded()
}

// namedMemberResponds reports whether spec.member is set and names a member that responds.
func namedMemberResponds(h *handler.Context) bool {
	named := h.Member(h.Request.Spec.Member)
	return named != nil && responds(named)
}

// dependsOnVolume reports whether a member's data is available only from its volume, and the controller reads volumes.
func dependsOnVolume(h *handler.Context, m *handler.Member) bool {
	if h.Readers == nil {
		return false
	}
	return !responds(m) && hasVolume(m)
}

// canReadVolume reports whether a member's data is available only from its volume, and a Pod could mount that now.
func canReadVolume(h *handler.Context, m *handler.Member) bool {
	if !dependsOnVolume(h, m) {
		return false
	}
	return m.Claim.Status.Phase == corev1.ClaimBound && m.StuckReason == ""
}

// knownVolume returns the entry of status.volumes for a member. It returns nil if the request has not read the volume,
// or if the result no longer applies.
func knownVolume(h *handler.Context, m *handler.Member) *opsv1alpha1.VolumeStatus {
	if !canReadVolume(h, m) {
		return nil
	}

	started := h.Request.Status.StartedAt
	for _, volume := range h.Request.Status.Volumes {
		sameVolume := volume.Member == m.Name && volume.ClaimUID == m.Claim.UID
		recent := started == nil || volume.ReadAt.After(started.Add(-maxVolumeAge))
		if sameVolume && recent {
			return &volume
		}
	}
	return nil
}

// hasUsableDatabase reports whether a snapshot can be made from a volume. Only such a volume has a revision.
func hasUsableDatabase(volume *opsv1alpha1.VolumeStatus) bool {
	return volume.Revision > 0
}

// describeVolume returns a sentence about a member's volume, to append to the description of that member. It is empty
// if there is nothing to say about the volume.
func describeVolume(h *handler.Context, m *handler.Member) string {
	if claimTerminating(m) {
		return ". Its claim is being deleted, so only its current Pod can read the volume: keep that Pod"
	}
	volume := knownVolume(h, m)
	if volume == nil {
		if dependsOnVolume(h, m) {
			return ". Its volume was not read"
		}
		return ""
	}

	if !hasUsableDatabase(volume) {
		return ". Its volume cannot be used: " + volume.Message
	}
	return fmt.Sprintf(". Its volume is at revision %d (raft index %d), and %s",
		volume.Revision, volume.RaftIndex, describeLog(volume))
}

// describeLog describes the writes that are only in the write-ahead log of a volume. A recovery would lose those
// writes.
func describeLog(volume *opsv1alpha1.VolumeStatus) string {
	if volume.LogOnlyEntries == nil {
		return "its write-ahead log, which may have later writes, cannot be read: " + volume.Message
	}

	committed := *volume.LogOnlyEntries
	description := fmt.Sprintf("%d committed %s only in its write-ahead log",
		committed, text.Form(committed, "entry exists", "entries exist"))
	if uncommitted := volume.UncommittedEntries; uncommitted > 0 {
		description += fmt.Sprintf(", which has %d more that the other members may have committed", uncommitted)
	}
	return description
}

// openVolume begins to copy the database on a member's volume.
func openVolume(ctx context.Context, h *handler.Context, m *handler.Member) (snapshotSource, error) {
	database, err := h.Readers.Open(ctx, h.Request, m.Member)
	if fault.ClassOf(err) == fault.Waiting {
		return snapshotSource{}, statemachine.NewBackoffError(err, time.Now().Add(recheckReader))
	}
	if err != nil {
		return snapshotSource{}, fmt.Errorf(
			"nothing was deleted, because the volume of member %s cannot be copied: %w", m.Name, err)
	}

	return snapshotSource{
		estimatedSize: database.Size,
		etcdVersion:   cmp.Or(m.Status.Version, m.Spec.Version),
		stream:        func(_ context.Context, to io.Writer) error { return database.WriteSnapshot(to) },
		close:         database.Close,
	}, nil
}
