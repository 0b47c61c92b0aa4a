package capture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/go-logr/logr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// freeLogs is the number of logs that may start and end within an hour before the next log is delayed.
	freeLogs = 3
	// maxLogDelayFactor limits the delay of a log to this multiple of Capture.LogDelay.
	maxLogDelayFactor = 15
)

// startLog opens a new log, and writes the log's head into the state. The log begins after the revision in firstProbe.
// That is where etcd was when the capture connected.
func (c *Capture) startLog(ctx context.Context, member Member, firstProbe probe) error {
	auth, err := member.Auth(ctx)
	if err != nil {
		return err
	}

	identity := changelog.Identity{
		Namespace:   c.state.Namespace,
		Application: c.state.Application,
		Lineage:     c.assignment.Lineage,
		ClusterID:   formatClusterID(firstProbe.Position),
		LogID:       changelog.NewLogID(),
	}
	open := changelogstate.Log{
		Head:        changelog.NewHead(identity, firstProbe.Revision, firstProbe.startedAt),
		ClusterUID:  c.assignment.ClusterUID,
		Destination: c.assignment.Destination,
		Auth:        auth,
		Filter:      changelog.FilterByValue,
		Last:        readFingerprint(ctx, member, firstProbe.Revision),
	}

	c.log = newBuffer(open, c.Budget)
	if err := c.moveHead(ctx); err != nil {
		c.reset()
		return err
	}
	logr.FromContextOrDiscard(ctx).Info("Started a change log", "log", identity.LogID, "revision", firstProbe.Revision)
	return nil
}

// endLog ends the open log at the head that the state has, and resets the capture.
func (c *Capture) endLog(ctx context.Context, gap *gapError) error {
	head := c.state.Logs.Open.Head
	logs := c.state.End(gap.cause)
	logs.Ended[len(logs.Ended)-1].RevisionFell = gap.revisionFell
	logs.Problem = ""
	if err := c.setLogs(ctx, logs); err != nil {
		return err
	}

	c.reset()
	logr.FromContextOrDiscard(ctx).Info("Ended a change log",
		"log", head.LogID, "revision", head.Revision, "cause", gap.Error())
	return nil
}

// checkLogMayStart returns an error while the next log has to wait: for a new lineage, or because too many logs have
// ended recently.
func (c *Capture) checkLogMayStart() error {
	if c.state.NeedsNewLineage() {
		return errors.New("etcd's revision went back, and the controller has not started a new lineage yet")
	}
	ended := c.state.Logs.Ended
	startAt := nextLogStart(ended, c.assignment.ClusterUID, c.LogDelay, time.Now())
	if time.Now().Before(startAt) {
		return fmt.Errorf("the log has ended more than %d times within an hour, last with %s; "+
			"the next one starts at %s", freeLogs, newestLog(ended).Cause, text.Time(startAt))
	}
	return nil
}

// nextLogStart returns when the next log may start, or the zero time if it need not wait.
//
// Each new log needs a snapshot to start from, so an etcd whose logs keep ending gets only a few logs an hour. The logs
// of previous EtcdClusters do not count, because a restore is deliberate.
func nextLogStart(ended []changelogstate.Log, clusterUID string, delay time.Duration, now time.Time) time.Time {
	recentLogs := 0
	for i := range ended {
		log := &ended[i]
		if log.ClusterUID == clusterUID && now.Sub(log.Head.Started) < time.Hour {
			recentLogs++
		}
	}
	if recentLogs <= freeLogs {
		return time.Time{}
	}

	// The first log that has to wait gets the plain delay.
	doublings := recentLogs - freeLogs - 1
	return newestLog(ended).Head.Started.Add(backoff.Delay(delay, maxLogDelayFactor*delay, doublings))
}

// newestLog returns the log that has started last. There must be at least one log.
func newestLog(logs []changelogstate.Log) changelogstate.Log {
	return slices.MaxFunc(logs, func(a, b changelogstate.Log) int { return a.Head.Started.Compare(b.Head.Started) })
}

// formatClusterID formats a cluster's ID in hex, as etcd does.
func formatClusterID(position watch.Position) string {
	return strconv.FormatUint(position.ClusterID, 16)
}
