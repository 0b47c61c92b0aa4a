package state

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// mirrorPollInterval is the pause between two readings of a mirror that is behind.
const mirrorPollInterval = 10 * time.Second

// behindError means that a change log has later writes than any store that could be read.
type behindError struct {
	// through is how far the log has been written.
	through time.Time
	// mayCatchUp means that the log is still written, and so still copied.
	mayCatchUp bool
}

func (e *behindError) Error() string {
	return "its change log continues until at least " + FormatSecond(e.through)
}

// readHeads reads the cluster's record of how far the etcd's change logs have been written.
func (r Reader) readHeads(ctx context.Context, s *State) (err error) {
	s.logs, _, err = changelogstate.Get(ctx, r.Client, r.ControllerNamespace, s.request.Etcd.Namespace, s.request.Etcd.Name)
	return err
}

// logsOfLineage returns the cluster's logs that can continue the state. What an earlier run has restored does not.
func (s *State) logsOfLineage() []changelogstate.Log {
	return slices.DeleteFunc(slices.Clone(s.logs.All()), func(log changelogstate.Log) bool {
		sameLog := s.Position != nil && s.Position.LogID == log.ID()
		sameCluster := log.ClusterUID != "" && log.ClusterUID == s.Snapshot.State().ClusterUID
		if sameLog || sameCluster {
			return false
		}
		return log.Head.Lineage != s.Snapshot.Lineage || slices.Contains(s.request.OwnClusters, log.ClusterUID)
	})
}

// checkReachesHeads returns a behindError if a log has writes after the state. If horizon is set, only the writes
// before it count.
func (s *State) checkReachesHeads(horizon time.Time) error {
	for _, log := range s.logsOfLineage() {
		head := log.Head
		hasMore := head.Stored > max(head.Start, s.Revision()) && head.Through.After(s.RecoveredTime())
		beganTooLate := !horizon.IsZero() && head.Started.After(horizon)
		if hasMore && !beganTooLate {
			return &behindError{through: head.Through, mayCatchUp: s.continuesIn(log)}
		}
	}
	return nil
}

// continuesIn reports whether a log is still written, and its next segments could extend the state.
func (s *State) continuesIn(log changelogstate.Log) bool {
	isOpen := s.request.Running && log.Cause == ""
	isOtherLog := s.Position != nil && s.Position.LogID != log.ID()
	return isOpen && !isOtherLog
}

// awaitMirror calls choose with a copy of the state, until that reaches the newest data or the patience is used up. The
// state then becomes the last attempt. If that is still behind, the error offers to accept it.
func (r Reader) awaitMirror(ctx context.Context, s *State, choose func(attempt *State) error) error {
	deadline := time.Now().Add(r.Patience)
	for {
		attempt := *s
		err := choose(&attempt)
		behind, isBehind := errors.AsType[*behindError](err)
		if !isBehind {
			*s = attempt
			return err
		}
		if !behind.mayCatchUp || !time.Now().Before(deadline) {
			*s = attempt
			return s.errBehind(behind)
		}

		r.Progressf("Waiting until the mirror has the last changes of %s…", s.request.Etcd)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(min(mirrorPollInterval, time.Until(deadline))):
		}
	}
}

func (s *State) errBehind(behind *behindError) error {
	cause := fmt.Errorf("the source ends at %s, but %w", FormatSecond(s.RecoveredTime()), behind)
	if s.primaryErr != nil {
		cause = fmt.Errorf("%w. The primary store did not help: %w", cause, s.primaryErr)
	}
	return s.errPassesOver(cause)
}

// errPassesOver refuses a state that is not the newest, and offers to accept it.
func (s *State) errPassesOver(cause error) error {
	return &refusal{cause: cause, remedy: "To give up the later data, use " + s.offer(WithoutNewer, s.asChoice())}
}

// checkNoNewerRefused refuses a state if one of some snapshots is newer and cannot be read, unless the user has chosen
// the state, or another lineage than that snapshot's.
func (s *State) checkNoNewerRefused(snapshots []*importer.Item) error {
	refused := describeRefusedAfter(snapshots, s.RecoveredTime())
	if refused == "" {
		return nil
	}
	ofOtherLineage := describeRefusedAfter(s.request.inNamedLineages(snapshots), s.RecoveredTime()) == ""
	if ofOtherLineage || s.acceptsUnreadable(snapshots) {
		s.Warnf("this is not the newest snapshot: %s", refused)
		return nil
	}
	return s.errPassesOver(fmt.Errorf("its last readable state is of %s, and %s",
		FormatSecond(s.RecoveredTime()), refused))
}
