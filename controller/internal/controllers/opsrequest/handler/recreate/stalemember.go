package recreate

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// storedState is a state of the cluster that a restore can reach.
type storedState struct {
	revision  int64
	source    string
	arguments string // of the restore command
}

// refuseStaleMember denies a recovery that would lose writes which a restore would keep. The member's data would also become the newest
// Backup, and hide the better one.
func refuseStaleMember(ctx context.Context, h *handler.Context, m *handler.Member) (*handler.Refusal, error) {
	if m == nil || h.Request.Spec.AllowStaleMember {
		return nil, nil
	}
	stored, err := newestStored(ctx, h)
	if p, _ := positionOf(h, m); err == nil && stored.revision > p.revision {
		return handler.Refuse(opsv1alpha1.ReasonMemberStale,
			"the best surviving member, %s, is at revision %d, but %s has revision %d. Nothing was changed. "+
				"To recover from the member and lose those writes, create another request with spec.allowStaleMember: true. "+
				"To keep them, run: kubectl cozy-etcd restore %s -n %s",
			m.Name, p.revision, stored.source, stored.revision, stored.arguments, h.Request.Namespace), nil
	}
	return nil, err
}

// newestStored returns the newest good Backup of the cluster, or a change log that goes further from a base.
func newestStored(ctx context.Context, h *handler.Context) (newest storedState, _ error) {
	backups := &backupsv1alpha1.BackupList{}
	if err := h.Reader.List(ctx, backups, client.InNamespace(h.Request.Namespace)); err != nil {
		return newest, fmt.Errorf("list Backups: %w", err)
	}
	good := lineage.NewestGood(backups.Items, h.Cluster.Name, lineage.OfCluster(h.RawCluster), h.RawCluster).Newest
	if good == nil {
		return newest, nil
	}
	b := &backups.Items[slices.IndexFunc(backups.Items, func(b backupsv1alpha1.Backup) bool { return b.Name == good.Name })]
	revision, _ := strconv.ParseInt(b.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], 10, 64)
	newest = storedState{revision, "Backup " + b.Name, b.Name}
	if h.ControllerNamespace == "" {
		return newest, nil
	}
	state, _, err := logstate.Get(ctx, h.Reader, h.ControllerNamespace, h.Request.Namespace, h.Cluster.Name)
	if err != nil {
		return newest, err
	}
	slices.SortFunc(backups.Items, func(a, b backupsv1alpha1.Backup) int { return b.Spec.TakenAt.Compare(a.Spec.TakenAt.Time) })
	for i := range backups.Items {
		base, usable := logstate.UsableBase(&backups.Items[i])
		if l, found := state.Log(base.LogID); usable && found && l.ClusterUID == string(h.Cluster.UID) && l.Head.Stored > newest.revision {
			newest = storedState{l.Head.Stored, "the change log", backups.Items[i].Name + " --to latest"}
		}
	}
	return newest, nil
}
