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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

const (
	// keepHeads is how long the state is kept after the last write to a log, if no Plan or Backup needs the state. The
	// store may still have bases. An import can bring them back, and a restore from them needs the heads.
	keepHeads = 30 * 24 * time.Hour
	// deletionTimeout bounds one attempt to sweep or to trim. The next attempt continues the deletion.
	deletionTimeout = 2 * time.Minute
	// sweepRetry is the requeue interval after a sweep has failed or timed out.
	sweepRetry = time.Hour
	// sweepRecheck is the requeue interval while something is left that no Backup needs, such as a log whose base
	// records have outlived their Backups.
	sweepRecheck = 24 * time.Hour
)

// leftovers is what a sweep has to do for one etcd.
type leftovers struct {
	state changelogstate.State
	// logsToDelete are the logs that no Backup needs, and that will not be continued.
	logsToDelete []changelogstate.Log
	// logsToKeep is the number of the other logs that are still in the store.
	logsToKeep int
	// stateUnused means that no Plan and no Backup needs the state.
	stateUnused bool
	// stateExpired means that the state is unused, and that no log was written within keepHeads.
	stateExpired bool
}

// sweep deletes the ended logs that have no base, and then the state if nothing needs it. It returns when to look
// again, or 0.
//
// The state is the etcd's ConfigMap. It has the head of each log, which says how far that log was written.
func (r *Reconciler) sweep(ctx context.Context, key client.ObjectKey) (requeueAfter time.Duration, err error) {
	cached, err := r.findLeftovers(ctx, r.Client, r.Cached, key)
	if err != nil {
		return 0, err
	}
	if len(cached.logsToDelete) == 0 && !cached.stateUnused {
		return 0, nil
	}

	// The caches may be behind, so the API server decides what is deleted.
	left, err := r.findLeftovers(ctx, r.Uncached, r.Uncached, key)
	if err != nil {
		return 0, err
	}
	swept, deleteErr := r.deleteLogs(ctx, key.Namespace, left.logsToDelete)

	allSwept := len(swept) == len(left.logsToDelete)
	nothingLeft := left.stateUnused && allSwept && left.logsToKeep == 0
	// An expired state is deleted even if its logs could not be, because the store may never be reachable again.
	if nothingLeft || left.stateExpired {
		ctx = actionlog.WithCause(ctx, "no Plan or Backup needs the change log")
		return 0, changelogstate.Delete(ctx, r.Client, left.state)
	}

	switch {
	case deleteErr != nil:
		log.FromContext(ctx).Info("cannot delete a change log without a base yet", "cause", deleteErr.Error())
		requeueAfter = sweepRetry
	case !allSwept || left.stateUnused:
		requeueAfter = sweepRecheck
	}
	return requeueAfter, r.saveSwept(ctx, key, swept)
}

// findLeftovers reads the state and the Backups of an etcd, and finds what nothing needs any more.
func (r *Reconciler) findLeftovers(
	ctx context.Context, stateReader, backupReader client.Reader, key client.ObjectKey,
) (leftovers, error) {
	state, found, err := r.readState(ctx, stateReader, key)
	if err != nil {
		return leftovers{}, err
	}
	if !found {
		return leftovers{}, nil
	}
	backups, err := changelogstate.Backups(ctx, backupReader, key)
	if err != nil {
		return leftovers{}, err
	}
	return leftoversOf(state, backups, r.Now()), nil
}

func leftoversOf(state changelogstate.State, backups []metav1.PartialObjectMetadata, now time.Time) leftovers {
	logs := state.All()
	inUse := func(l changelogstate.Log) bool { return anyBackupNeeds(l, backups, now) }
	headIsRecent := func(l changelogstate.Log) bool { return now.Sub(l.Head.Through) < keepHeads }

	left := leftovers{state: state}
	left.stateUnused = len(state.Ledger.Plans) == 0 && !slices.ContainsFunc(logs, inUse)
	left.stateExpired = left.stateUnused && !slices.ContainsFunc(logs, headIsRecent)

	for _, l := range logs {
		if slices.Contains(state.Ledger.Swept, l.ID()) {
			continue
		}
		// An open log stays until the state expires, because a writer that comes back may continue that log.
		ended := l.Cause != ""
		endedUnused := ended && !inUse(l)
		if endedUnused || left.stateExpired {
			left.logsToDelete = append(left.logsToDelete, l)
		} else {
			left.logsToKeep++
		}
	}
	return left
}

