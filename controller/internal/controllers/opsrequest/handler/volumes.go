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

// ReadVolume takes the next step to read a member's volume. It returns nil until there is a result. A volume that
// cannot be read is a result too, and its Message says why.
func (h *Context) ReadVolume(ctx context.Context, m *Member) (*opsv1alpha1.VolumeStatus, error) {
	report, err := h.Readers.Report(ctx, h.Request, m.Member)
	switch class := fault.ClassOf(err); {
	case class == fault.Waiting:
		return nil, nil // The Pod that mounts and reads the volume has not finished.
	case class == fault.Terminal:
		report.Problem = err.Error()
	case err != nil:
		return nil, err
	}
	return new(h.volumeStatus(m, report)), nil
}

// volumeStatus turns the report of a reader Pod into an entry of status.volumes. The entry has a revision only if the
// database on the volume can be used.
func (h *Context) volumeStatus(m *Member, report volumereader.Report) opsv1alpha1.VolumeStatus {
	volume := opsv1alpha1.VolumeStatus{Member: m.Name, ClaimUID: m.Claim.UID, ReadAt: metav1.NewTime(h.Now)}
	switch {
	case report.Problem != "":
		volume.Message = status.Brief(report.Problem)
		volume.Empty = report.Problem == volumereader.NoData
	case report.LogProblem != "":
		// The database is usable although the write-ahead log is not. LogOnlyEntries stays nil, which means unknown.
		volume.Revision = report.Revision
		volume.RaftIndex = int64(report.RaftIndex)
		volume.Message = status.Brief(report.LogProblem)
	case h.isOtherCluster(report.Log.ClusterID):
		volume.Message = fmt.Sprintf("it holds the data of another etcd cluster, with the ID %016x",
			report.Log.ClusterID)
	default:
		volume.Revision = report.Revision
		volume.RaftIndex = int64(report.RaftIndex)
		volume.LogOnlyEntries = new(int64(report.Log.Committed))
		volume.UncommittedEntries = int64(report.Log.Uncommitted)
	}
	return volume
}

// isOtherCluster reports whether an etcd cluster ID differs from this cluster's ID. It is false if either is unknown.
func (h *Context) isOtherCluster(id uint64) bool {
	ownID, err := strconv.ParseUint(h.Cluster.Status.ClusterID, 16, 64)
	if err != nil {
		return false
	}
	return id != 0 && id != ownID
}
