package world

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// PatchJob saves what was changed of the RestoreJob, beside its status.
func (w *World) PatchJob(ctx context.Context, before *backupsv1alpha1.RestoreJob) error {
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	if err := w.Client.Patch(ctx, w.Job, patch, client.FieldOwner(fieldmanager.Restore)); err != nil {
		return fmt.Errorf("save the RestoreJob's finalizers: %w", err)
	}
	return nil
}

// Conclude records how the restore ends, and breaks off what is under way.
func (w *World) Conclude(ctx context.Context, o state.OutcomeFacts) error {
	w.Background.Stop(w.Job.UID)
	w.Checkpoint.Outcome = &checkpoint.Outcome{
		Succeeded: o.Succeeded, Reason: o.Reason, Message: o.Message, Resume: o.Resume, Keep: o.Keep, At: metav1.NewTime(w.Now()),
	}
	return w.Records.Save(ctx, w.Checkpoint)
}

// Own gives each field of the EtcdCluster to whoever had it before.
func (w *World) Own(ctx context.Context) error {
	after := w.Cluster.DeepCopy()
	after.SetManagedFields(clusterspec.WantedFields(w.Cluster, w.Checkpoint))
	return w.PatchCluster(ctx, after, "give the fields of the EtcdCluster back to their owners")
}

// PatchCluster changes exactly the EtcdCluster that was read.
func (w *World) PatchCluster(ctx context.Context, after *unstructured.Unstructured, what string) error {
	patch := client.MergeFromWithOptions(w.Cluster, client.MergeFromWithOptimisticLock{})
	return statemachine.ClassifyAPIError(w.Client.Patch(ctx, after, patch, client.FieldOwner(fieldmanager.Restore)), backupsv1alpha1.ReasonInternalError, what)
}

// RefusedCreation knows that a creation finds nothing gone that it was made for: without its namespace or kind it has to wait, and not to look again at once.
func RefusedCreation(err error, what string) error {
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("%s: %w", what, err)
	}
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonRecreateRefused, what)
}

// Suspend pauses the release and takes hold of it in one patch: finalizer, suspension, and the mark that says whose suspension it is. A release that
// somebody else had suspended gets no mark, so nothing ever lifts that suspension.
func (w *World) Suspend(ctx context.Context) error {
	by := w.Job.UID
	if w.Seen.Checkpoint.WasSuspended {
		by = ""
	}
	return w.PatchRelease(ctx, flux.Suspension(w.Release.Object.GetFinalizers(), by, w.Seen.Release.Suspended), "suspend")
}

// PatchRelease changes exactly the HelmRelease that was read.
func (w *World) PatchRelease(ctx context.Context, patch map[string]any, verb string) error {
	return flux.PatchRelease(ctx, w.Client, w.Release.Object, patch, verb)
}