// anyBackupNeeds reports whether one of the Backups is a base of a log, or may still become a base of that log.
func anyBackupNeeds(l changelogstate.Log, backups []metav1.PartialObjectMetadata, now time.Time) bool {
	for i := range backups {
		if backupNeeds(l, &backups[i], now) {
			return true
		}
	}
	return false
}

func backupNeeds(l changelogstate.Log, backup metav1.Object, now time.Time) bool {
	if base, isBase := changelogstate.BaseOf(backup); isBase {
		return base.LogID == l.ID()
	}

	_, isCandidate := changelogstate.CandidateOf(backup)
	mayBecomeBase := isCandidate || changelogstate.Undecided(backup, now)
	// A Backup that was created before the log's start or after its end never becomes a base of that log.
	taken := takenBy(backup)
	takenDuringLog := taken.After(l.Head.Started) && !taken.After(l.Head.Through)
	return mayBecomeBase && takenDuringLog
}

// deleteLogs deletes logs from S3, except the logs that still have a base record. It continues after an error, and
// returns the IDs of the logs that are gone.
func (r *Reconciler) deleteLogs(
	ctx context.Context, namespace string, logs []changelogstate.Log,
) (swept []string, err error) {
	if len(logs) == 0 {
		return nil, nil
	}
	ctx = actionlog.WithCause(ctx, "the change log has ended, and has no base")
	ctx, cancel := context.WithTimeout(ctx, deletionTimeout)
	defer cancel()

	keys, err := changelogstate.TrustedKeys(ctx, r.Uncached, r.Namespace)
	if err != nil {
		return nil, err
	}

	var errs []error
	for _, l := range logs {
		deleted, err := r.deleteLog(ctx, namespace, keys, l)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if deleted {
			swept = append(swept, l.ID())
		}
	}
	return swept, errors.Join(errs...)
}

// deleteLog deletes one log from S3, unless the log has a base record. Such a record can outlive its Backup, and an
// import can bring that Backup back.
func (r *Reconciler) deleteLog(
	ctx context.Context, namespace string, keys changelog.Keys, l changelogstate.Log,
) (deleted bool, err error) {
	dir, err := r.openDirectory(ctx, namespace, l)
	if err != nil {
		return false, err
	}
	hasBaseRecord, err := changelog.HasBase(ctx, dir, keys, l.ID())
	if err != nil {
		return false, err
	}
	if hasBaseRecord {
		return false, nil
	}

	if err := changelog.RemoveLog(ctx, dir, keys, l.ID()); err != nil {
		return false, err
	}
	folder := folderOf(l)
	actionlog.Log(ctx, actionlog.Delete, folder, "deleted "+folder)
	return true, nil
}

// folderOf names the folder of a log in S3, for the action log.
func folderOf(l changelogstate.Log) string {
	return actionlog.S3Object(l.Destination.Bucket, l.Destination.Prefix+"changelog/"+l.ID()+"/")
}

// saveSwept adds the IDs of deleted logs to the ledger. It also drops the IDs of the logs whose heads are gone.
func (r *Reconciler) saveSwept(ctx context.Context, key client.ObjectKey, swept []string) error {
	return r.updateLedger(ctx, key, func(state *changelogstate.State) bool {
		headIsGone := func(id string) bool { return !hasHead(state, id) }
		state.Ledger.Swept = append(state.Ledger.Swept, swept...)
		state.Ledger.Swept = slices.DeleteFunc(state.Ledger.Swept, headIsGone)
		return len(swept) > 0
	})
}
