package targets

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// PredecessorAdvice names the last state that has the predecessor: the deleted control plane below the option
// fromPrefix, or else below the restored prefix. It may return both advice and an error. If it cannot read a change log,
// the advice names just the Backup.
func (r Resolver) PredecessorAdvice(ctx context.Context) (string, error) {
	cp := r.Checkpoint
	last, err := r.lastBackupOfPredecessor(ctx)
	if err != nil {
		return "", err
	}

	// If the deletion lies between the job's Backup and its recovery target, an earlier target is enough.
	if point := cp.Source.Log; point != nil {
		end := changelog.Target{Revision: point.Revision}
		before, err := r.timeBeforePredecessorDeletion(ctx, cp.Source, end, last)
		if err != nil {
			return "", err
		}
		if !before.IsZero() {
			return "the control plane was deleted after " + text.ExactTime(before) +
				": set spec.options.recoveryTime to that", nil
		}
	}

	// Otherwise the user needs the last Backup that has the predecessor.
	if last == nil {
		return "", nil
	}
	backupAdvice := fmt.Sprintf("Backup %q of %s is the last good one that has the control plane",
		last.Name, text.ExactTime(last.Spec.TakenAt.Time))
	// Only a base has a change log that can be applied to it.
	if _, isBase := changelogstate.UsableBase(last); !isBase {
		return backupAdvice, nil
	}

	// The change log of that Backup may reach the moment before the deletion.
	source, err := r.SourceOf(ctx, last)
	if err != nil {
		return backupAdvice, err
	}
	before, err := r.timeBeforePredecessorDeletion(ctx, source, changelog.Target{Latest: true}, last)
	if err != nil {
		return backupAdvice, err
	}
	if before.IsZero() {
		return backupAdvice, nil
	}
	return fmt.Sprintf("the control plane was deleted after %s: restore Backup %q with that as spec.options.recoveryTime",
		text.ExactTime(before), last.Name), nil
}

// timeBeforePredecessorDeletion reads the change log from a Backup's source up to end. It returns a time just before
// the predecessor's keys were deleted, or the zero time if the log has no such deletion.
func (r Resolver) timeBeforePredecessorDeletion(
	ctx context.Context, source location.Source, end changelog.Target, lastIntact *backupsv1alpha1.Backup,
) (time.Time, error) {
	wipes := &changelogstate.Wipes{}
	if _, err := r.readLog(ctx, source, end, observedBy(wipes)); err != nil {
		return time.Time{}, err
	}
	return finalDeletion(wipes.Deletions(r.predecessorSchema()), lastIntact).Before, nil
}

// finalDeletion returns the first deletion after the last intact Backup, or else the last one. Any later deletion is of
// a replacement that no Backup has, and which may be empty.
func finalDeletion(deletions []changelogstate.Deletion, lastIntact *backupsv1alpha1.Backup) changelogstate.Deletion {
	var takenAt time.Time
	var base changelogstate.Base
	if lastIntact != nil {
		takenAt = lastIntact.Spec.TakenAt.Time
		base, _ = changelogstate.BaseOf(lastIntact)
	}

	var final changelogstate.Deletion
	for _, final = range deletions {
		if final.Follows(takenAt, base.Revision) {
			break
		}
	}
	return final
}

func (r Resolver) predecessorSchema() backupstrategy.Schema {
	return backupstrategy.SchemaOfPrefix(r.snapshotPrefix())
}

// lastBackupOfPredecessor returns the newest usable Backup that has all keys of the predecessor, or nil.
//
// This is not a task for changelogstate.ChooseBase, which needs a target. The time of the deletion is not known yet, and the
// Backup need not be a base.
func (r Resolver) lastBackupOfPredecessor(ctx context.Context) (*backupsv1alpha1.Backup, error) {
	backups, err := r.listBackups(ctx)
	if err != nil {
		return nil, err
	}

	// A successor with the same prefix is listed as intact, although it has only the predecessor's remains.
	successor := &kamajiv1alpha1.TenantControlPlane{}
	namespace, name, _ := strings.Cut(r.Checkpoint.ControlPlane, "/")
	if err := r.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, successor); err != nil {
		return nil, fmt.Errorf("read TenantControlPlane %s: %w", r.Checkpoint.ControlPlane, err)
	}

	var states []goodstate.State
	for i := range backups {
		if deletionmark.IsUsable(&backups[i]) {
			states = append(states, goodstate.OfBackup(&backups[i]))
		}
	}
	last, _, found := goodstate.LastIntact(states, func(listed backupstrategy.ManifestControlPlane) bool {
		return listed.DataStoreSchema == r.predecessorSchema() && listed.UID != string(successor.UID)
	})
	if !found {
		return nil, nil
	}
	index := slices.IndexFunc(backups, func(backup backupsv1alpha1.Backup) bool { return backup.Name == last.Name })
	return &backups[index], nil
}
