package kamaji

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// A restore with Cozystack's strategy of kind Kubernetes records in these annotations what it has stopped. It removes
// them when it starts the cluster again, and leaves them if it fails or is deleted while it writes keys.
const (
	// AnnotationCozystackReplicasBefore has the previous replicas of an object that was scaled to zero, or
	// CozystackReplicasUnset. The KamajiControlPlane gets it only from a restore that writes keys. MachineDeployments
	// and the autoscaler's Deployment get it from one that restores disks.
	AnnotationCozystackReplicasBefore = "kubernetes.strategy.backups.cozystack.io/replicas-before-restore"
	// CozystackReplicasUnset means that spec.replicas was not set.
	CozystackReplicasUnset = "unset"
	// AnnotationCozystackSuspended marks a HelmRelease that the restore has suspended.
	AnnotationCozystackSuspended = "kubernetes.strategy.backups.cozystack.io/suspended-by-restore"
)

// RestoreState is what restores have recorded on a control plane. It does not depend on their jobs, which may have been
// deleted, so it is the same while a restore writes and after that restore has failed.
type RestoreState struct {
	// ByController means that a restore of this controller has begun to write keys, and has not finished. Part is its
	// selection, or empty for the whole control plane.
	ByController bool
	Part         string
	// ByCozystack means that a restore of Cozystack's has stopped the control plane to write its keys, and has not
	// started it again.
	ByCozystack bool
	// StoppedBy is the UID of this controller's RestoreJob or EtcdOpsRequest that has scaled the control plane to zero.
	StoppedBy types.UID
}

// HalfRestored reports whether the control plane may have only some of its keys.
func (s RestoreState) HalfRestored() bool { return s.ByController || s.ByCozystack }

// RestoreStateOf says whether a control plane is being restored or is half restored, by this controller or by
// Cozystack. It makes a request only if Cozystack has ever restored the control plane, or this controller has stopped
// it. After an error, the state has what the TenantControlPlane alone shows.
//
// Cozystack annotates the KamajiControlPlane. Cluster API's provider copies annotations to the TenantControlPlane, and
// never removes them there. So the copy decides only for a user who may not read the owner.
func RestoreStateOf(
	ctx context.Context, reader client.Reader, tcp *kamajiv1alpha1.TenantControlPlane,
) (RestoreState, error) {
	state := RestoreState{
		ByController: metav1.HasAnnotation(tcp.ObjectMeta, backupsv1alpha1.AnnotationHalfRestored),
		Part:         HalfRestoredPart(tcp.Annotations[backupsv1alpha1.AnnotationHalfRestored]),
		StoppedBy:    types.UID(tcp.Annotations[backupsv1alpha1.AnnotationAsleepFor]),
	}

	ref := metav1.GetControllerOf(tcp)
	hasOwner := ref != nil && ref.Kind == ownerKind && strings.HasPrefix(ref.APIVersion, ownerGroup+"/")
	hasCopy := StoppedByCozystack(tcp)
	// The provider copies nothing while this controller has paused the owner.
	mayBeStopped := hasCopy || state.StoppedBy != ""
	if !hasOwner || !mayBeStopped {
		return state, nil
	}

	owner := apis.Unstructured(schema.FromAPIVersionAndKind(ref.APIVersion, ownerKind))
	err := reader.Get(ctx, client.ObjectKey{Namespace: tcp.Namespace, Name: ref.Name}, owner)
	if err == nil {
		state.ByCozystack = StoppedByCozystack(owner)
		return state, nil
	}
	atZero := ptr.Deref(tcp.Spec.ControlPlane.Deployment.Replicas, 1) == 0
	state.ByCozystack = hasCopy && atZero && state.StoppedBy == ""
	if isAbsent(err) || apierrors.IsForbidden(err) {
		return state, nil
	}
	return state, fmt.Errorf("read %s %s/%s: %w", ownerKind, tcp.Namespace, ref.Name, err)
}

// StoppedByCozystack reports whether a restore of Cozystack's has scaled an object to zero, and not back up. It is not
// reliable for a TenantControlPlane: use RestoreStateOf.
func StoppedByCozystack(o metav1.Object) bool {
	_, annotated := o.GetAnnotations()[AnnotationCozystackReplicasBefore]
	return annotated
}
