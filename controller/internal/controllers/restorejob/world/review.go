package world

import (
	"context"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/seen"
)

// refusal returns why the review of the snapshot refuses the restore, or nil. A live restore repeats the review until its first
// write, because a control plane may be recreated or start to migrate while the safety snapshot is taken.
func (w *World) refusal(ctx context.Context) (*seen.Problem, error) {
	found := w.Record.Findings
	switch {
	case found == nil:
		return nil, nil
	case found.Refusal != nil:
		return &seen.Problem{Reason: found.Refusal.Reason, Message: found.Refusal.Message}, nil
	case !w.Record.Live():
		return nil, nil
	}
	survey, err := w.Planes().Survey(ctx, w.Record, found)
	if err != nil {
		return nil, err
	}
	if r := survey.Refusal(); r != nil {
		return &seen.Problem{Reason: r.Reason, Message: r.Message}, nil
	}
	uid := survey.NamedUID()
	recreated := uid != "" && found.ControlPlaneUID != "" && uid != found.ControlPlaneUID
	if recreated || slices.ContainsFunc(survey.Skipped(), func(prefix string) bool { return !found.Skips(prefix) }) {
		return &seen.Problem{
			Reason:  backupsv1alpha1.ReasonAborted,
			Message: "a control plane was deleted, recreated or moved after the restore had checked it. Create another RestoreJob",
		}, nil
	}
	return nil, nil
}
