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
	// DisarmNoSpace clears all NOSPACE alarms, including those of removed members, and no other alarms. It needs
	// quorum, and succeeds if there is no such alarm.
	DisarmNoSpace(ctx context.Context) error
	// DisarmRemoved clears the CORRUPT alarm of a member. It fails if that member still belongs to the cluster.
	DisarmRemoved(ctx context.Context, member uint64) error
	// ProbeWrite tests that etcd accepts writes, without changing any key. It fails under any alarm, and if the quota
	// is used up.
	ProbeWrite(ctx context.Context) error
	// AwaitIdle returns once the member is not defragmenting. It needs no quorum.
	AwaitIdle(ctx context.Context) error
	// RefreshUsage brings Status.DBInUse up to date. That value lags by a few commits, and a cluster under an alarm
	// commits nothing.
	RefreshUsage(ctx context.Context) error
	// AuthEnabled reports whether authentication is enabled. It needs quorum.
	AuthEnabled(ctx context.Context) (bool, error)
	// DeleteUnwritten deletes all keys with a prefix in one transaction, unless a key below guard was written after the
	// revision. It reports whether it did, needs quorum, and is safe to repeat. Each member loads all values below guard
	// into its memory, so those must be few.
	DeleteUnwritten(ctx context.Context, prefix, guard string, revision int64) (bool, error)
	// MoveTo transfers the leadership to another voter. Only the leader accepts this request.
	MoveTo(ctx context.Context, member uint64) error
	// Snapshot writes the member's database, followed by etcd's SHA-256 checksum. It needs no quorum.
	Snapshot(ctx context.Context, to io.Writer) error
	Close() error
}

// DialMaintenance implements Dialer.
func (d NetDialer) DialMaintenance(target Target) (Maintenance, error) {
	return dialAs[Maintenance](d, target)
}

func (c *conn) DisarmNoSpace(ctx context.Context) error {
	response, err := c.client.AlarmList(ctx)
	if err != nil {
		return c.wrapError("alarm list", err)
	}
	for _, raised := range response.Alarms {
		if raised.Alarm != pb.AlarmType_NOSPACE {
			continue
		}
		if err := c.disarm(ctx, raised.MemberID, raised.Alarm); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) DisarmRemoved(ctx context.Context, member uint64) error {
	// The list is linearizable, so the call fails without quorum.
	list, err := c.client.MemberList(ctx)
	if err != nil {
		return c.wrapError("member list", err)
	}

	stillInCluster := slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return m.ID == member })
	// etcd raises the alarm for member ID 0 if it cannot tell which member is corrupt. No removal resolves that alarm.
	concernsWholeCluster := member == 0
	if concernsWholeCluster || stillInCluster {
		return fmt.Errorf("the CORRUPT alarm was not cleared: member %x has not been removed from etcd", member)
	}
	return c.disarm(ctx, member, pb.AlarmType_CORRUPT)
}

// disarm clears one alarm. It always names the type, because a request without a type clears alarms of every type.
func (c *conn) disarm(ctx context.Context, member uint64, alarm pb.AlarmType) error {
	if _, err := c.client.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: member, Alarm: alarm}); err != nil {
		return c.wrapError(fmt.Sprintf("clearing of the %s alarm", alarm), err)
	}
	c.logAction(ctx, actionlog.DisarmAlarm, fmt.Sprintf("cleared the %s alarm of member ID %x through", alarm, member))
	return nil
}

// ProbeWrite grants a lease, which is a write that touches no key. The lease expires after a few seconds, so nothing
// has to revoke it.
func (c *conn) ProbeWrite(ctx context.Context) error {
	const ttlSeconds = 1
	_, err := c.client.Grant(ctx, ttlSeconds)
	return c.wrapError("test write", err)
}

// AwaitIdle reads from the member's own database, which a defragmentation locks. A status request would not do, because
// in etcd 3.5 it does not wait for that lock.
func (c *conn) AwaitIdle(ctx context.Context) error {
	_, err := c.client.Get(ctx, probeKey, clientv3.WithSerializable(), clientv3.WithCountOnly())
	return c.wrapError("local read", err)
}

// usageLag is the number of commits after which freed pages count as free.
const usageLag = 3

// RefreshUsage makes the member commit several times.
func (c *conn) RefreshUsage(ctx context.Context) error {
	for range usageLag {
		if err := c.forceCommit(ctx); err != nil {
			return c.wrapError("commit", err)
		}
	}
	return nil
}

// forceCommit opens a snapshot and abandons it. etcd commits before each snapshot, and no other request makes it commit
// at constant cost.
func (c *conn) forceCommit(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	stream, err := pb.NewMaintenanceClient(c.client.ActiveConnection()).Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return err
	}
	_, err = stream.Recv()
	return err
}

func (c *conn) MoveTo(ctx context.Context, member uint64) error {
	_, err := c.client.MoveLeader(ctx, member)
	return c.wrapError("leadership transfer", err)
}

func (c *conn) Snapshot(ctx context.Context, to io.Writer) error {
	snapshot, err := c.client.Snapshot(ctx)
	if err != nil {
		return c.wrapError("snapshot", err)
	}
	_, err = io.Copy(to, snapshot)
	return errors.Join(c.wrapError("snapshot", err), snapshot.Close())
}

func (c *conn) DeleteUnwritten(ctx context.Context, prefix, guard string, revision int64) (bool, error) {
	unwritten := clientv3.Compare(clientv3.ModRevision(guard), "<", revision+1).WithPrefix()
	response, err := c.client.Txn(ctx).If(unwritten).Then(clientv3.OpDelete(prefix, clientv3.WithPrefix())).Commit()
	if err != nil {
		return false, c.wrapError("deletion of keys", err)
	}
	if response.Succeeded {
		c.logAction(ctx, actionlog.Delete, fmt.Sprintf("deleted the keys below %q through", prefix))
	}
	return response.Succeeded, nil
}
