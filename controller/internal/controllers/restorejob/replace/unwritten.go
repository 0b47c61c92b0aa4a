package replace

import (
	"context"
	"errors"
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// compareTimeout bounds the check of one member, which may have to list all keys.
const compareTimeout = 3 * time.Minute

// unwritten keeps the cluster where somebody has written since the Backup, and the restore must lose nothing. It is the last look: what is written from here on is lost.
func (w replacing) unwritten(ctx context.Context) error {
	if !w.Checkpoint.Unwritten || w.Seen.RollingBack() {
		return nil
	}
	hosts, err := w.Members().MemberHosts(ctx, w.Cluster)
	if err != nil {
		return err
	}
	config, err := w.TLS(ctx, w.Cluster)
	if err != nil {
		return err
	}
	problem := errors.New("there is no member")
	for _, host := range hosts {
		var at int64
		if at, problem = w.writtenSince(ctx, members.MemberTarget(host, config)); problem != nil {
			continue // another one may know
		}
		if at > 0 {
			return fault.Terminalf(backupsv1alpha1.ReasonWrittenSince,
				"etcd was modified after the backup (revision %d). Nothing was deleted. Stop all writers and take a new backup", at)
		}
		return nil
	}
	if errors.Is(problem, etcd.ErrCompacted) {
		return fault.Terminalf(backupsv1alpha1.ReasonWrittenSince,
			"etcd has compacted the history that shows whether it was modified after the backup. Nothing was deleted. Take a new backup")
	}
	return fmt.Errorf("check whether etcd was modified after the backup: %w", problem)
}

func (w replacing) writtenSince(ctx context.Context, member etcd.Target) (int64, error) {
	changes, err := w.Dialer.DialChanges(member)
	if err != nil {
		return 0, err
	}
	defer func() { _ = changes.Close() }()
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	return changes.WrittenSince(ctx, etcd.Baseline{Revision: w.Checkpoint.Proof.Revision, UnleasedKeys: w.Checkpoint.Proof.UnleasedKeys})
}
