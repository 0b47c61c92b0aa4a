package steps

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

const (
	adviceUndelete     = "To undo the undelete, delete the objects again"
	adviceNewSelection = "No command undoes this restore, because it has created a selected namespace. " +
		"To undo it, delete the objects that it created"
	adviceNewPrefix = "No command undoes this restore, because its prefix had no keys before. " +
		"To undo it, delete the keys below that prefix"
	adviceNewControlPlane = "There is no undo, because the control plane had no complete state before this restore"
	adviceAddedObjects    = "No command undoes this restore, because it has added objects both in and outside of namespaces. " +
		"To undo it, delete the objects that it created"
	adviceSafetyDeleted = "There is no undo, because the Backup of the safety snapshot was deleted"
	adviceLogBehind     = "There is no undo yet, because this restore has no safety snapshot, and the change log lacks the " +
		"previous state. Once the log is current again, repeat this restore with the target revision %d"
	adviceHalfRestored   = "There is no undo, because the state before this restore was half restored"
	adviceNoControlPlane = "There is no undo, because this restore has changed no existing control plane"
	adviceNoSafety       = "There is no undo, because this restore has no safety snapshot"
)

// findUndo returns how to undo a restore that has written all its data. It returns nil for a dry run.
func (rc *Context) findUndo(ctx context.Context) *report.Undo {
	cp := rc.Checkpoint
	switch {
	case cp.DryRun:
		return nil
	case cp.Undeletes():
		return &report.Undo{Advice: adviceUndelete}
	case createdItsSelection(cp):
		return &report.Undo{Advice: adviceNewSelection}
	case addedAcrossScopes(cp):
		return &report.Undo{Advice: adviceAddedObjects}
	case createdItsPrefix(cp) && cp.ControlPlane != "":
		return &report.Undo{Advice: adviceNewControlPlane}
	case createdItsPrefix(cp):
		return &report.Undo{Advice: adviceNewPrefix}
	}

	undo := scopeOfUndo(cp)
	newlyWhole := changesOf(cp).NewlyWhole
	undoCoversAll := func() bool { return len(newlyWhole) == 0 && rc.restoredEveryControlPlane(ctx) }
	if cp.AllControlPlanes() && !undoCoversAll() {
		// The previous state has the skipped control planes too, and its restore would rewind them. It would be refused
		// for one that was not whole.
		undo.Scopes = nil
		for _, controlPlane := range rc.ControlPlanes {
			if slices.Contains(newlyWhole, controlPlane.Observed.Prefix) {
				continue
			}
			flags, _ := joboptions.Fields{joboptions.ControlPlane: controlPlane.Observed.Name}.Flags()
			undo.Scopes = append(undo.Scopes, flags...)
		}
	}
	if len(undo.Scopes) == 0 && len(newlyWhole) > 0 {
		return &report.Undo{Advice: adviceNewControlPlane}
	}
	if len(undo.Scopes) == 0 {
		return &report.Undo{Advice: adviceNoControlPlane}
	}

	// The lock does not record Cozystack's restores, so only the safety snapshot shows that one had not finished.
	if cp.Live() && cp.Safety.Wanted() && rc.safetyIsHalfRestored(ctx) {
		return &report.Undo{Advice: adviceHalfRestored}
	}

	// After an error, the job must end all the same, and the safety Backup undoes it too.
	base, stored, err := rc.baseOfUndoRevision(ctx)
	if err != nil {
		log.FromContext(ctx).Error(err, "the result will name no revision that undoes the restore")
	}
	switch {
	case base != "" && stored:
		undo.Backup, undo.Revision = base, cp.UndoRevision
	case base != "" && !cp.Safety.Wanted():
		return &report.Undo{Advice: fmt.Sprintf(adviceLogBehind, cp.UndoRevision)}
	case !cp.Safety.Wanted():
		return &report.Undo{Advice: adviceNoSafety}
	case rc.safetyBackupIsGone(ctx):
		return &report.Undo{Advice: adviceSafetyDeleted}
	default:
		undo.Backup = rc.State.Safety.Backup
	}
	return undo
}

