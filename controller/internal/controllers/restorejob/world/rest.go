package world

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups="",resources=persistentvolumes,verbs=get;list;patch

// observeVolumes looks at the recorded volumes until they have done their part: before the deletion, and where it never came to that.
func (w *World) observeVolumes(ctx context.Context) error {
	f, rec := &w.Seen.Volumes, w.Checkpoint
	f.Wanted, f.Intended = rec.KeepVolumesSeconds > 0 && rec.OldUID != "", rec.Intended(checkpoint.StepKeep)
	if !f.Intended || rec.Intended(checkpoint.StepDelete) {
		return nil
	}
	for _, v := range rec.Volumes {
		pv := corev1.PersistentVolume{}
		err := w.Reader.Get(ctx, types.NamespacedName{Name: v.Name}, &pv)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read PersistentVolume %q: %w", v.Name, err)
		}
		if claim := pv.Spec.ClaimRef; claim == nil || claim.UID != v.ClaimUID {
			continue // it serves somebody else by now
		}
		w.Volumes = append(w.Volumes, pv)
		if pv.Labels[backupsv1alpha1.LabelKeptBy] == string(w.Job.UID) {
			f.Kept = append(f.Kept, v.Name)
		}
		if pv.Labels[backupsv1alpha1.LabelKeptBy] != string(w.Job.UID) || pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
			f.Loose = append(f.Loose, v.Name)
		}
	}
	return nil
}

// ObserveReport looks for the report where a step depends on it.
func (w *World) ObserveReport(ctx context.Context) error {
	rec := w.Checkpoint
	if rec == nil || rec.Findings == nil || state.Terminal(w.Seen) {
		return nil
	}
	w.Seen.Reported = rec.Unreported != ""
	if w.Seen.Reported || (w.Seen.Job.Reported && !state.Reversible(w.Seen) && !w.Seen.Restarting()) {
		return nil
	}
	cm := &metav1.PartialObjectMetadata{}
	cm.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	err := w.Reader.Get(ctx, types.NamespacedName{Namespace: w.Job.Namespace, Name: report.ReportName(w.Job.Name)}, cm)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the report: %w", err)
	}
	if c := metav1.GetControllerOf(cm); c != nil && c.UID == w.Job.UID {
		w.Report, w.Seen.Reported = cm, true
	}
	return nil
}

// observeConsumers looks at the Pods of the control planes that are being restarted.
func (w *World) observeConsumers(ctx context.Context) error {
	rec := w.Checkpoint
	if rec == nil || rec.Consumers == nil || state.Terminal(w.Seen) || !w.Seen.Restarting() {
		return nil
	}
	f := &w.Seen.Consumers
	f.Listed = true
	look := func(namespace, plane string) ([]kamaji.Pod, error) {
		pods, err := w.Planes().APIServers(ctx, namespace, plane, "")
		now := make([]kamaji.Pod, 0, len(pods))
		for i := range pods {
			now = append(now, kamaji.Pod{UID: pods[i].UID, Ready: kamaji.PodReady(&pods[i]), Going: !pods[i].DeletionTimestamp.IsZero()})
		}
		return now, err
	}
	step := kamaji.Advance(rec.Consumers, look, w.Seen.Now)
	w.Consumers = step.Consumers
	f.Changed, f.Next, f.Waiting = step.Changed, step.Next, status.Brief(step.Waiting)
	count := report.Count(rec.Consumers)
	f.Told = w.Report == nil || count.Empty() || w.Report.Annotations[backupsv1alpha1.AnnotationConsumers] == count.Mark()
	return nil
}

// observeMemory looks whether the live cluster was restored for a job of the same name from the same Backup. A dry run changes nothing, and may look again.
func (w *World) observeMemory() {
	if w.Request == nil || w.Request.Options.DryRun || w.Cluster.GetDeletionTimestamp() != nil {
		return
	}
	asked := clusterspec.Remembered{Job: w.Job.Name, BackupUID: w.Request.Backup.UID}
	for _, m := range clusterspec.Memories(w.Cluster) {
		if m.Same(asked) {
			w.Seen.Request.RestoredAt = m.At.Time
		}
	}
}

// observeFailed tells the cluster that a rollback starts from the safety copy from the one that failed: both carry the mark of this restore.
func (w *World) observeFailed() {
	f, rec := w.Seen.Cluster, w.Checkpoint
	if rec.Rollback == nil || !f.Ours {
		return
	}
	f.Ours = f.UID != string(rec.Rollback.FailedUID) && f.StartsFrom == rec.Start().Key
	f.Failed = !f.Ours
}

func former(rec *checkpoint.Checkpoint) (uid, clusterID string) {
	u, id := rec.Former()
	return string(u), id
}

// EtcdVersion is that of the captured cluster.
func (w *World) EtcdVersion() string {
	spec, _ := w.Checkpoint.Cluster["spec"].(map[string]any)
	version, _ := spec["version"].(string)
	return version
}
