package recreate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
)

var readAt = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// Results for withVolumes, other than a raft index.
const (
	unread = -iota
	empty
	unreadable
)

// withVolumes returns three members with volumes. Only the first may respond.
func withVolumes(named string, first observed.MemberStatus, results ...int64) *handler.Context {
	h := recoveryContext(named, first, dead, dead)
	h.Readers = &volumereader.Readers{}
	for i, m := range h.Members {
		m.Claim = &corev1.PersistentVolumeClaim{Status: corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound}}
		v := opsv1alpha1.VolumeStatus{Member: m.Name, ReadAt: metav1.NewTime(readAt)}
		switch results[i] {
		case unread:
			continue
		case empty:
			v.Message = volumereader.NoData
			v.Empty = true
		case unreadable:
			v.Message = "ImagePullBackOff"
		default:
			v.Revision = 100 + results[i]
			v.RaftIndex = results[i]
			v.LogOnlyEntries = new(int64(0))
		}
		h.Request.Status.Volumes = append(h.Request.Status.Volumes, v)
	}
	return h
}

func startedAfter(wait time.Duration, h *handler.Context) *handler.Context {
	h.Request.Status.StartedAt = &metav1.Time{Time: readAt.Add(wait)}
	return h
}

func TestWhichVolumesAreRead(t *testing.T) {
	changed := withVolumes("", dead, 5, 6, 7)
	changed.Members[0].Claim.UID = "recreated"
	changed.Members[1].StuckReason = "its node is not ready"
	changed.Members[2].Claim.Status.Phase = corev1.ClaimLost
	for name, c := range map[string]struct {
		h      *handler.Context
		unread []string
		known  int
		source bool
	}{
		"after a power cut":          {h: withVolumes("", dead, unread, 5, unread), unread: []string{"etcd-0", "etcd-2"}, known: 1},
		"beside a running member":    {h: withVolumes("", alone(5), unread, unread, 5), unread: []string{"etcd-1"}, known: 1},
		"a running member is named":  {h: withVolumes("etcd-0", alone(5), unread, unread, unread)},
		"the quorum is back":         {h: withVolumes("", follows, unread, 5, unread)},
		"claims and nodes changed":   {h: changed, unread: []string{"etcd-0"}},
		"confirmed, and not started": {h: withVolumes("etcd-1", dead, empty, 5, unreadable), known: 3},
		"confirmed at once":          {h: startedAfter(time.Second, withVolumes("etcd-1", dead, empty, 5, 4)), known: 3, source: true},
		"confirmed later": {
			h: startedAfter(time.Hour, withVolumes("etcd-1", dead, empty, 5, 4)), unread: []string{"etcd-0", "etcd-1", "etcd-2"},
		},
	} {
		plan := planVolumes(c.h)
		var names []string
		for _, m := range plan.Unread {
			names = append(names, m.Name)
		}
		require.Equal(t, c.unread, names, name)
		require.Len(t, plan.Known, c.known, name)
		require.Equal(t, c.source, plan.Source != nil, name)
	}
}

func TestSurvivorAmongVolumes(t *testing.T) {
	for name, c := range map[string]struct {
		h             *handler.Context
		best, message string
	}{
		"one volume is left":          {h: withVolumes("", dead, empty, 5, unreadable), best: "etcd-1"},
		"the newest volume":           {h: withVolumes("", dead, 6, 5, 7), best: "etcd-2"},
		"a volume is ahead":           {h: withVolumes("", alone(5), unread, 6, 5), best: "etcd-1"},
		"a running member is as far":  {h: withVolumes("", alone(6), unread, 6, 5), best: "etcd-0"},
		"the running member is named": {h: withVolumes("etcd-0", alone(5), unread, 6, 5), best: "etcd-0"},
		"one is still to be read":     {h: withVolumes("", alone(5), unread, 6, unread), message: "have not been read yet"},
		"all are empty":               {h: withVolumes("", dead, empty, empty, empty), message: "restore a Backup"},
		"one may have data":           {h: withVolumes("", dead, empty, unreadable, empty), message: "may still be on 1 volume"},
	} {
		best, refusal := survivor(c.h)
		if c.best == "" {
			require.Contains(t, refusal.Message, c.message, name)
			continue
		}
		require.Nil(t, refusal, name)
		require.Equal(t, c.best, best.Name, name)
	}
}

func TestAVolumeWhoseClaimIsBeingDeletedMayHaveData(t *testing.T) {
	h := withVolumes("", dead, empty, unread, empty)
	h.Members[1].Claim.DeletionTimestamp = new(metav1.NewTime(readAt))

	_, refusal := survivor(h)

	require.Regexp(t, "etcd-1: [^;]*keep that Pod.*may still be on 1 volume", refusal.Message)
	require.Empty(t, planVolumes(h).Unread, "no new Pod can mount it")
}

func TestAVolumeIsCopiedOnlyWhileItIsTheNewest(t *testing.T) {
	for _, c := range []struct {
		h         *handler.Context
		due       bool
		overruled string
	}{
		{withVolumes("etcd-1", dead, empty, 5, 4), true, ""},
		{withVolumes("etcd-1", dead, empty, 5, unread), false, ""},
		{withVolumes("etcd-1", dead, empty, 5, 6), false, "member etcd-2 is now ahead"},
		{withVolumes("etcd-1", alone(6), unread, 5, 4), false, "member etcd-0 is now ahead"},
		{withVolumes("etcd-1", dead, empty, unreadable, 4), false, "cannot be used: ImagePullBackOff"},
		{withVolumes("etcd-1", follows, unread, 5, 4), false, "members have come back"},
	} {
		h := startedAfter(0, c.h)
		require.Equal(t, c.due, nextRecoveryStep(h) != "")
		require.Equal(t, c.overruled == "", recoveryOverruled(h) == "")
		require.Contains(t, recoveryOverruled(h), c.overruled)
	}
}

func TestTheProposalShowsEachVolume(t *testing.T) {
	h := withVolumes("", dead, 9, 5, empty)
	volumes := h.Request.Status.Volumes
	volumes[0].LogOnlyEntries = new(int64(3))
	volumes[0].UncommittedEntries = 1
	volumes[1].LogOnlyEntries = nil
	volumes[1].Message = "crc mismatch"
	p := proposeRecovery(h)
	require.Equal(t, "etcd-0", p.Member)
	require.EqualValues(t, 109, p.Revision)
	require.Contains(t, p.Summary, "would recreate the cluster from member etcd-0, the most up to date, at revision 109 "+
		"(raft index 9). Its database is read from its volume, and 3 committed entries exist only in its write-ahead log, which has 1 more "+
		"that the other members may have committed; member etcd-1: it has no Pod. Its volume is at revision 105 (raft index 5), and its "+
		"write-ahead log, which may have later writes, cannot be read: crc mismatch; member etcd-2: it has no Pod. Its volume cannot be used: "+
		"it holds no etcd data. If a quorum can be started")
}
