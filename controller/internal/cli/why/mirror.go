package why

import (
	"context"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// copies adds the state of a Backup's off-site copies, and the mirrors that it waits for.
func (w *walker) copies(ctx context.Context, f *Finding, b *backupsv1alpha1.Backup) {
	if c := kinds.Condition(b.Status.Conditions, mirrorv1alpha1.ConditionMirrored); c.Type != "" {
		f.detail(c.Type + " (" + c.Reason + "): " + c.Message)
	}
	for _, r := range offsite.RecordsOf(b) {
		if !offsite.Waiting(r.State) || b.Labels[mirrorv1alpha1.LabelMirror] == "" { // records outlive their mirror
			continue
		}
		f.because(w.follow(ctx, kinds.Ref{Kind: kinds.Mirror, Name: r.Mirror}))
		switch {
		case r.State == mirrorv1alpha1.StateLimited:
			f.advise("Take fewer backups, or ask an administrator to raise spec.dailyLimit of BackupMirror "+r.Mirror+".", "")
		case r.State == mirrorv1alpha1.StateDamaged, !r.Since.IsZero() && w.Now.Sub(r.Since) > offsite.MaxLag:
			f.Problem = true
			f.fallback = []hint.Step{{
				Text:    "The controller keeps trying to write the copy. An administrator can check the mirror:",
				Command: w.Hints.Plugin("why", "backupmirror/"+r.Mirror),
			}}
		}
	}
}

func (w *walker) mirror(ctx context.Context, f *Finding, m *mirrorv1alpha1.BackupMirror) {
	f.fromReady(m.Status.Conditions)
	f.because(w.controller(ctx, f, m, f.Reason == ""))
	failures, warnings := fleet.MirrorFindings(m, w.Now)
	for _, finding := range append(warnings, failures...) {
		if finding != "Not Ready ("+f.Reason+"): "+f.Message {
			f.detail(finding)
		}
	}
	if len(failures) > 0 {
		f.advise("Fix what BackupMirror "+m.Name+" reports. Backups continue meanwhile, and the mirror catches up:",
			w.Hints.Kubectl("describe", "backupmirror", m.Name))
	}
}