// scopeOfUndo returns an Undo that covers what the restore has covered, and nothing else. It names the method, because
// the BackupClass may have another default.
func scopeOfUndo(cp *checkpoint.Checkpoint) *report.Undo {
	scope := joboptions.Fields{}
	switch {
	case !cp.Live():
		scope[joboptions.Method] = "Replace"
	case cp.ControlPlane != "":
		scope[joboptions.ControlPlane] = cp.ControlPlane
	case cp.AllControlPlanes():
		scope[joboptions.Method] = "Live"
	default:
		scope[joboptions.Prefix] = cp.Prefix
	}

	selection := joboptions.Fields{}
	if len(cp.OnlyNamespaces) > 0 {
		selection[joboptions.OnlyNamespaces] = cp.OnlyNamespaces
	}
	if len(cp.OnlyResources) > 0 {
		selection[joboptions.OnlyResources] = typesOfUndo(cp)
	}

	// Flags can express all of these options.
	undo := &report.Undo{}
	undo.Scopes, _ = scope.Flags()
	undo.Selection, _ = selection.Flags()
	return undo
}

// changesOf returns what a live restore has changed. It is empty for a Replace.
func changesOf(cp *checkpoint.Checkpoint) checkpoint.Scope {
	if cp.Findings == nil || cp.Findings.Scope == nil {
		return checkpoint.Scope{}
	}
	return *cp.Findings.Scope
}

// typesOfUndo returns the selected types. If the restore has created a CRD, the previous state cannot resolve that type's
// other spellings, so the custom types that were written get their full names.
func typesOfUndo(cp *checkpoint.Checkpoint) []string {
	changes := changesOf(cp)
	createsDefinition := func(g checkpoint.Group) bool { return g.Resource == kube.Definitions && g.Created > 0 }
	if changes.Unlisted > 0 || !slices.ContainsFunc(changes.Groups, createsDefinition) {
		return cp.OnlyResources
	}

	isCustom := func(name string) bool { return resources.BuiltIn(name) == "" }
	types := slices.DeleteFunc(slices.Clone(cp.OnlyResources), isCustom)
	for _, group := range changes.Groups {
		if isCustom(group.Resource) && !slices.Contains(types, group.Resource) {
			types = append(types, group.Resource)
		}
	}
	return types
}

// restoredEveryControlPlane reports whether a live restore of all control planes is known to have skipped none.
func (rc *Context) restoredEveryControlPlane(ctx context.Context) bool {
	restored := rc.restoredControlPlanes()
	skipped, err := rc.ControlPlaneNames(ctx, rc.Finder(), func(controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
		return restored[kamaji.QualifiedName(controlPlane)] != string(controlPlane.UID)
	})
	return err == nil && len(skipped) == 0
}

// createdItsSelection reports whether the previous state lacked a namespace that the restore has selected. A restore of
// that state with the same selection would be refused.
func createdItsSelection(cp *checkpoint.Checkpoint) bool {
	createsNamespace := func(g checkpoint.Group) bool { return g.Resource == kube.Namespaces && g.Created > 0 }
	return len(cp.OnlyNamespaces) > 0 && slices.ContainsFunc(changesOf(cp).Groups, createsNamespace)
}

// addedAcrossScopes reports whether the restore has added selected cluster-scoped objects together with those of some
// namespaces. Only addOnly accepts such a selection, and an undo has to delete.
func addedAcrossScopes(cp *checkpoint.Checkpoint) bool {
	selectsBoth := len(cp.OnlyNamespaces) > 0 && len(cp.OnlyResources) > 0
	if !cp.AddOnly || !selectsBoth {
		return false
	}
	return slices.ContainsFunc(changesOf(cp).Groups, func(g checkpoint.Group) bool {
		followsNamespaces := g.Resource == kube.Volumes || g.Resource == kube.IPAddresses
		return g.Namespace == "" && g.Created > 0 && !followsNamespaces
	})
}

// createdItsPrefix reports whether the previous state had no key below the restored prefix, or no whole control plane.
// A restore of that state would be refused.
func createdItsPrefix(cp *checkpoint.Checkpoint) bool {
	return changesOf(cp).WasEmpty && !cp.Partial()
}

