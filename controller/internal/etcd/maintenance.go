package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// Maintenance repairs, copies or rearranges a cluster through one member.
type Maintenance interface {
	// DisarmNoSpace clears all NOSPACE alarms, including those of removed members, and no others. It needs quorum, and succeeds if
	// there are none.
	DisarmNoSpace(ctx context.Context) error
	// DisarmRemoved clears the CORRUPT alarm of a member. It fails if that member still belongs to the cluster.
	DisarmRemoved(ctx context.Context, member uint64) error
	// ProbeWrite makes a write that every alarm and the quota would reject, without changing any key.
	ProbeWrite(ctx context.Context) error
	// AwaitIdle returns once the member is not defragmenting. It needs no quorum.
	AwaitIdle(ctx context.Context) error
	// RefreshUsage brings Status.DBInUse up to date. It lags by a few commits, and a cluster under an alarm commits nothing.
	RefreshUsage(ctx context.Context) error
	// MoveTo transfers the leadership to another voter. Only the leader accepts this request.
	MoveTo(ctx context.Context, member uint64) error
	// Snapshot writes the member's database, followed by etcd's SHA-256 checksum. It needs no quorum.
	Snapshot(ctx context.Context, to io.Writer) error
	Close() error
}

// DialMaintenance implements Dialer.
func (d NetDialer) DialMaintenance(t Target) (Maintenance, error) { return dialAs[Maintenance](d, t) }

func (r *conn) DisarmNoSpace(ctx context.Context) error {
	raised, err := r.c.AlarmList(ctx)
	if err != nil {
		return r.wrap("alarm list", err)
	}
	for _, a := range raised.Alarms {
		if a.Alarm != pb.AlarmType_NOSPACE {
			continue
		}
		if err := r.disarm(ctx, a.MemberID, a.Alarm); err != nil {
			return err
		}
	}
	return nil
}

func (r *conn) DisarmRemoved(ctx context.Context, member uint64) error {
	list, err := r.c.MemberList(ctx) // linearizable: it fails without quorum
	if err != nil {
		return r.wrap("member list", err)
	}
	if member == 0 || slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return m.ID == member }) {
		return fmt.Errorf("the CORRUPT alarm was not cleared: member %x has not been removed from etcd", member)
	}
	return r.disarm(ctx, member, pb.AlarmType_CORRUPT)
}

// disarm names the alarm: a request without one clears alarms of every type.
func (r *conn) disarm(ctx context.Context, member uint64, alarm pb.AlarmType) error {
	if _, err := r.c.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: member, Alarm: alarm}); err != nil {
		return r.wrap(fmt.Sprintf("clearing of the %s alarm", alarm), err)
	}
	r.logAction(ctx, actionlog.DisarmAlarm, fmt.Sprintf("cleared the %s alarm of member ID %x through", alarm, member))
	return nil
}

// ProbeWrite grants a lease, which expires after a few seconds.
func (r *conn) ProbeWrite(ctx context.Context) error {
	_, err := r.c.Grant(ctx, 1)
	return r.wrap("test write", err)
}

// AwaitIdle reads from the local database, which a defragmentation locks. The status of etcd 3.5 does not wait for that lock.
func (r *conn) AwaitIdle(ctx context.Context) error {
	_, err := r.c.Get(ctx, "health", clientv3.WithSerializable(), clientv3.WithCountOnly())
	return r.wrap("local read", err)
}

// usageLag is the number of commits after which freed pages count as free.
const usageLag = 3

// RefreshUsage opens and abandons snapshots: etcd commits before each one, and no other request does that at constant cost.
func (r *conn) RefreshUsage(ctx context.Context) error {
	for range usageLag {
		if err := r.openSnapshot(ctx); err != nil {
			return r.wrap("commit", err)
		}
	}
	return nil
}

func (r *conn) openSnapshot(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewMaintenanceClient(r.c.ActiveConnection()).Snapshot(ctx, &pb.SnapshotRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	return err
}

func (r *conn) MoveTo(ctx context.Context, member uint64) error {
	_, err := r.c.MoveLeader(ctx, member)
	return r.wrap("leadership transfer", err)
}

func (r *conn) Snapshot(ctx context.Context, to io.Writer) error {
	from, err := r.c.Snapshot(ctx)
	if err != nil {
		return r.wrap("snapshot", err)
	}
	_, err = io.Copy(to, from)
	return errors.Join(r.wrap("snapshot", err), from.Close())
}
