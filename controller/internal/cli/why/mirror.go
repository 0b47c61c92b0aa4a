package why

import (
	"context"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// describeCopies adds the state of a Backup's off-site copies, and the mirrors on which a copy is still missing.
func (w *walker) describeCopies(ctx context.Context, f *Finding, backup *backupsv1alpha1.Backup) {
	if mirrored := kinds.Condition(backup.Status.Conditions, mirrorv1alpha1.ConditionMirrored); mirrored.Type != "" {
		f.addConditionDetail(mirrored)
	}

	// A Backup keeps the records of its copies after their mirrors are deleted, but it loses this label.
	if backup.Labels[mirrorv1alpha1.LabelMirror] == "" {
		return
	}

	for _, record := range mirroring.RecordsOf(backup) {
		if !mirroring.Waiting(record.State) {
			continue
		}
		f.addCauses(w.explainRef(ctx, kinds.Ref{Kind: kinds.Mirror, Name: record.Mirror}))

		waitsTooLong := !record.Since.IsZero() && w.ageOf(record.Since) > mirroring.MaxLag
		switch {
		case record.State == mirrorv1alpha1.StateLimited:
			f.advise("Take fewer backups, or ask an administrator to raise spec.dailyLimit of BackupMirror "+
				record.Mirror+".", "")
		case record.State == mirrorv1alpha1.StateDamaged || waitsTooLong:
			f.Problem = true
			f.setFallback("The controller keeps trying to write the copy. An administrator can check the mirror:",
				w.Hints.Plugin("why", "backupmirror/"+record.Mirror))
		}
	}
}

// describeMirror describes a BackupMirror, with the same findings as the command "check".
func (w *walker) describeMirror(ctx context.Context, f *Finding, mirror *mirrorv1alpha1.BackupMirror) {
	f.setStateFromReady(mirror.Status.Conditions)
	neverReconciled := f.Reason == ""
	w.checkController(ctx, f, mirror, neverReconciled)

	failures, warnings := fleet.MirrorFindings(mirror, w.Now)
	// The finding's own reason and message already show the Ready condition.
	alreadyShown := "Not Ready (" + f.Reason + "): " + f.Message
	for _, line := range slices.Concat(warnings, failures) {
		if line != alreadyShown {
			f.addDetail(line)
		}
	}

	if len(failures) > 0 {
		f.advise("Fix what BackupMirror "+mirror.Name+" reports. "+
			"Backups continue meanwhile, and the mirror catches up:",
			w.Hints.Kubectl("describe", "backupmirror", mirror.Name))
	}
}
