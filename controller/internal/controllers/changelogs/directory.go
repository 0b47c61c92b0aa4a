package changelogs

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// atCurrentAddress returns a copy of a log whose destination is where its segments are now. The state has the address
// at which they were written, and the store may have moved since.
func (r *Reconciler) atCurrentAddress(ctx context.Context, namespace string, l changelogstate.Log) (changelogstate.Log, error) {
	etcd := client.ObjectKey{Namespace: namespace, Name: l.Head.Application}
	var err error
	l.Destination, err = r.Sources.Folder(ctx, etcd, l.Destination)
	return l, err
}

// openDirectory opens the folder that has the segments and the base records of a log.
func (r *Reconciler) openDirectory(ctx context.Context, namespace string, l changelogstate.Log) (changelog.Directory, error) {
	l, err := r.atCurrentAddress(ctx, namespace, l)
	if err != nil {
		return nil, err
	}
	return r.Store.LogDirectory(ctx, namespace, l.Source())
}

// mayAwaitMove reports whether work on a recent Backup should wait, although its location was refused. The store may
// have a new address that the strategy does not declare yet.
func mayAwaitMove(refusal error, taken, now time.Time) bool {
	misplaced := deletionmark.IsMisplacedReason(fault.ReasonOf(refusal, ""))
	return misplaced && now.Sub(taken) < changelogstate.Patience
}
