package defragment

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// admit refuses a defragmentation that would run out of disk space or leave the database full.
func admit(ctx context.Context, w *handler.Context) (*handler.Refusal, error) {
	if futile(w) == nil {
		return nil, nil
	}
	// The bytes in use may predate the last compaction.
	for _, m := range w.Members {
		if !m.Answer.Responded() {
			continue
		}
		if err := w.Maintain(ctx, m, func(ctx context.Context, c etcd.Maintenance) error { return c.RefreshUsage(ctx) }); err != nil {
			return nil, err
		}
		answer, err := status(ctx, w, m)
		if err != nil {
			return nil, err
		}
		m.Answer.DBInUse = answer.DBInUse
	}
	return futile(w), nil
}

func futile(w *handler.Context) *handler.Refusal {
	for _, m := range w.Members {
		a := m.Answer
		if !a.Responded() {
			continue
		}
		if w.NoSpace() && !handler.Fits(a.DBInUse, m.RunningQuota()) {
			return handler.Refuse(opsv1alpha1.ReasonDatabaseFull, "a defragmentation would not clear the NOSPACE alarm: "+
				"member %s uses %d bytes, with a quota of %d. %s", m.Name, a.DBInUse, m.RunningQuota(), handler.FreeSpaceRemedy)
		}
		if has, needs := capacity(m), a.DBSize+a.DBInUse+walSize(a); has > 0 && has < needs {
			return handler.Refuse(opsv1alpha1.ReasonNotEnoughSpace, "member %s needs a volume of %d bytes to defragment, and has %d: "+
				"%d for the database, %d for its copy, and about %d for the write-ahead log. %s",
				m.Name, needs, has, a.DBSize, a.DBInUse, walSize(a), growRemedy)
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

// etcd keeps up to five segments of its write-ahead log, and preallocates the next one.
const (
	walSegment     = 64_000_000
	maxWALSegments = 5
	typicalEntry   = 512
)

// walSize estimates the write-ahead log from what was written, because neither etcd nor the Kubernetes API reports free disk space.
func walSize(a observed.Answer) int64 {
	entries := int64(min(a.Applied, maxWALSegments*walSegment/typicalEntry)) //nolint:gosec // bounded by the constant
	written := max(a.DBSize, entries*typicalEntry)
	return (min(written/walSegment+1, maxWALSegments) + 1) * walSegment
}
