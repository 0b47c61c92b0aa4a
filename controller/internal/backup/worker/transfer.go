package worker

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// MaxBackupTransfers is how many transfers of backups fit into the controller's memory. A backup holds its etcd's lock
// during TransferInBackground, so the caller must start no more than these.
const MaxBackupTransfers = 8

// Spool is the work of a transfer. It gets an empty workspace, in which it must reserve the space that it needs.
type Spool func(context.Context, *scratch.Workspace) error

// Transfer runs a restore's transfer of a snapshot from etcd to a private store. Transfers run in the controller,
// because a worker may reach neither of the two. Only a few run at once.
func (q *Queue) Transfer(ctx context.Context, namespace string, spool Spool) error {
	return q.transfers.withRestoreSlot(ctx, namespace, func(*slot) error { return q.inWorkspace(ctx, spool) })
}

// TransferInBackground is Transfer for a backup. It starts over if a restore needs its space.
func (q *Queue) TransferInBackground(ctx context.Context, namespace string, spool Spool) error {
	for {
		attempt, cancel := context.WithCancelCause(ctx)
		s, err := q.backupTransfers.acquire(attempt, namespace, func() { cancel(errPreempted) })
		if err == nil {
			err = q.inWorkspace(attempt, spool)
			s.release()
		}
		cancel(nil)
		if err == nil || !wasPreempted(attempt) {
			return err
		}
	}
}

func (q *Queue) inWorkspace(ctx context.Context, spool Spool) error {
	const reservedLater = 0
	space, err := q.Local.Scratch.Open(ctx, reservedLater)
	if err != nil {
		return err
	}
	defer func() { _ = space.Close() }()
	return spool(ctx, space)
}
