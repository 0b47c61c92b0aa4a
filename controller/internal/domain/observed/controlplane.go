package observed

import (
	"fmt"
	"time"
)

// ControlPlane is the observed state of a tenant control plane. A job scales it to zero, and later back up.
type ControlPlane struct {
	Name string // namespace/name
	// Prefix is its key prefix with the trailing slash, or empty if it has none yet.
	Prefix string
	// Owner is the object that sets its replicas, if any. OwnerSuspended reports that the owner is suspended.
	Owner          string
	OwnerSuspended bool
	// OwnerSuspendedByJob reports that this job suspended the owner.
	OwnerSuspendedByJob bool
	// ScaledDownByJob reports that this job scaled the control plane to zero.
	ScaledDownByJob bool
	// WantsServers reports that its spec asks for API servers.
	WantsServers bool
	// Servers counts its Pods that have not terminated, and Ready counts its ready Pods.
	Servers, Ready int
	// DeletedWhileStarting reports that one of its Pods has a grace period that can still be shortened.
	DeletedWhileStarting bool
	// Startup is the longest time that one of its ready Pods took to become ready, or 0 if that is unknown.
	Startup time.Duration
	// Failure says why one of its Pods is not ready or cannot be created, if the Pod or the Deployment shows that.
	Failure string
	// Deployed is spec.replicas of its Deployment.
	Deployed int
	// ScaleDownPending reports that Deployed is 0, but that a ReplicaSet may still replace a deleted Pod.
	ScaleDownPending bool
	// Paused reports that Kamaji does not reconcile it, and OwnPause that this controller set the annotation.
	Paused, OwnPause bool
	// RoutedEarly reports that this controller has routed its Service to Pods that the kubelet has not found ready yet,
	// and Routable that it may do so. Both are observed only while a restore waits for the API servers.
	RoutedEarly, Routable bool
	// ScaledBy is the field manager that set the replicas back after this controller had scaled it to zero.
	ScaledBy string
	// Blocked explains why its API servers cannot be stopped, with the remedy.
	Blocked string
	// HalfRestored reports that it has the annotation of a control plane whose keys are only partly restored.
	HalfRestored bool
	// HalfRestoredPart is the selection of the unfinished restore, or empty if that covered the whole control plane.
	HalfRestoredPart string
}

// OwnerActive reports whether an owner sets the replicas and would scale the control plane back up.
func (p ControlPlane) OwnerActive() bool { return p.Owner != "" && !p.OwnerSuspended }

// ScaledToZero reports whether the control plane has no API server and is not about to get one.
func (p ControlPlane) ScaledToZero() bool {
	scalesUp := p.WantsServers || p.OwnerActive()
	aboutToStart := scalesUp && !p.Paused
	return p.Servers == 0 && !aboutToStart
}

// Stopped reports that the control plane has no API server, and that none starts even if its replicas are set back.
func (p ControlPlane) Stopped() bool {
	atZero := p.Deployed == 0 && p.Servers == 0 && !p.ScaleDownPending
	staysAtZero := p.Paused && !p.OwnerActive()
	return atZero && staysAtZero
}

// NeedsPause reports that Kamaji would undo a scale-down of the Deployment.
func (p ControlPlane) NeedsPause() bool { return !p.Paused }

// NeedsScaleDown reports that the Deployment has replicas under our pause. That can recur, because a reconcile of Kamaji
// that began before the pause may scale it back up.
func (p ControlPlane) NeedsScaleDown() bool { return p.OwnPause && p.Deployed > 0 }

// Starting reports whether the control plane was scaled up and none of its API servers is ready yet.
func (p ControlPlane) Starting() bool { return p.WantsServers && !p.Paused && p.Ready == 0 }

// WhyNotStopped explains why the control plane is not stopped yet.
func (p ControlPlane) WhyNotStopped() string {
	switch {
	case p.Blocked != "":
		return p.Blocked
	case p.ScaledBy != "" && !p.Paused:
		return fmt.Sprintf("field manager %q sets the replicas of TenantControlPlane %s back; suspend it",
			p.ScaledBy, p.Name)
	case !p.Paused:
		return fmt.Sprintf("TenantControlPlane %s is not paused yet", p.Name)
	case p.Deployed > 0:
		return fmt.Sprintf("Deployment %s is not scaled to zero yet", p.Name)
	case p.ScaleDownPending && p.Servers == 0:
		return fmt.Sprintf("kube-controller-manager has not confirmed that Deployment %s is at zero", p.Name)
	}
	return fmt.Sprintf("API server Pods of %s are still running or terminating", p.Name)
}
