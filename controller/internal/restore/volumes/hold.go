package volumes

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// hold is the value of AnnotationKeptForRestore. It keeps a volume from expiring until a restore has replaced the
// volume's cluster and has succeeded. After a failed restore, the volume may have the only copy of the data.
type hold struct {
	// Namespace, Cluster and ClusterUID identify the EtcdCluster that used the volume.
	Namespace  string    `json:"namespace"`
	Cluster    string    `json:"cluster"`
	ClusterUID types.UID `json:"clusterUID"`
	// Until is the expiry that the restore has set. Any other expiry was set by a user, and overrides the hold.
	Until string `json:"until"`
}

// SetHold adds a hold to a volume of a cluster, in memory. It must follow SetRetained.
func SetHold(pv *corev1.PersistentVolume, cluster string, clusterUID types.UID) {
	raw, _ := json.Marshal(hold{ //nolint:errchkjson // strings always encode
		Namespace:  pv.Spec.ClaimRef.Namespace,
		Cluster:    cluster,
		ClusterUID: clusterUID,
		Until:      pv.Annotations[backupsv1alpha1.AnnotationKeptUntil],
	})
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptForRestore, string(raw))
}

// updateHold reports whether a volume is still held. It removes the hold as soon as a restore has succeeded, because
// the cluster that shows the success may be deleted before the volume expires.
func (s *Sweeper) updateHold(ctx context.Context, pv *corev1.PersistentVolume) (held bool, err error) {
	const name = backupsv1alpha1.AnnotationKeptForRestore
	raw, found := pv.Annotations[name]
	if !found {
		return false, nil
	}
	var value hold
	if err := json.Unmarshal([]byte(raw), &value); err != nil {
		return true, fmt.Errorf("PersistentVolume %q is kept until you remove its invalid annotation %s: %w",
			pv.Name, name, err)
	}
	if value.Until != pv.Annotations[backupsv1alpha1.AnnotationKeptUntil] {
		return false, nil
	}

	running, err := lineage.RunningCluster(ctx, s.Reader, value.Namespace, value.Cluster)
	if err != nil {
		return true, err
	}
	replaced := running != nil && running.GetUID() != value.ClusterUID
	if !replaced || clusterspec.CreatedBy(running) == "" {
		return true, nil
	}
	job := &backupsv1alpha1.RestoreJob{}
	err = s.Reader.Get(ctx, client.ObjectKey{Namespace: value.Namespace, Name: clusterspec.CreatedBy(running)}, job)
	if client.IgnoreNotFound(err) != nil {
		return true, err
	}
	mayStillFail := err == nil && !job.Status.Phase.Terminal()
	if mayStillFail {
		return true, nil
	}

	before := pv.DeepCopy()
	delete(pv.Annotations, name)
	return false, Patch(ctx, s.Client, pv, before)
}
