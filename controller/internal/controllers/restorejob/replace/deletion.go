package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

func deleteCluster(state.Observed) step.Decision {
	return step.Do(ActionDelete, backupsv1alpha1.ReasonDeleting, "deleting the EtcdCluster")
}

// deleteCluster deletes exactly the version that was looked at, as an edit since then would be lost. The deletion is in the background: in the foreground the
// object would live on, without its members, under an operator that may bring them up again.
func (w replacing) deleteCluster(ctx context.Context) error {
	if err := w.proveFence(ctx); err != nil {
		return err
	}
	if err := w.unwritten(ctx); err != nil {
		return err
	}
	uid := w.Cluster.GetUID()
	// Since the pass began much was asked, and an operator in trouble may have written its status meanwhile, each time anew.
	if err := w.ObserveCluster(ctx); err != nil {
		return err
	}
	if w.Cluster.GetUID() != uid || (!w.Seen.RollingBack() && !w.Seen.Cluster.Captured) {
		return fault.Conflictf(backupsv1alpha1.ReasonDeleting, "the EtcdCluster was changed meanwhile")
	}
	version := w.Cluster.GetResourceVersion()
	err := w.Client.Delete(ctx, w.Cluster, client.Preconditions{UID: &uid, ResourceVersion: &version}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err == nil {
		w.tellDeletion(ctx)
	}
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonDeleting, "delete the EtcdCluster")
}

// tellDeletion says in the log and in an event who deleted a tenant's etcd, and for what: whoever looks why it is gone may not know of the RestoreJob.
func (w replacing) tellDeletion(ctx context.Context) {
	why := fmt.Sprintf("to restore Backup %q", w.Job.Spec.BackupRef.Name)
	if w.Seen.RollingBack() {
		why = fmt.Sprintf("to go back to Backup %q, the state before the restore", w.Seen.Safety.Backup)
	}
	by := "an unknown client"
	made := func(m metav1.ManagedFieldsEntry) bool { // others have put finalizers on it
		return m.FieldsV1 != nil && strings.Contains(m.FieldsV1.GetRawString(), `"f:backupRef"`)
	}
	if i := slices.IndexFunc(w.Job.GetManagedFields(), made); i >= 0 {
		by = w.Job.GetManagedFields()[i].Manager
	}
	log.FromContext(ctx).Info("deleted the EtcdCluster "+why, "cluster", w.Cluster.GetName(), "uid", w.Cluster.GetUID(), "restorejob", w.Job.Name, "made by", by)
	var about runtime.Object = w.Cluster
	if w.Release != nil {
		about = w.Release.Object
	}
	w.Events.Eventf(about, w.Job, corev1.EventTypeNormal, backupsv1alpha1.ReasonDeleting, "Restore", "%s",
		status.Brief(fmt.Sprintf("EtcdCluster %q was deleted %s. It comes back with that data. RestoreJob %q, made by %s, did this", w.Cluster.GetName(), why, w.Job.Name, by)))
}

// proveFence is the last look before the deletion: a controller that was away for a while knows nothing of the policy any more.
func (w replacing) proveFence(ctx context.Context) error {
	works, err := w.FenceWorks(ctx)
	if err != nil || works || w.MissingFence {
		return err
	}
	return fault.Transientf(backupsv1alpha1.ReasonFenceMissing, "%s", w.Seen.FenceMissing())
}

func foreign(s state.Observed) step.Decision {
	o := state.OutcomeFacts{Reason: backupsv1alpha1.ReasonForeignCluster, Resume: s.Latched(), Keep: true}
	o.Message = "somebody else created an EtcdCluster after the former one was deleted, and it does not hold the restored data: delete it and create a new RestoreJob"
	if !o.Resume {
		o.Message += state.SuspendedNote(s)
	}
	return step.Conclude(o)
}

func expiredDeleting(s state.Observed) step.Decision {
	return step.Conclude(state.OutcomeFacts{Reason: backupsv1alpha1.ReasonDeadlineExceeded, Keep: true, Message: fmt.Sprintf(
		"the former cluster is not gone after %s: %s. Remove what holds it and create a new RestoreJob for the same Backup%s", s.Timeout(), s.Remaining(), state.SuspendedNote(s))})
}

func waitGone(s state.Observed) step.Decision {
	return step.Wait(step.Recheck, backupsv1alpha1.ReasonWaitingForDeletion, "waiting until the former cluster is gone: %s", s.Remaining())
}

func announceGone(s state.Observed) step.Decision {
	return step.Shown(step.Intend(ActionAnnounceGone, backupsv1alpha1.ReasonRecreating, "nothing is left of the former cluster %s", s.Checkpoint.OldUID))
}
