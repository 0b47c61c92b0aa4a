package handler

import (
	"context"
	"fmt"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// VolumePlan lists the volumes that a request reads.
type VolumePlan struct {
	// Known are the entries of status.volumes that still apply.
	Known []opsv1alpha1.VolumeStatus
	// Unread are the members whose volumes must be read before the request can continue.
	Unread []*Member
	// Source is the member whose volume the request copies, if any.
	Source *Member
}

// ReadVolume takes the next step to read a member's volume. It returns nil until there is a result, which may be a failure.
func (h *Context) ReadVolume(ctx context.Context, m *Member) (*opsv1alpha1.VolumeStatus, error) {
	report, err := h.Readers.Report(ctx, h.Request, m.Member)
	switch class := fault.ClassOf(err); {
	case class == fault.Waiting:
		return nil, nil
	case class == fault.Terminal:
		report.Problem = err.Error()
	case err != nil:
		return nil, err
	}
	return new(h.volumeStatus(m, report)), nil
}

func (h *Context) volumeStatus(m *Member, r volumereader.Report) opsv1alpha1.VolumeStatus {
	v := opsv1alpha1.VolumeStatus{Member: m.Name, ClaimUID: m.Claim.UID, ReadAt: metav1.NewTime(h.Now)}
	id, err := strconv.ParseUint(h.Cluster.Status.ClusterID, 16, 64)
	switch {
	case r.Problem != "":
		v.Message, v.Empty = status.Brief(r.Problem), r.Problem == volumereader.NoData
	case r.LogProblem != "":
		v.Revision, v.RaftIndex, v.Message = r.Revision, int64(r.RaftIndex), status.Brief(r.LogProblem)
	case err == nil && r.Log.ClusterID != 0 && r.Log.ClusterID != id:
		v.Message = fmt.Sprintf("it holds the data of another etcd cluster, with the ID %016x", r.Log.ClusterID)
	default:
		v.Revision, v.RaftIndex = r.Revision, int64(r.RaftIndex)
		v.LogOnlyEntries, v.UncommittedEntries = new(int64(r.Log.Committed)), int64(r.Log.Uncommitted)
	}
	return v
}
