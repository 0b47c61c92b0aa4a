package keysync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

const (
	// defaultUnavailableTimeout is how long etcd may be unavailable before a restore that has written nothing fails.
	defaultUnavailableTimeout = 30 * time.Second
	// The pause between two attempts doubles within these bounds.
	minPause, maxPause = 100 * time.Millisecond, 3 * time.Second
)

// connection is a connection to the running etcd that moves to another member after each failure.
type connection struct {
	runner  *Runner
	request Request
	// report is called with the cause of each failure.
	report func(error)

	space  etcd.KeySpace // nil while disconnected
	host   string        // the member that is, or was last, in use
	health health
}

// retry calls do with a connection until it succeeds. It gives up after UnavailableTimeout, but only while mayGiveUp returns true.
func (c *connection) retry(ctx context.Context, mayGiveUp func() bool, do func(etcd.KeySpace) error) error {
	var failingSince time.Time
	for failures := 0; ; failures++ {
		err := c.dial(ctx)
		if err == nil {
			err = do(c.space)
		}
		if err == nil || ctx.Err() != nil || (fault.ClassOf(err) == fault.Terminal && mayGiveUp()) {
			return err
		}
		c.close()
		c.report(err)
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if time.Since(failingSince) >= cmp.Or(c.runner.UnavailableTimeout, defaultUnavailableTimeout) && mayGiveUp() {
			return c.health.explain(err)
		}
		if !backoff.Sleep(ctx, backoff.Delay(minPause, maxPause, failures)) {
			return errors.Join(err, ctx.Err())
		}
	}
}

func (c *connection) close() {
	if c.space != nil {
		_ = c.space.Close()
		c.space = nil
	}
}

// dial connects to the best member, unless there is a connection. Every member reads and writes through the quorum.
func (c *connection) dial(ctx context.Context) error {
	if c.space != nil {
		return nil
	}
	memberClient, cluster := c.request.Members, c.request.Cluster
	hosts, err := memberClient.MemberHosts(ctx, cluster)
	if err != nil {
		return err
	}
	statuses := memberClient.Statuses(ctx, cluster, hosts)
	c.health = healthOf(hosts, statuses, members.ClusterID(cluster))
	best := c.choose(hosts, statuses)
	if best < 0 {
		return fmt.Errorf("no member responds: %s", c.health.lastError)
	}
	c.host = hosts[best]
	c.space, err = c.runner.Dial(ctx, memberClient, cluster, c.host)
	return err
}

// Dial connects to the keys of one member, as root if auth is enabled.
func (r *Runner) Dial(ctx context.Context, via *members.Connector, cluster *unstructured.Unstructured, host string) (etcd.KeySpace, error) {
	config, err := via.TLS(ctx, cluster)
	if err != nil {
		return nil, err
	}
	target, err := via.AsRoot(ctx, cluster, members.MemberTarget(host, config))
	if err != nil {
		return nil, err
	}
	return r.DialKeySpace(target)
}

// quota returns the lowest quota of the cluster and its members: a raised one counts only once it is rolled out.
func (c *connection) quota(ctx context.Context) (int64, error) {
	owned, err := members.Of(ctx, c.request.Members.Reader, c.request.Cluster)
	if err != nil {
		return 0, err
	}
	quota := c.request.QuotaBytes
	for i := range owned {
		quota = min(quota, specdiff.Quota(owned[i].Spec.Options))
	}
	return quota, nil
}

// choose prefers members that see a leader, then those that did not just fail, then the leader. It returns -1 if none is usable.
func (c *connection) choose(hosts []string, statuses []observed.MemberStatus) int {
	best, bestRank := -1, -1
	for i, a := range statuses {
		rank := 0
		for _, good := range []bool{a.HasLeader, hosts[i] != c.host, a.IsLeader} {
			if rank *= 2; good {
				rank++
			}
		}
		if usable(a, members.ClusterID(c.request.Cluster)) && rank > bestRank {
			best, bestRank = i, rank
		}
	}
	return best
}

func usable(a observed.MemberStatus, clusterID string) bool {
	return a.Error == "" && a.ClusterID == clusterID && !a.Learner
}

// health is what the members reported when a connection was last made.
type health struct {
	members, responding int
	lastError           string
	revision, size      int64 // the highest of all members
	full                bool  // alarm NOSPACE
	corrupt             string
}

func healthOf(hosts []string, statuses []observed.MemberStatus, clusterID string) health {
	h := health{members: len(hosts), lastError: "the cluster has no voting member"}
	names := map[uint64]string{}
	var alarms []string
	for i, a := range statuses {
		h.lastError = cmp.Or(a.Error, h.lastError)
		if !usable(a, clusterID) {
			continue
		}
		h.responding++
		h.revision, h.size = max(h.revision, a.Revision), max(h.size, a.DBSize)
		names[a.MemberID], _, _ = strings.Cut(hosts[i], ".")
		alarms = append(alarms, a.Alarms...)
	}
	for _, alarm := range alarms {
		h.full = h.full || strings.Contains(alarm, "NOSPACE")
		if strings.Contains(alarm, "CORRUPT") {
			var id uint64
			_, _ = fmt.Sscanf(alarm, "memberID:%d", &id) // an alarm without an ID is reported for member 0
			h.corrupt = cmp.Or(names[id], fmt.Sprintf("%x", id))
		}
	}
	return h
}

// alarm returns why etcd refuses all writes, or empty strings.
func (h health) alarm() (reason, message string) {
	switch {
	case h.corrupt != "":
		return backupsv1alpha1.ReasonCorruptAlarm, fmt.Sprintf("the running etcd has a CORRUPT alarm for member %s and refuses all writes. "+
			"Create an EtcdOpsRequest of type ReplaceMember with spec.member: %[1]s, which also clears the alarm. "+
			"Then create a new RestoreJob", h.corrupt)
	case h.full:
		return backupsv1alpha1.ReasonQuotaTooSmall, "the running etcd is full (alarm NOSPACE) and refuses all writes. " +
			"Raise the EtcdCluster's spec.options.quotaBackendBytes (chart value quotaBackendBytes), which also clears the alarm. " +
			"If much of the database is unused, an EtcdOpsRequest of type Defragment does too. Then create a new RestoreJob"
	}
	return "", ""
}

// explain turns the last of a series of failures into a terminal error with cause and remedy.
func (h health) explain(err error) error {
	if reason, message := h.alarm(); reason != "" {
		return fault.Terminalf(reason, "%s", message)
	}
	if h.responding <= h.members/2 {
		return fault.Terminalf(backupsv1alpha1.ReasonNotRunning, "the running etcd has no quorum, %d of %d members respond (%s). "+
			"Bring the members back: check their Pods and nodes, and delete member Pods that have ended. Then create a new RestoreJob",
			h.responding, h.members, h.lastError)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonNotRunning,
		"the running etcd cannot be used: %s. Fix that, then create a new RestoreJob", err.Error())
}
