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

// maxVolumeAge is how long before the start of a request a volume may have been read. Otherwise it is read again: its member may have
// been part of a quorum while the request waited for confirmation.
const maxVolumeAge = time.Minute

// recheckReader is the polling interval for the Pod that sends the database.
const recheckReader = time.Second

// planVolumes reads the volumes of all members that do not respond, unless no recovery is needed or the request names one that does.
func planVolumes(h *handler.Context) handler.VolumePlan {
	var plan handler.VolumePlan
	if recoveryUnneeded(h) != nil {
		return plan
	}
	for _, m := range h.Members {
		switch v := volumeOf(h, m); {
		case v != nil:
			plan.Known = append(plan.Known, *v)
			if v.Revision > 0 && m.Name == h.Request.Spec.Member && h.Request.Status.StartedAt != nil {
				plan.Source = m
			}
		case readable(h, m) && !namedResponds(h):
			plan.Unread = append(plan.Unread, m)
		}
	}
	return plan
}

func responds(m *handler.Member) bool { return m.Answer.Responded() }

func namedResponds(h *handler.Context) bool {
	named := h.Member(h.Request.Spec.Member)
	return named != nil && responds(named)
}

// readable reports whether a member's data is available only from its volume, and a Pod could mount that now.
func readable(h *handler.Context, m *handler.Member) bool {
	return h.Readers != nil && !responds(m) && hasVolume(m) && m.Claim.Status.Phase == corev1.ClaimBound && m.StuckReason == ""
}

// volumeOf returns what the request has read from a member's volume, or nil if it has not or that no longer applies.
func volumeOf(h *handler.Context, m *handler.Member) *opsv1alpha1.VolumeStatus {
	started := h.Request.Status.StartedAt
	for _, v := range h.Request.Status.Volumes {
		recent := started == nil || v.ReadAt.After(started.Add(-maxVolumeAge))
		if v.Member == m.Name && readable(h, m) && v.ClaimUID == m.Claim.UID && recent {
			return &v
		}
	}
	return nil
}

// describeVolume continues the description of a member. It is empty if there is nothing to say about the volume.
func describeVolume(h *handler.Context, m *handler.Member) string {
	switch v := volumeOf(h, m); {
	case v == nil && h.Readers != nil && !responds(m) && hasVolume(m):
		return ". Its volume was not read"
	case v == nil:
		return ""
	case v.Revision == 0:
		return ". Its volume cannot be used: " + v.Message
	default:
		return fmt.Sprintf(". Its volume is at revision %d (raft index %d), and %s", v.Revision, v.RaftIndex, describeLog(v))
	}
}

func describeLog(v *opsv1alpha1.VolumeStatus) string {
	if v.LogOnlyEntries == nil {
		return "its write-ahead log, which may have later writes, cannot be read: " + v.Message
	}
	n := *v.LogOnlyEntries
	log := fmt.Sprintf("%d committed %s only in its write-ahead log", n, text.Form(n, "entry exists", "entries exist"))
	if n := v.UncommittedEntries; n > 0 {
		log += fmt.Sprintf(", which has %d more that the other members may have committed", n)
	}
	return log
}

// openVolume begins to copy the database on a member's volume.
func openVolume(ctx context.Context, h *handler.Context, m *handler.Member) (snapshotSource, error) {
	database, err := h.Readers.Open(ctx, h.Request, m.Member)
	switch class := fault.ClassOf(err); {
	case class == fault.Waiting:
		return snapshotSource{}, statemachine.NewBackoffError(err, time.Now().Add(recheckReader))
	case err != nil:
		return snapshotSource{}, fmt.Errorf("nothing was deleted, because the volume of member %s cannot be copied: %w", m.Name, err)
	}
	return snapshotSource{
		size: database.Size, version: cmp.Or(m.Status.Version, m.Spec.Version), close: database.Close,
		stream: func(_ context.Context, to io.Writer) error { return database.WriteSnapshot(to) },
	}, nil
}
