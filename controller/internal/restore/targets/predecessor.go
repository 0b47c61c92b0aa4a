package targets

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// PredecessorAdvice names the last state that has the predecessor: the deleted control plane below the option
// fromPrefix, or else below the restored prefix. It may return both advice and an error. If it cannot read a change log,
// the advice names just the Backup.
func (r Resolver) PredecessorAdvice(ctx context.Context) (string, error) {
	cp := r.Checkpoint
	last, err := r.lastOfPredecessor(ctx)
	if err != nil {
		return "", err
	}

	// If the deletion lies between the job's Backup and its recovery target, an earlier target is enough.
	if point := cp.Source.Log; point != nil && !last.HalfRestoredLater {
		end := changelog.Target{Revision: point.Revision}
		before, err := r.timeBeforeDeletion(ctx, cp.Source, end, r.searchAfter(last.Backup))
		if err != nil {
			return "", err
		}
		if !before.IsZero() {
			return earlierTimeAdvice(before), nil
		}
	}

	// Otherwise the user needs the last Backup that has the predecessor.
	if last.Backup == nil {
		return "", nil
	}
	backupAdvice := fmt.Sprintf("Backup %q of %s is the last good one that has the control plane",
		last.Backup.Name, text.ExactTime(last.State.Time))
	// Only a base has a change log that can be applied to it.
	if _, isBase := changelogstate.UsableBase(last.Backup); !isBase || last.HalfRestoredLater {
		return backupAdvice, nil
	}

	// The change log of that Backup may reach the moment before the deletion.
	source, err := r.SourceOf(ctx, last.Backup)
	if err != nil {
		return backupAdvice, err
	}
	before, err := r.timeBeforeDeletion(ctx, source, changelog.Target{Latest: true}, r.searchAfter(last.Backup))
	if err != nil || before.IsZero() {
		return backupAdvice, err
	}
	return fmt.Sprintf("the control plane was deleted after %s: restore Backup %q with that as spec.options.recoveryTime",
		text.ExactTime(before), last.Backup.Name), nil
}

func earlierTimeAdvice(before time.Time) string {
	return "the control plane was deleted after " + text.ExactTime(before) + ": set spec.options.recoveryTime to that"
}

// checkPredecessorExisted refuses a target after the predecessor's deletion, whatever keys it has. An API server that
// starts among the dying Pods makes the prefix whole again, but empty. wipes has observed the log up to the target.
//
// Any other schema than the predecessor's UID may have had a successor since, so only its keys can tell. The target
// "latest" follows that successor's deletion too, because no control plane has the prefix in fromPrefix any more.
func (r Resolver) checkPredecessorExisted(wipes *changelogstate.Wipes) error {
	if r.Checkpoint.FromPrefix == "" {
		return nil
	}
	schema := r.predecessorSchema()
	isUID := life.OwnerOf(schema, r.Checkpoint.Origin.Identities(), "").UID == string(schema)
	hadNoOwner := isUID || r.Target.Latest
	rewrite := wipes.Rewrite(schema)
	isBeingRestored := rewrite != nil && rewrite.Certain
	if deletions := wipes.Deletions(schema); hadNoOwner && !isBeingRestored && len(deletions) > 0 {
		return fault.Terminalf(backupsv1alpha1.ReasonPrefixNotFound, "%s", earlierTimeAdvice(deletions[0].Before))
	}
	return nil
}

// searchAfter returns the search for the predecessor's deletion after its last whole Backup, which may be nil.
func (r Resolver) searchAfter(last *backupsv1alpha1.Backup) *life.DeletionSearch {
	search := &life.DeletionSearch{Schema: r.predecessorSchema()}
	if last != nil {
		base, _ := changelogstate.BaseOf(last)
		search.TakenAt, search.Revision = last.Spec.TakenAt.Time, base.Revision
	}
	return search
}

// timeBeforeDeletion reads the change log from a Backup's source up to end. It returns a time just before the
// predecessor's keys were deleted, or the zero time if the log has no such deletion.
func (r Resolver) timeBeforeDeletion(
	ctx context.Context, source location.Source, end changelog.Target, search *life.DeletionSearch,
) (time.Time, error) {
	_, err := r.readLog(ctx, source, end, func(revision changelog.Revision) error {
		search.Observe(revision)
		return nil
	})
	deletion := cmp.Or(search.Deletion(), search.Newest())
	if err != nil || deletion == nil {
		return time.Time{}, err
	}
	return deletion.Before, nil
}

func (r Resolver) predecessorSchema() backupstrategy.Schema {
	return backupstrategy.SchemaOfPrefix(r.snapshotPrefix())
}

// lastOfPredecessor returns the newest usable Backup that has all keys of the predecessor. It is empty if there is none.
//
// This is not a task for changelogstate.ChooseBase, which needs a target. The time of the deletion is not known yet, and the
// Backup need not be a base.
func (r Resolver) lastOfPredecessor(ctx context.Context) (life.Last, error) {
	listed, err := r.listBackups(ctx)
	if err != nil {
		return life.Last{}, err
	}
	backups := make([]*backupsv1alpha1.Backup, len(listed))
	for i := range listed {
		backups[i] = &listed[i]
	}

	// An older Backup lists a successor with the same prefix as intact, even if it has only the predecessor's remains.
	successor := &kamajiv1alpha1.TenantControlPlane{}
	namespace, name, _ := strings.Cut(r.Checkpoint.ControlPlane, "/")
	if err := r.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, successor); err != nil {
		return life.Last{}, fmt.Errorf("read TenantControlPlane %s: %w", r.Checkpoint.ControlPlane, err)
	}

	last, _ := life.LastWholeBackup(backups, func(entry backupstrategy.ManifestControlPlane) bool {
		return entry.DataStoreSchema == r.predecessorSchema() && !life.OfEntry(entry).Is(life.Of(successor))
	})
	return last, nil
}

// targetBeforeDeletion returns the restore's target. For a deleted application, it turns "latest" into the moment before
// Kamaji deleted the keys.
func (r Resolver) targetBeforeDeletion(ctx context.Context) (changelog.Target, error) {
	if !r.Target.Latest || !r.Checkpoint.ReturnsApplication() {
		return r.Target, nil
	}
	last, err := r.lastOfPredecessor(ctx)
	if err != nil {
		return r.Target, err
	}
	before, err := r.timeBeforeDeletion(ctx, r.Checkpoint.Source, r.Target, r.searchAfter(last.Backup))
	if err != nil || before.IsZero() {
		return r.Target, err
	}
	return changelog.Target{Time: before}, nil
}
