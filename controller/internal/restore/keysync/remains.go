package keysync

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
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

	for _, prefix := range prefixes {
		if life.IsWholeIn(s.snapshot, prefix) {
			continue
		}
		if ofControlPlane {
			return refuseRemains(prefix), nil
		}
		liveIsWhole, err := isWholeLive(ctx, s.space, prefix)
		if err != nil {
			return nil, err
		}
		if liveIsWhole {
			return refuseRemains(prefix), nil
		}
	}
	return nil, nil
}

// skipNotWhole makes a restore of all control planes skip those that checkRemains would refuse, so that one control plane
// does not keep the others from their data. It returns their roots.
func (s *Syncer) skipNotWhole(ctx context.Context, space etcd.KeySpace) (roots []string, _ error) {
	if !s.allPrefixes {
		return nil, nil
	}
	var skipped []string
	for _, prefix := range s.controlPlanes {
		if life.IsWholeIn(s.snapshot, prefix) {
			continue
		}
		liveIsWhole, err := isWholeLive(ctx, space, prefix)
		if err != nil {
			return nil, err
		}
		if liveIsWhole {
			skipped = append(skipped, prefix)
			roots = append(roots, strings.Trim(prefix, "/"))
		}
	}
	s.skippedPrefixes = slices.Concat(s.skippedPrefixes, skipped)
	s.controlPlanes = slices.DeleteFunc(s.controlPlanes, func(prefix string) bool { return slices.Contains(skipped, prefix) })
	return roots, nil
}

func isWholeLive(ctx context.Context, space etcd.KeySpace, prefix string) (bool, error) {
	list := func(from, to []byte) iter.Seq2[keyspace.Entry, error] {
		return readEtcd(ctx, space, span{from: from, to: to})
	}
	return life.IsWhole(list, prefix)
}

func refuseRemains(prefix string) *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonPrefixNotFound,
		"the keys below %s are only what the deletion of a control plane has left, or what one has before its first start. "+
			"Choose a Backup or a time at which it was running",
		text.Escape(prefix))
}
