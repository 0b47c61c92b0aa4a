package snapshots

import (
	"context"
	"regexp"
	"strconv"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// Alarms are the active alarms of an etcd. Any alarm fails the readiness probe of all members, so the snapshot's Pod can reach none.
type Alarms struct {
	NoSpace, Corrupt bool
	// CorruptMember names the EtcdMember that the CORRUPT alarm was raised for. It is empty if that is not known.
	CorruptMember string
}

var corruptAlarm = regexp.MustCompile(`memberID:\s*(\d+)\s+alarm:\s*CORRUPT`)

// Alarms asks all members and uses the first answer, because each member knows the alarms of the whole cluster.
// Members are dialed by their own names, which resolve even if they are not ready. Without an answer there are no alarms.
func (m Manager) Alarms(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members []etcdv1alpha2.EtcdMember) Alarms {
	access, err := etcd.LoadClientTLS(ctx, m.Reader, cluster)
	if err != nil {
		return Alarms{}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	statuses := make(chan *etcd.Status, len(members))
	for i := range members {
		host := members[i].Host()
		go func() {
			if s, err := m.memberStatus(ctx, host, access.TLS); err == nil {
				statuses <- &s
			} else {
				statuses <- nil
			}
		}()
	}
	for range members {
		if s := <-statuses; s != nil {
			return AlarmsOf(*s, members)
		}
	}
	return Alarms{}
}

// AlarmsOf reads the alarms from the status of a member.
func AlarmsOf(s etcd.Status, members []etcdv1alpha2.EtcdMember) Alarms {
	return Alarms{NoSpace: hasAlarm(s, "NOSPACE"), Corrupt: hasAlarm(s, "CORRUPT"), CorruptMember: corruptMember(s, members)}
}

func corruptMember(s etcd.Status, members []etcdv1alpha2.EtcdMember) string {
	for _, message := range s.Errors {
		match := corruptAlarm.FindStringSubmatch(message)
		for i := range members {
			id, err := strconv.ParseUint(members[i].Status.MemberID, 16, 64)
			if err == nil && match != nil && match[1] == strconv.FormatUint(id, 10) {
				return members[i].Name
			}
		}
	}
	return ""
}
