package volumes

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// SweepInterval is short compared with the retention, which lasts hours or days.
const SweepInterval = 5 * time.Minute

// Sweeper releases volumes whose retention has expired. It reads only the volume's metadata, so it needs neither job nor checkpoint.
type Sweeper struct {
	Client client.Client
	Reader client.Reader // uncached
	Now    func() time.Time
}

// Sweep processes all retained volumes once. An error in one does not stop the others.
func (s *Sweeper) Sweep(ctx context.Context) error {
	retained := &corev1.PersistentVolumeList{}
	if err := s.Reader.List(ctx, retained, client.HasLabels{backupsv1alpha1.LabelKeptBy}); err != nil {
		return fmt.Errorf("list retained PersistentVolumes: %w", err)
	}
	var failed error
	for i := range retained.Items {
		pv := &retained.Items[i]
		until, err := spelling.Clock{}.Time(pv.Annotations[backupsv1alpha1.AnnotationKeptUntil])
		if err != nil {
			log.FromContext(ctx).Info("a retained volume has no valid expiry: remove its label or set its annotation", "volume", pv.Name,
				"label", backupsv1alpha1.LabelKeptBy, "annotation", backupsv1alpha1.AnnotationKeptUntil)
			continue
		}
		if s.Now().Before(until) {
			continue
		}
		cause := fmt.Sprintf("the RestoreJob with UID %s retained it until %s",
			pv.Labels[backupsv1alpha1.LabelKeptBy], until.Format(time.RFC3339))
		if err := Release(actionlog.WithCause(ctx, cause), s.Client, pv); err != nil && fault.ClassOf(err) != fault.Conflict {
			failed = err
		}
	}
	return failed
}
