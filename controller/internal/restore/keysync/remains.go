package keysync

import (
	"context"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// checkRemains refuses to replace the keys of a control plane with a snapshot that lacks a whole one. Unless the request
// names a control plane, a prefix may be another program's, so it is judged only if an API server has started there.
func (s *Syncer) checkRemains(ctx context.Context, ofControlPlane bool) (*checkpoint.Refusal, error) {
	if s.filter != nil {
		return nil, nil
	}
	prefixes := []string{string(s.prefix)}
	if s.allPrefixes {
		prefixes = s.controlPlanes
	}

	live := func(from, to []byte) iter.Seq2[keyspace.Entry, error] {
		return readEtcd(ctx, s.space, span{from: from, to: to})
	}
	for _, prefix := range prefixes {
		if life.IsWholeIn(s.snapshot, prefix) {
			continue
		}
		if ofControlPlane {
			return refuseRemains(prefix), nil
		}
		liveIsWhole, err := life.IsWhole(live, prefix)
		if err != nil {
			return nil, err
		}
		if liveIsWhole {
			return refuseRemains(prefix), nil
		}
	}
	return nil, nil
}

func refuseRemains(prefix string) *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonPrefixNotFound,
		"the keys below %s are only what the deletion of a control plane has left, or what one has before its first start. "+
			"Choose a Backup or a time at which it was running",
		text.Escape(prefix))
}