// baseOfUndoRevision returns the Backup from which the change log reaches the revision before a live restore's first
// write. It returns "" if no restore of that revision would be accepted, as while the log waits for its first base.
// stored reports whether the log has that revision yet.
func (rc *Context) baseOfUndoRevision(ctx context.Context) (_ string, stored bool, _ error) {
	cp := rc.Checkpoint
	if cp.UndoRevision == 0 {
		return "", false, nil
	}
	logs, _, err := changelogstate.Get(ctx, rc.Uncached, rc.Checkpoints.Namespace, rc.Job.Namespace, cp.Application)
	if err != nil || logs.Logs.Open == nil {
		return "", false, err
	}
	backups := &backupsv1alpha1.BackupList{}
	if err := rc.Uncached.List(ctx, backups, client.InNamespace(rc.Job.Namespace)); err != nil {
		return "", false, fmt.Errorf("list Backups: %w", err)
	}

	var bases []changelogstate.Snapshot
	for i := range backups.Items {
		base, usable := changelogstate.SnapshotOf(&backups.Items[i])
		ofCurrentWindow := base.LogID == logs.Logs.Open.Head.LogID && base.Cause == ""
		readable := !base.Untrusted && !logs.FailedAudit(base.LogID, base.Revision, cp.UndoRevision)
		isCandidate := usable && ofCurrentWindow && readable
		if isCandidate && rc.leadsToCompleteState(&backups.Items[i]) {
			bases = append(bases, base)
		}
	}
	// The only error is that no base reaches the revision, and the result is then empty.
	base, _ := changelogstate.ChooseBase(bases, changelog.Target{Revision: cp.UndoRevision}, changelogstate.Rules{})
	return base.Backup, logs.Logs.Open.Head.Revision >= cp.UndoRevision, nil
}

// leadsToCompleteState reports whether a base records each restored control plane, and not a predecessor of it, and
// whether none of them is half restored between that base and the revision before the restore.
func (rc *Context) leadsToCompleteState(base *backupsv1alpha1.Backup) bool {
	recorded := backupstrategy.ControlPlanesIn(base)
	halfRestored := recorded.HalfRestored()
	for name, uid := range rc.restoredControlPlanes() {
		halfWritten := rc.Lock.HalfWritten(name, base.Spec.TakenAt.Time, rc.Now(), rc.Checkpoint.UndoRevision)
		if halfWritten || slices.Contains(halfRestored, name) || !recorded.Holds(uid) {
			return false
		}
	}
	return true
}

// restoredControlPlanes returns the UIDs of the control planes that a live restore has written, by namespace/name.
func (rc *Context) restoredControlPlanes() map[string]string {
	if cp := rc.Checkpoint; cp.ControlPlane != "" && cp.Findings != nil {
		return map[string]string{cp.ControlPlane: cp.Findings.ControlPlaneUID}
	}
	uids := map[string]string{}
	for _, controlPlane := range rc.ControlPlanes {
		uids[controlPlane.Observed.Name] = string(controlPlane.UID())
	}
	return uids
}

// safetyIsHalfRestored reports whether this restore has completed an unfinished one, so that a live restore of its
// safety Backup would be refused. If the Backup cannot be read, it leaves that to the refusal.
func (rc *Context) safetyIsHalfRestored(ctx context.Context) bool {
	safety := &backupsv1alpha1.Backup{}
	if err := rc.Uncached.Get(ctx, rc.Key(rc.State.Safety.Backup), safety); err != nil {
		return false
	}
	restored := rc.restoredControlPlanes()
	return slices.ContainsFunc(backupstrategy.ControlPlanesIn(safety).HalfRestored(), func(name string) bool {
		_, isRestored := restored[name]
		return isRestored
	})
}

// safetyBackupIsGone reports whether the Backup of the safety snapshot is known to be deleted. One that is only marked
// for deletion can still be pinned, as the refusal of its restore says.
func (rc *Context) safetyBackupIsGone(ctx context.Context) bool {
	safety := &backupsv1alpha1.Backup{}
	err := rc.Uncached.Get(ctx, rc.Key(rc.State.Safety.Backup), safety)
	return apierrors.IsNotFound(err) || !safety.DeletionTimestamp.IsZero()
}

// ConfirmSafetyBackup returns a terminal error if the restore counts on a safety snapshot whose Backup was deleted.
func (rc *Context) ConfirmSafetyBackup(ctx context.Context) error {
	if !rc.Checkpoint.Safety.Wanted() || !rc.safetyBackupIsGone(ctx) {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
		"Backup %q of the safety snapshot was deleted, so the restore could not be undone. Create another RestoreJob",
		rc.State.Safety.Backup)
}
