package prepare

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

func intendSuspend(s state.Observed) step.Decision {
	return step.Intend(ActionIntendSuspend, backupsv1alpha1.ReasonSuspending, "suspending HelmRelease %q", s.Release.Name)
}

// intendSuspend remembers how the release was. A suspension that an earlier restore left behind is not an administrator's.
func (w Preparing) intendSuspend(ctx context.Context) error {
	if err := w.Rehearse(ctx); err != nil {
		return err
	}
	prior := priorSuspend(w.Release.Object)
	if flux.LeftSuspended(w.Release.Object) {
		prior = nil
	}
	w.Checkpoint.Release = &checkpoint.Release{Name: w.Release.Typed.Name, UID: w.Release.Typed.UID, Suspend: prior}
	w.Checkpoint.Intend(checkpoint.StepSuspend, w.Now())
	return w.Records.Save(ctx, w.Checkpoint)
}

func priorSuspend(release *unstructured.Unstructured) *bool {
	value, found, err := unstructured.NestedBool(release.Object, "spec", "suspend")
	if err != nil || !found {
		return nil
	}
	return &value
}

func waitIdle(s state.Observed) step.Decision {
	return step.Wait(flux.NoticeTime, backupsv1alpha1.ReasonSuspending, "HelmRelease %q is suspended, but helm-controller has not noticed yet, and may still be upgrading", s.Release.Name)
}

// awaitFence waits until the API server refuses an empty cluster. It learns of the Lease in moments, unless policy or binding are not there.
func awaitFence(s state.Observed) step.Decision {
	if s.Now.Sub(s.Lock.FencedAt) < state.FenceGrace {
		return step.Wait(state.RecheckFence, backupsv1alpha1.ReasonFencing, "waiting until the API server refuses an empty EtcdCluster")
	}
	return step.Wait(state.RecheckFenceSlowly, backupsv1alpha1.ReasonFenceMissing, "%s: nothing is deleted before that", s.FenceMissing())
}

func intendDelete(state.Observed) step.Decision {
	return step.Intend(ActionIntendDelete, backupsv1alpha1.ReasonDeleting, "deleting the EtcdCluster")
}

func (w Preparing) intendDelete(ctx context.Context) error {
	if err := w.Rehearse(ctx); err != nil {
		return err
	}
	if again, err := w.overtaken(ctx); again || err != nil {
		return err
	}
	if err := w.confirmCopies(ctx); err != nil {
		return err
	}
	if err := w.Copies().Keep(ctx, w.Checkpoint); err != nil {
		return err
	}
	w.Checkpoint.Intend(checkpoint.StepDelete, w.Now())
	return w.Records.Save(ctx, w.Checkpoint)
}

// confirmCopies looks at the prepared copies once more: since they were stored, a lifecycle rule or a person may have removed them, or the credentials.
func (w Preparing) confirmCopies(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, staging.ConfirmTimeout)
	defer cancel()
	if err := w.Artifacts.Confirm(ctx, w.Job.Namespace, w.Checkpoint.Source, *w.Checkpoint.Prepared); err != nil {
		return fmt.Errorf("look at the prepared copy: %w", err)
	}
	if s := w.Checkpoint.Safety; s.Ready() {
		if err := w.Artifacts.Confirm(ctx, w.Job.Namespace, s.Source, *s.Prepared); err != nil {
			return fmt.Errorf("look at the prepared safety copy: %w", err)
		}
	}
	return nil
}
