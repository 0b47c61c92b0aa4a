package kamaji

import (
	"context"
	"strconv"

	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// Hold keeps a control plane from starting before it has the data of its predecessor. It leaves the control plane as an
// unfinished restore would, so any complete restore starts it with the given replicas, and nothing else does.
//
// The owner gets those replicas together with its pause. Helm may set them much later, because it first waits for the
// hooks of the install, and one of these needs the API server.
func (s Scaler) Hold(ctx context.Context, p *ControlPlane, predecessor types.UID, replicas int64) error {
	if p.Observed.OwnerActive() {
		spec := map[string]any{"replicas": replicas}
		if err := s.patchAndLog(ctx, actionlog.Suspend, "paused %s", p.owner, s.ownerPauseAnnotations(), spec); err != nil {
			return err
		}
	}
	annotations := map[string]any{
		backupsv1alpha1.AnnotationAsleepFor:      string(s.Job),
		backupsv1alpha1.AnnotationReplicasBefore: strconv.FormatInt(replicas, 10),
		backupsv1alpha1.AnnotationHalfRestored:   string(s.Job),
		backupsv1alpha1.AnnotationAwaitsDataOf:   string(predecessor),
	}
	return s.patchAndLog(ctx, actionlog.ScaleDown, "stopped %s until it has data", p.object, annotations, replicasPatch(int64(0)))
}

// AwaitsData reports whether Hold has stopped the control plane, and no API server has been started since.
func (p *ControlPlane) AwaitsData() bool {
	held := p.object.GetAnnotations()[backupsv1alpha1.AnnotationAwaitsDataOf] != ""
	return held && p.Observed.Deployed == 0 && p.Observed.Servers == 0
}

// RestoredFrom returns the UID of the predecessor whose data the control plane has received, or "".
func (p *ControlPlane) RestoredFrom() types.UID {
	return types.UID(p.object.GetAnnotations()[backupsv1alpha1.AnnotationRestoredFrom])
}

// MarkRestoredFrom records that a control plane has received the data of a predecessor.
func (s Scaler) MarkRestoredFrom(ctx context.Context, p *ControlPlane, predecessor types.UID) error {
	if p.RestoredFrom() == predecessor {
		return nil
	}
	return s.patch(ctx, p.object, map[string]any{backupsv1alpha1.AnnotationRestoredFrom: string(predecessor)}, nil)
}
