package finish

import (
	"context"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
)

func putBackDeadline(state.Observed) step.Decision {
	return step.Do(ActionPutBackDeadline, backupsv1alpha1.ReasonResuming, "putting spec.progressDeadlineSeconds back")
}

func (w finishing) putBackDeadline(ctx context.Context) error {
	after := w.Cluster.DeepCopy()
	if captured, set := clusterspec.CapturedDeadline(w.Checkpoint); set {
		if err := unstructured.SetNestedField(after.Object, captured, "spec", "progressDeadlineSeconds"); err != nil {
			return err
		}
	} else {
		unstructured.RemoveNestedField(after.Object, "spec", "progressDeadlineSeconds")
	}
	return w.PatchCluster(ctx, after, "put the EtcdCluster's spec.progressDeadlineSeconds back")
}

func remember(state.Observed) step.Decision {
	return step.Do(ActionRemember, backupsv1alpha1.ReasonResuming, "noting on the EtcdCluster what was restored")
}

// remember adds this restore to the cluster's list.
func (w finishing) remember(ctx context.Context) error {
	after := w.Cluster.DeepCopy()
	if err := clusterspec.Note(after, w.Checkpoint); err != nil {
		return err
	}
	return w.PatchCluster(ctx, after, "note on the EtcdCluster what was restored")
}

func giveVolumesBack(s state.Observed) step.Decision {
	return step.Do(ActionGiveVolumesBack, backupsv1alpha1.ReasonResuming, "giving the volumes back their reclaim policy: %s", strings.Join(s.Volumes.Kept, ", "))
}

// giveVolumesBack takes one volume out of our hands again.
func (w finishing) giveVolumesBack(ctx context.Context) error {
	for i := range w.Volumes {
		if pv := &w.Volumes[i]; pv.Labels[backupsv1alpha1.LabelKeptBy] == string(w.Job.UID) {
			return volumes.GiveBack(ctx, w.Client, pv)
		}
	}
	return nil
}

func liftFence(state.Observed) step.Decision {
	return step.Do(ActionLiftFence, backupsv1alpha1.ReasonResuming, "lifting the fence")
}

func (w finishing) liftFence(ctx context.Context) error {
	w.Lock.Fence = nil
	return w.Locks.Save(ctx, w.Lock)
}
