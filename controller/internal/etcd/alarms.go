package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Alarms clears the alarms of a cluster through one member.
type Alarms interface {
	// DisarmNoSpace clears all NOSPACE alarms, including those of removed members, and no others. It needs quorum, and succeeds if there
	// are none.
	DisarmNoSpace(ctx context.Context) error
	Close() error
}

// DialAlarms implements Dialer.
func (d NetDialer) DialAlarms(t Target) (Alarms, error) { return dialAs[Alarms](d, t) }

func (r *conn) DisarmNoSpace(ctx context.Context) error {
	raised, err := r.c.AlarmList(ctx)
	if err != nil {
		return r.wrap("alarm list", err)
	}
	for _, a := range raised.Alarms {
		if a.Alarm != pb.AlarmType_NOSPACE {
			continue
		}
		// Name each alarm: a request without one clears alarms of every type.
		if _, err := r.c.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: a.MemberID, Alarm: a.Alarm}); err != nil {
			return r.wrap("clearing of the NOSPACE alarm", err)
		}
	}
	return nil
}
