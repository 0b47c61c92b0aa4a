package state

import (
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

var scaledToZero = newDesc("control_plane_scaled_to_zero",
	"A TenantControlPlane that a RestoreJob or an EtcdOpsRequest has scaled to zero and not back up. Always 1.",
	"namespace", "control_plane", "state")

// States of a control plane that is scaled to zero.
const (
	inProgress   = "InProgress"   // its job is still running
	halfRestored = "HalfRestored" // its job ended before it had written all keys
	abandoned    = "Abandoned"    // its job ended or was deleted
)

func (o *objects) collectControlPlanes(emit emitFunc) {
	running := o.runningJobs()
	for i := range o.controlPlanes.Items {
		p := &o.controlPlanes.Items[i]
		job := types.UID(p.Annotations[backupsv1alpha1.AnnotationAsleepFor])
		_, unfinished := p.Annotations[backupsv1alpha1.AnnotationHalfRestored]
		switch {
		case job == "":
		case running.Has(job):
			emit(scaledToZero, 1, p.Namespace, p.Name, inProgress)
		case unfinished:
			emit(scaledToZero, 1, p.Namespace, p.Name, halfRestored)
		default:
			emit(scaledToZero, 1, p.Namespace, p.Name, abandoned)
		}
	}
}

// runningJobs returns the UIDs of the RestoreJobs and EtcdOpsRequests that have not ended.
func (o *objects) runningJobs() sets.Set[types.UID] {
	running := sets.New[types.UID]()
	for i := range o.restores.Items {
		if job := &o.restores.Items[i]; !job.Status.Phase.Terminal() {
			running.Insert(job.UID)
		}
	}
	for i := range o.requests.Items {
		if r := &o.requests.Items[i]; !r.Status.Phase.Terminal() {
			running.Insert(r.UID)
		}
	}
	return running
}
