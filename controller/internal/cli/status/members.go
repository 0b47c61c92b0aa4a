package status

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// countTimeout limits counting the keys of all control planes.
const countTimeout = 3 * time.Second

// askMembers queries all running members at once, so that any number of dead ones costs one timeout.
func (r *reader) askMembers(ctx context.Context, s *report, cluster *unstructured.Unstructured) {
	const what = "leader, sizes and alarms"
	running := slices.DeleteFunc(slices.Clone(s.Members), func(m *member) bool { return m.pod == "" })
	if len(running) == 0 {
		return
	}
	config, err := members.FromSecrets(r)(ctx, cluster)
	if !r.ok(what, err) {
		return
	}
	connector := members.Connector{Reader: r}
	connector.TLS = func(context.Context, *unstructured.Unstructured) (*tls.Config, error) { return config, nil }
	answers, failures := make([]observed.MemberStatus, len(running)), make([]error, len(running))
	members.InParallel(len(running), func(i int) {
		failures[i] = forward(ctx, r.config, s.Namespace, running[i], func(dialer etcd.NetDialer) error {
			c := connector
			c.Dialer = dialer
			if answers[i] = c.Statuses(ctx, cluster, []string{running[i].host})[0]; !answers[i].Responded() {
				return errors.New(answers[i].Error)
			}
			return nil
		})
	})
	answered := slices.Index(failures, nil)
	if answered < 0 { // the way to the members is as likely to be broken as all of them
		r.ok(what, failures[0])
		return
	}
	for i, m := range running {
		s.record(m, answers[i], failures[i])
	}
	r.ok("key counts", r.countKeys(ctx, s, connector, cluster, running[answered]))
}

// record adds a member's answer to the report.
func (s *report) record(m *member, answer observed.MemberStatus, failure error) {
	if failure != nil {
		m.setDown("no response: " + failure.Error())
		return
	}
	m.Version, m.Learner = cmp.Or(answer.Version, m.Version), answer.Learner
	m.Status = &memberStatus{
		Leader: answer.IsLeader, HasLeader: answer.HasLeader, Revision: answer.Revision, SizeBytes: answer.DBSize, InUseBytes: answer.DBInUse,
	}
	for _, active := range answer.ActiveAlarms() {
		found := alarm{Type: active.Type}
		for _, other := range s.Members {
			if id, err := strconv.ParseUint(other.id, 16, 64); err == nil && id == active.MemberID {
				found.Member = other.Name
			}
		}
		if !slices.Contains(s.Alarms, found) {
			s.Alarms = append(s.Alarms, found)
		}
	}
}

// countKeys counts each control plane's keys on one member.
func (r *reader) countKeys(ctx context.Context, s *report, c members.Connector, cluster *unstructured.Unstructured, m *member) error {
	if len(s.ControlPlanes) == 0 {
		return nil
	}
	prefixes := []string{""}
	for _, p := range s.ControlPlanes {
		prefixes = append(prefixes, p.prefix)
	}
	target, err := c.AdminTarget(ctx, cluster, m.host)
	if err != nil {
		return err
	}
	return forward(ctx, r.config, s.Namespace, m, func(dialer etcd.NetDialer) error {
		ctx, cancel := context.WithTimeout(ctx, countTimeout)
		defer cancel()
		counts, err := dialer.CountPrefixes(ctx, target, prefixes)
		if err != nil {
			return err
		}
		s.Keys = counts[0]
		for i, p := range s.ControlPlanes {
			p.Keys = &counts[i+1]
		}
		return nil
	})
}
