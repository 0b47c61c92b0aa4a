package recreate

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// storedState is a state of the cluster that a restore can reach.
type storedState struct {
	revision int64
	// source names the Backup or the change log that has this state, for messages.
	source string
	// restoreArguments are the arguments with which the plugin's restore command reaches this state.
	restoreArguments string
}

// refuseStaleMember denies a recovery from a member that is behind a Backup or a change log. Such a recovery would lose
// writes that a restore would keep. It would also save the member's data as the newest Backup, and so hide the better
// Backup.
func refuseStaleMember(ctx context.Context, h *handler.Context, m *handler.Member) (*handler.Refusal, error) {
	if h.Request.Spec.AllowStaleMember {
		return nil, nil
	}
	stored, err := newestStoredState(ctx, h)
	if err != nil {
		return nil, err
	}

	position, _ := positionOf(h, m)
	if position.revision >= stored.revision {
		return nil, nil
	}
	return handler.Refuse(opsv1alpha1.ReasonMemberStale,
		"the best surviving member, %s, is at revision %d, but %s has revision %d. Nothing was changed. "+
			"To recover from the member and lose those writes, "+
			"create another request with spec.allowStaleMember: true. "+
			"To keep them, run: kubectl cozy-etcd restore %s -n %s --method Replace",
		m.Name, position.revision, stored.source, stored.revision, stored.restoreArguments, h.Request.Namespace), nil
}

// newestStoredState returns the state of the cluster's newest good Backup, or the end of a change log if that is more
// recent. Without a good Backup, it returns revision 0.
func newestStoredState(ctx context.Context, h *handler.Context) (storedState, error) {
	list := &backupsv1alpha1.BackupList{}
	if err := h.Uncached.List(ctx, list, client.InNamespace(h.Request.Namespace)); err != nil {
		return storedState{}, fmt.Errorf("list Backups: %w", err)
	}
	backups := list.Items

	// Only Backups of this cluster's lineage count. A Backup is good if a recovery may choose it, which excludes a
	// safety snapshot, for example.
	good := lineage.NewestGood(backups, h.Cluster.Name, lineage.OfCluster(h.RawCluster), h.RawCluster).Newest
	if good == nil {
		return storedState{}, nil
	}
	goodIndex := slices.IndexFunc(backups, func(b backupsv1alpha1.Backup) bool { return b.Name == good.Name })
	newest := stateOfBackup(&backups[goodIndex])
	if changeLogsIgnored := h.ControllerNamespace == ""; changeLogsIgnored {
		return newest, nil
	}

	logs, _, err := changelogstate.Get(ctx, h.Uncached, h.ControllerNamespace, h.Request.Namespace, h.Cluster.Name)
	if err != nil {
		return newest, err
	}

	if end := endOfChangeLog(backups, logs, string(h.Cluster.UID)); end.revision > newest.revision {
		return end, nil
	}
	return newest, nil
}

// endOfChangeLog returns the latest state that a change log of the cluster reaches. If no log of the cluster has a
// base, the result has revision 0.
func endOfChangeLog(backups []backupsv1alpha1.Backup, logs changelogstate.State, clusterUID string) storedState {
	var bases []changelogstate.Snapshot
	for i := range backups {
		base, usable := changelogstate.SnapshotOf(&backups[i])
		if !usable {
			continue
		}
		if log, found := logs.Log(base.LogID); found && log.ClusterUID == clusterUID {
			bases = append(bases, base)
		}
	}

	// Every base reaches the target "latest", so an error means that there is no base.
	base, err := changelogstate.ChooseBase(bases, changelog.Target{Latest: true}, changelogstate.Rules{})
	if err != nil {
		return storedState{}
	}
	end := changelogstate.StoredState{Backup: base.Backup, Base: &base.Base}
	if target := end.Target(); !target.Latest {
		return storedState{
			revision:         target.Revision,
			source:           "the change log",
			restoreArguments: fmt.Sprintf("%s --to-revision %d", base.Backup, target.Revision),
		}
	}
	log, _ := logs.Log(base.LogID)
	return storedState{
		revision:         log.Head.Stored,
		source:           "the change log",
		restoreArguments: base.Backup + " --to latest",
	}
}

func stateOfBackup(backup *backupsv1alpha1.Backup) storedState {
	revision, _ := strconv.ParseInt(backup.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], 10, 64)
	return storedState{revision: revision, source: "Backup " + backup.Name, restoreArguments: backup.Name}
}
