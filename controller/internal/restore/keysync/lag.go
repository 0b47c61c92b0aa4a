package keysync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

var errMemberLags = errors.New("has not caught up")

// memberSet selects the members that a wait asks. Each call to a member that is down takes until its timeout.
type memberSet int

const (
	allMembers memberSet = iota
	respondingMembers
)

// lagCheck keeps a write from leaving a member behind. Such a member needs a copy of the whole database, and the leader
// drops no entry from its memory while it sends that copy.
type lagCheck struct {
	request Request
	timeout time.Duration
	// down has the hosts of the members that are not waited for until they respond again.
	down map[string]bool
}

func (c *connection) newLagCheck() *lagCheck {
	l := &lagCheck{
		request: c.request,
		timeout: cmp.Or(c.runner.UnavailableTimeout, defaultUnavailableTimeout),
		down:    map[string]bool{},
	}
	for _, host := range c.health.silentHosts {
		l.down[host] = true
	}
	return l
}

// await waits until the members have applied the entries that any of them has applied by now. It returns errMemberLags
// if one is still behind after the timeout.
//
// A member that stops responding, or has lost its leader, may be overloaded or restarting. It is waited for once, and
// counts as down after the timeout.
func (l *lagCheck) await(ctx context.Context, asked memberSet) error {
	hosts, err := l.request.Members.MemberHosts(ctx, l.request.Cluster)
	if err != nil {
		return err
	}
	if asked == respondingMembers {
		hosts = slices.DeleteFunc(hosts, func(host string) bool { return l.down[host] })
	}

	applied := l.appliedIndexes(ctx, hosts)
	var target uint64
	for _, index := range applied {
		target = max(target, index)
	}

	deadline := time.Now().Add(l.timeout)
	for polls := 0; ; polls++ {
		hosts = slices.DeleteFunc(hosts, func(host string) bool {
			index, responds := applied[host]
			caughtUp := responds && index >= target
			return l.down[host] || caughtUp
		})
		if len(hosts) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return l.giveUp(hosts, applied, target)
		}
		if !backoff.Sleep(ctx, backoff.Delay(minPause, time.Second, polls)) {
			return ctx.Err()
		}
		applied = l.appliedIndexes(ctx, hosts)
	}
}

// appliedIndexes returns the applied index of each member that responds and has a leader.
func (l *lagCheck) appliedIndexes(ctx context.Context, hosts []string) map[string]uint64 {
	cluster := l.request.Cluster
	applied := map[string]uint64{}
	for i, status := range l.request.Members.Statuses(ctx, cluster, hosts) {
		if status.HasLeader && status.ClusterID == members.ClusterID(cluster) {
			applied[hosts[i]] = status.Applied
			delete(l.down, hosts[i])
		}
	}
	return applied
}

// giveUp ends a wait whose time is up. hosts are the members that have not reached the target.
func (l *lagCheck) giveUp(hosts []string, applied map[string]uint64, target uint64) (err error) {
	for _, host := range hosts {
		index, responds := applied[host]
		if !responds {
			l.down[host] = true
			continue
		}
		name, _, _ := strings.Cut(host, ".")
		err = fmt.Errorf("member %s %w in %s, and is %d Raft entries behind. "+
			"The write waits for it: check its disk and network", name, errMemberLags, l.timeout, target-index)
	}
	return err
}
