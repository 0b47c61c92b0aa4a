package assessment

import (
	"context"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// cozystackRestoreInterval is how often a control plane is assessed while Cozystack has stopped it. Neither its
// KamajiControlPlane nor the Pod of that restore is watched.
const cozystackRestoreInterval = 30 * time.Second

// RestoreState is the state of a control plane's restores.
type RestoreState struct {
	kamaji.RestoreState
	// CozystackRunning means that the restore of ByCozystack has not ended.
	CozystackRunning bool
	// AwaitsData means that a RestoreJob has recreated the application at zero replicas, and its data are not back yet.
	AwaitsData bool

	// predecessor is the UID of the control plane whose data it awaits, or "" if that is not recorded yet.
	predecessor string
}

// ReadRestoreState returns the state of a control plane's restores. For a user who may not read Cozystack's jobs, they
// count as ended. The reader must not be a cache.
func ReadRestoreState(
	ctx context.Context, reader client.Reader, tcp *kamajiv1alpha1.TenantControlPlane,
) (RestoreState, error) {
	recorded, err := kamaji.RestoreStateOf(ctx, reader, tcp)
	state := RestoreState{RestoreState: recorded}
	if err == nil {
		err = state.readRebuild(ctx, reader, tcp)
	}
	if err != nil || !recorded.ByCozystack {
		return state, err
	}
	running, err := cozystack.RunningRestore(ctx, deps.Uncached{Reader: reader}, []string{kamaji.QualifiedName(tcp)})
	if apierrors.IsForbidden(err) {
		return state, nil
	}
	state.CozystackRunning = running != ""
	return state, err
}

// readRebuild sets AwaitsData. A RestoreJob marks the application's HelmRelease until it can mark the control plane.
func (s *RestoreState) readRebuild(ctx context.Context, reader client.Reader, tcp *kamajiv1alpha1.TenantControlPlane) error {
	if s.ByController {
		s.predecessor = tcp.Annotations[backupsv1alpha1.AnnotationAwaitsDataOf]
		s.AwaitsData = s.predecessor != ""
		return nil
	}

	_, isOfApplication := cozystack.ApplicationOfRelease(tcp.Name)
	atZero := ptr.Deref(tcp.Spec.ControlPlane.Deployment.Replicas, 1) == 0
	if !isOfApplication || !atZero || tcp.Status.Kubernetes.Version.Version != "" {
		return nil
	}
	release := fluxv2.WholeRelease()
	err := reader.Get(ctx, client.ObjectKeyFromObject(tcp), release)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || meta.IsNoMatchError(err) {
		return nil
	}
	s.AwaitsData = cozystack.IsRebuilding(release)
	return err
}

// IsRebuilding reports whether a RestoreJob is recreating a deleted Kubernetes application.
func IsRebuilding(job *backupsv1alpha1.RestoreJob) bool {
	recreates := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionApplicationRecreated) != nil
	return recreates && !job.Status.Phase.Terminal()
}

// restoreSymptom returns the end of a sentence about a control plane that a restore has left half restored, or "".
func (c controlPlane) restoreSymptom() string {
	s := c.restore
	startedByHand := s.ByCozystack && !s.ByController && !c.scaledToZero
	switch {
	case startedByHand:
		return " was started by hand after an unfinished restore of Cozystack's, and counts as half restored in every " +
			"new Backup. Another restore would discard what was written since. To accept its data, an administrator runs: " +
			c.acceptDataCommand()
	case s.ByCozystack:
		// The annotation stays after a whole restore by this controller, until the user starts the cluster.
		return " was left stopped by a restore of Cozystack's, and counts as half restored. " +
			"Repeat that restore. Or restore the whole control plane with kubectl cozy-etcd restore, " +
			"and run the commands that it prints. See " + manual.ControlPlaneFailures + "."
	case s.ByController:
		return " is half restored. Restore it again to finish."
	}
	return ""
}

// acceptDataCommand removes Cozystack's annotation. A control plane has the name of its KamajiControlPlane.
func (c controlPlane) acceptDataCommand() string {
	namespace, name, named := strings.Cut(c.name, "/")
	if !named {
		namespace, name = "NAMESPACE", "NAME"
	}
	return fmt.Sprintf("kubectl -n %s annotate kamajicontrolplane %s %s-",
		namespace, name, kamaji.AnnotationCozystackReplicasBefore)
}

// scheduleRecheck has the control plane assessed again soon, if its state can change without an event.
func (s RestoreState) scheduleRecheck(clock *Etcd) {
	if s.ByCozystack {
		clock.passed(clock.now.Add(cozystackRestoreInterval))
	}
}
