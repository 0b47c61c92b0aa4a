package keysync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

const (
	// defaultUnavailableTimeout is how long etcd may be unavailable before a restore that has written nothing fails.
	defaultUnavailableTimeout = 30 * time.Second

	// The pause between two attempts doubles from minPause to maxPause.
	minPause = 100 * time.Millisecond
	maxPause = 3 * time.Second
)

// connection is the connection of one request to the running etcd. It moves to another member after each failure.
type connection struct {
	runner  *Runner
	request Request
	// onFailure is called with the cause of each failure that may be retried.
	onFailure func(error)

	// space is nil while the connection is closed.
	space etcd.KeySpace
	// host is the member that is in use, or that was last in use.
	host   string
	health clusterHealth
}

// newConnection returns a closed connection that reports its failures to no one. The method retry opens it.
func (r *Runner) newConnection(req Request) *connection {
	return &connection{runner: r, request: req, onFailure: func(error) {}}
}

// retry calls do with an open connection until do succeeds or the context ends. It gives up at a terminal error, or
// after the UnavailableTimeout, but only if mayGiveUp returns true.
func (c *connection) retry(ctx context.Context, mayGiveUp func() bool, do func(etcd.KeySpace) error) error {
	var failingSince time.Time
	for failures := 0; ; failures++ {
		err := c.attempt(ctx, do)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		if fault.ClassOf(err) == fault.Terminal && mayGiveUp() {
			return err
		}

		c.close()
		c.onFailure(err)

		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		timedOut := time.Since(failingSince) >= cmp.Or(c.runner.UnavailableTimeout, defaultUnavailableTimeout)
		if timedOut && mayGiveUp() {
			return c.health.explain(err)
		}

		if !backoff.Sleep(ctx, backoff.Delay(minPause, maxPause, failures)) {
			return errors.Join(err, ctx.Err())
		}
	}
}

// always is the argument mayGiveUp of retry for a call that only reads from etcd.
func always() bool {
	return true
}

// isFirstAttempt is the argument mayGiveUp of retry for a restore. A resumed restore must not give up, because an
// earlier attempt may have written keys.
func (c *connection) isFirstAttempt() bool {
	return !c.request.Resumed
}

func (c *connection) attempt(ctx context.Context, do func(etcd.KeySpace) error) error {
	if err := c.dial(ctx); err != nil {
		return err
	}
	return do(c.space)
}

func (c *connection) close() {
	if c.space != nil {
		_ = c.space.Close()
		c.space = nil
	}
}

// dial connects to the best member, unless the connection is open. Any member will do, because each member reads and
// writes through the quorum.
func (c *connection) dial(ctx context.Context) error {
	if c.space != nil {
		return nil
	}

	connector := c.request.Members
	cluster := c.request.Cluster
	hosts, err := connector.MemberHosts(ctx, cluster)
	if err != nil {
		return err
	}
	statuses := connector.Statuses(ctx, cluster, hosts)
	c.health = healthOf(hosts, statuses, members.ClusterID(cluster))
	c.health.specOwner = cozystack.SpecOwnerOf(cluster)

	host, found := c.chooseHost(hosts, statuses)
	if !found {
		return fmt.Errorf("no member responds: %s", c.health.lastError)
	}

	c.host = host
	c.space, err = c.runner.Dial(ctx, connector, cluster, host)
	return err
}

// Dial connects to the keys of one member. It logs in as root if authentication is enabled.
func (r *Runner) Dial(
	ctx context.Context, via *members.Connector, cluster *unstructured.Unstructured, host string,
) (etcd.KeySpace, error) {
	target, err := rootTarget(ctx, via, cluster, host)
	if err != nil {
		return nil, err
	}
	return r.DialKeySpace(target)
}

func rootTarget(
	ctx context.Context, via *members.Connector, cluster *unstructured.Unstructured, host string,
) (etcd.Target, error) {
	config, err := via.TLS(ctx, cluster)
	if err != nil {
		return etcd.Target{}, err
	}
	return via.AsRoot(ctx, cluster, members.MemberTarget(host, config))
}

// chooseHost returns the usable member with the highest score. It returns false if no member is usable.
func (c *connection) chooseHost(hosts []string, statuses []observed.MemberStatus) (host string, found bool) {
	clusterID := members.ClusterID(c.request.Cluster)
	bestScore := -1
	for i, status := range statuses {
		if !isUsable(status, clusterID) {
			continue
		}
		if score := c.scoreMember(hosts[i], status); score > bestScore {
			bestScore = score
			host = hosts[i]
			found = true
		}
	}
	return host, found
}

// scoreMember prefers a member that sees a leader, then a member that has not just failed, and then the leader itself.
func (c *connection) scoreMember(host string, status observed.MemberStatus) int {
	// Each weight is more than all lower weights together.
	const (
		weightSeesLeader    = 4
		weightNotJustFailed = 2
		weightIsLeader      = 1
	)

	score := 0
	if status.HasLeader {
		score += weightSeesLeader
	}
	if host != c.host {
		score += weightNotJustFailed
	}
	if status.IsLeader {
		score += weightIsLeader
	}
	return score
}

// isUsable reports whether a member has answered as a voting member of the expected cluster.
func isUsable(status observed.MemberStatus, clusterID string) bool {
	return status.Error == "" && status.ClusterID == clusterID && !status.Learner
}

// lowestQuota returns the lowest backend quota of the cluster and its members. A raised quota counts only once it is
// rolled out to all members.
func (c *connection) lowestQuota(ctx context.Context) (int64, error) {
	clusterMembers, err := members.Of(ctx, c.request.Members.Reader, c.request.Cluster)
	if err != nil {
		return 0, err
	}

	quota := c.request.QuotaBytes
	for i := range clusterMembers {
		quota = min(quota, rolloutdiff.Quota(clusterMembers[i].Spec.Options))
	}
	return quota, nil
}
