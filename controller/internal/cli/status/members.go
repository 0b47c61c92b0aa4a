package status

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// countTimeout limits counting the keys of all control planes.
const countTimeout = 3 * time.Second

// askMembers queries all running members at once, so that any number of dead ones costs one timeout.
func (r *reader) askMembers(ctx context.Context, s *report, cluster *unstructured.Unstructured, parsed *etcdv1alpha2.EtcdCluster) {
	const what = "leader, sizes and alarms"
	running := slices.DeleteFunc(slices.Clone(s.Members), func(m *member) bool { return m.pod == "" })
	if len(running) == 0 {
		return
	}
	config, err := members.FromSecrets(r)(ctx, cluster)
	if !r.ok(what, err) {
		return
	}
	r.cluster, r.connector = cluster, members.Connector{Reader: r}
	r.connector.TLS = func(context.Context, *unstructured.Unstructured) (*tls.Config, error) { return config, nil }
	probes := make([]etcd.ProbeResult, len(running))
	failures := make([]error, len(running))
	members.InParallel(len(running), func(i int) {
		failures[i] = r.forward(ctx, running[i], func(dialer etcd.NetDialer) error {
			ctx, cancel := context.WithTimeout(ctx, members.RequestTimeout)
			defer cancel()
			probes[i] = members.Probe(ctx, r, parsed, members.MemberTarget(running[i].host, config), dialer.Probe)
			if probes[i].Status == nil && probes[i].Outcome != etcd.ProbeRefused {
				return errors.New(probes[i].Cause)
			}
			return nil
		})
	})
	if !slices.Contains(failures, nil) { // the way to the members is as likely to be broken as all of them
		r.ok(what, failures[0])
		return
	}
	for i, m := range running {
		s.record(m, probes[i], failures[i])
	}
}

// readKeyCounts counts the keys of each control plane on a member that has answered.
func (r *reader) readKeyCounts(ctx context.Context, s *report) {
	answered := slices.IndexFunc(s.Members, func(m *member) bool { return m.Status != nil })
	if answered < 0 || len(s.ControlPlanes) == 0 {
		return
	}
	prefixes := []string{""}
	for _, p := range s.ControlPlanes {
		prefixes = append(prefixes, p.prefix)
	}
	if counts, err := r.countKeys(ctx, s.Members[answered], prefixes...); r.ok("key counts", err) {
		s.Keys = counts[0]
		for i, p := range s.ControlPlanes {
			p.Keys = &counts[i+1]
		}
	}
}

// record adds a member's answer to the report.
func (s *report) record(m *member, probe etcd.ProbeResult, failure error) {
	if failure != nil {
		m.setDown("no response: " + failure.Error())
		return
	}
	m.probe = probe
	if probe.Status == nil {
		m.Problem = probe.Cause
		return
	}
	answer := members.StatusOf(*probe.Status)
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

// observation returns what the plugin has found out about the members, for the assessment.
func (s *report) observation() *protectionv1alpha1.HealthCheck {
	var all []assessment.MemberObservation
	for _, m := range s.Members {
		all = append(all, assessment.MemberObservation{Voter: !m.Learner, Running: !m.down, Ready: m.Ready, Probe: m.probe})
	}
	return new(assessment.Summarize(all))
}

// countKeys counts the keys below each prefix on one member.
func (r *reader) countKeys(ctx context.Context, m *member, prefixes ...string) (counts []int64, err error) {
	target, err := r.connector.AdminTarget(ctx, r.cluster, m.host)
	if err != nil {
		return nil, err
	}
	err = r.forward(ctx, m, func(dialer etcd.NetDialer) error {
		ctx, cancel := context.WithTimeout(ctx, countTimeout)
		defer cancel()
		counts, err = dialer.CountPrefixes(ctx, target, prefixes)
		return err
	})
	return counts, err
}

// CountKeys returns the number of keys on the first member that has any. It returns zero only if every member has answered so.
func CountKeys(ctx context.Context, env *command.Env, c client.Reader, name client.ObjectKey) (int64, error) {
	r, s := &reader{Reader: c, config: env.RESTConfig}, &report{Etcd: fleet.New(name.Namespace, name.Name)}
	if r.readCluster(ctx, s); r.firstError != nil || len(s.Members) == 0 {
		return 0, cmp.Or(r.firstError, errors.New("it has no members"))
	}
	return firstCount(s.Members, func(m *member) (int64, error) {
		counts, err := r.countKeys(ctx, m, "")
		if err != nil {
			return 0, err
		}
		return counts[0], nil
	})
}

// firstCount passes over members that are down, because the others may have data. If none has, it returns the first failure.
func firstCount(all []*member, count func(*member) (int64, error)) (_ int64, failure error) {
	for _, m := range all {
		if m.pod == "" {
			failure = cmp.Or(failure, fmt.Errorf("member %s is not running", m.Name))
			continue
		}
		keys, err := count(m)
		if keys > 0 {
			return keys, nil
		}
		failure = cmp.Or(failure, err)
	}
	return 0, failure
}
