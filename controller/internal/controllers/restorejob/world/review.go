package world

import (
	"context"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// refusal returns why the review of the snapshot refuses the restore, or nil. A live restore repeats the review until its first
// write, because a control plane may be recreated or start to migrate while the safety snapshot is taken.
func (w *World) refusal(ctx context.Context) (*observed.Problem, error) {
	found := w.Checkpoint.Findings
	switch {
	case found == nil:
		return nil, nil
	case found.Refusal != nil:
		return &observed.Problem{Reason: found.Refusal.Reason, Message: found.Refusal.Message}, nil
	case !w.Checkpoint.Live():
		return nil, nil
	}
	survey, err := report.ReadSurvey(ctx, w.Planes(), w.Checkpoint, found)
	if err != nil {
		return nil, err
	}
	if r := survey.Refusal(); r != nil {
		return &observed.Problem{Reason: r.Reason, Message: r.Message}, nil
	}
	uid := survey.NamedUID()
	recreated := uid != "" && found.ControlPlaneUID != "" && uid != found.ControlPlaneUID
	if recreated || slices.ContainsFunc(survey.Skipped(), func(prefix string) bool { return !found.Skips(prefix) }) {
		return &observed.Problem{
			Reason:  backupsv1alpha1.ReasonAborted,
			Message: "a control plane was deleted, recreated or moved after the restore had checked it. Create another RestoreJob",
		}, nil
	}
	return nil, nil
}
