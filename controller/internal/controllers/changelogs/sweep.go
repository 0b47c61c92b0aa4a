package changelogs

import (
	"context"
	"errors"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

const (
	// keepHeads is how long the state outlives its Plans and Backups while the store may still have bases, which an import can bring back.
	keepHeads = 30 * 24 * time.Hour
	// sweepTimeout bounds one attempt, which continues after sweepRetry.
	sweepTimeout = 2 * time.Minute
	sweepRetry   = time.Hour
	// sweepRecheck is the interval for a log whose base records have outlived their Backups.
	sweepRecheck = 24 * time.Hour
)

// needed reports whether a Backup is a base of the log or may become one. A Backup that is created after a log's end never does.
func needed(l logstate.Log, backups []metav1.PartialObjectMetadata, now time.Time) bool {
	return slices.ContainsFunc(backups, func(o metav1.PartialObjectMetadata) bool {
		if b, ok := logstate.BaseOf(&o); ok {
			return b.LogID == l.ID()
		}
		_, candidate := logstate.CandidateOf(&o)
		return (candidate || logstate.Undecided(&o, now)) && !takenBy(&o).After(l.Head.Through) && takenBy(&o).After(l.Head.Started)
	})
}

// leftovers is what a sweep has to do for one etcd.
type leftovers struct {
	// logs have ended, and no Backup needs them.
	logs []logstate.Log
	// unused means that no Plan and no Backup needs the state, and expired that its heads have been kept long enough.
	unused, expired bool
	// rest counts the other logs that were not swept.
	rest int
}

func (r *Reconciler) findLeftovers(
	ctx context.Context, states, metadata client.Reader, key client.ObjectKey,
) (logstate.State, leftovers, error) {
	s, found, err := logstate.Get(ctx, states, r.Namespace, key.Namespace, key.Name)
	if !found {
		return s, leftovers{}, err
	}
	backups, err := logstate.Backups(ctx, metadata, key)
	if err != nil {
		return s, leftovers{}, err
	}
	now, all := r.Now(), s.All()
	inUse := func(l logstate.Log) bool { return needed(l, backups, now) }
	left := leftovers{unused: len(s.Ledger.Plans) == 0 && !slices.ContainsFunc(all, inUse)}
	left.expired = left.unused && !slices.ContainsFunc(all, func(l logstate.Log) bool { return now.Sub(l.Head.Through) < keepHeads })
	for _, l := range all {
		switch {
		case slices.Contains(s.Ledger.Swept, l.ID()):
		case left.expired, l.Cause != "" && !inUse(l): // a writer that returns may continue an open log
			left.logs = append(left.logs, l)
		default:
			left.rest++
		}
	}
	return s, left, nil
}

// sweep deletes the ended logs that have no base, and then the state if nothing needs it. It returns when to look again.
func (r *Reconciler) sweep(ctx context.Context, key client.ObjectKey) (again time.Duration, err error) {
	if _, left, err := r.findLeftovers(ctx, r.Client, r.Metadata, key); err != nil || len(left.logs) == 0 && !left.unused {
		return 0, err
	}
	s, left, err := r.findLeftovers(ctx, r.Reader, r.Reader, key)
	if err != nil {
		return 0, err
	}
	swept, failure := r.removeLogs(ctx, key.Namespace, left.logs)
	finished := len(swept) == len(left.logs)
	switch {
	case left.expired, left.unused && finished && left.rest == 0:
		return 0, logstate.Delete(actionlog.WithCause(ctx, "no Plan or Backup needs the change log"), r.Client, s)
	case failure != nil:
		log.FromContext(ctx).Info("cannot delete a change log without a base yet", "cause", failure.Error())
		again = sweepRetry
	case !finished, left.unused:
		again = sweepRecheck
	}
	return again, r.updateLedger(ctx, key, func(s *logstate.State) bool {
		s.Ledger.Swept = slices.DeleteFunc(append(s.Ledger.Swept, swept...), func(id string) bool {
			_, known := s.Log(id)
			return !known
		})
		return len(swept) > 0
	})
}

// removeLogs deletes ended logs from S3, except those that still have a base record. It returns the IDs of the logs that are gone.
func (r *Reconciler) removeLogs(ctx context.Context, namespace string, logs []logstate.Log) (swept []string, failure error) {
	if len(logs) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(actionlog.WithCause(ctx, "the change log has ended, and has no base"), sweepTimeout)
	defer cancel()
	keys, err := logstate.TrustedKeys(ctx, r.Reader, r.Namespace)
	if err != nil {
		return nil, err
	}
	for _, l := range logs {
		removed, err := r.removeLog(ctx, namespace, keys, l)
		if failure = errors.Join(failure, err); removed {
			swept = append(swept, l.ID())
		}
	}
	return swept, failure
}

func (r *Reconciler) removeLog(ctx context.Context, namespace string, keys changelog.Keys, l logstate.Log) (removed bool, err error) {
	dir, err := r.Store.LogDirectory(ctx, namespace, l.Source())
	if err != nil {
		return false, err
	}
	if kept, err := changelog.HasBase(ctx, dir, keys, l.ID()); err != nil || kept {
		return false, err
	}
	if err := changelog.RemoveLog(ctx, dir, keys, l.ID()); err != nil {
		return false, err
	}
	target := actionlog.S3Object(l.Destination.Bucket, l.Destination.Prefix+"changelog/"+l.ID()+"/")
	actionlog.Log(ctx, actionlog.Delete, target, "deleted "+target)
	return true, nil
}
