package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// countTimeout limits the time for counting the keys of all control planes.
const countTimeout = 3 * time.Second

// allKeys is the prefix that matches every key.
const allKeys = ""

// readKeyCounts counts all keys, and the keys of each control plane, on a member that has answered.
func (c *collector) readKeyCounts(ctx context.Context, r *report) {
	m := r.firstMemberWithStatus()
	if m == nil || len(r.ControlPlanes) == 0 {
		return
	}

	prefixes := []string{allKeys}
	for _, plane := range r.ControlPlanes {
		prefixes = append(prefixes, plane.prefix)
	}
	counts, err := c.countKeys(ctx, m, prefixes...)
	if err != nil {
		c.noteFailure("key counts", err)
		return
	}

	r.Keys = counts[0]
	planeCounts := counts[1:]
	for i, plane := range r.ControlPlanes {
		plane.Keys = &planeCounts[i]
	}
}

// countKeys counts the keys below each prefix on one member.
func (c *collector) countKeys(ctx context.Context, m *member, prefixes ...string) (counts []int64, err error) {
	target, err := c.connector.AdminTarget(ctx, c.cluster, m.host)
	if err != nil {
		return nil, err
	}
	err = c.withPortForward(ctx, m, func(dialer etcd.NetDialer) error {
		ctx, cancel := context.WithTimeout(ctx, countTimeout)
		defer cancel()

		var countErr error
		counts, countErr = dialer.CountPrefixes(ctx, target, prefixes)
		return countErr
	})
	return counts, err
}

// CountKeys returns the number of keys on the first member of an etcd that has any. It returns zero without an error
// only if every member has answered that it has no keys.
func CountKeys(ctx context.Context, env *command.Env, kube client.Reader, key client.ObjectKey) (int64, error) {
	c := &collector{Reader: kube, restConfig: env.RESTConfig}
	r := newReport(key)
	c.readMembers(ctx, r)
	if c.firstError != nil {
		return 0, c.firstError
	}
	if len(r.Members) == 0 {
		return 0, errors.New("it has no members")
	}

	return firstNonZeroCount(r.Members, func(m *member) (int64, error) {
		counts, err := c.countKeys(ctx, m, allKeys)
		if err != nil {
			return 0, err
		}
		return counts[0], nil
	})
}

// firstNonZeroCount returns the count of the first member that has keys. It continues past members that are down,
// because another member may have data. If no member has keys, it returns the first failure, if there was one.
func firstNonZeroCount(all []*member, count func(*member) (int64, error)) (int64, error) {
	var firstFailure error
	for _, m := range all {
		if m.pod == "" {
			firstFailure = cmp.Or(firstFailure, fmt.Errorf("member %s is not running", m.Name))
			continue
		}
		keys, err := count(m)
		if keys > 0 {
			return keys, nil
		}
		firstFailure = cmp.Or(firstFailure, err)
	}
	return 0, firstFailure
}
