package opsrequest

import (
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// limitToApprovedMinor stops an UpdateVersion if spec.version has moved to a newer minor version than the request was
// approved for. Such an upgrade cannot be undone, and the backups of the upgraded cluster may not be restorable.
func (rc *reconcileContext) limitToApprovedMinor() {
	if rc.Request.Spec.Type != opsv1alpha1.UpdateVersion {
		return
	}
	approved := rc.Request.Annotations[opsv1alpha1.AnnotationForVersion]
	if !handler.NewerMinor(rc.Cluster.Spec.Version, approved) {
		return
	}

	// A restarting member is first completed or rolled back with the version that it was given. For that, the version
	// is replaced in this reconcile's copy of the cluster.
	for _, record := range rc.restarts {
		if record.Desired != nil {
			rc.Cluster.Spec.Version = record.Desired.Version
			rc.state.Desired = rc.handler.Desired(rc.Cluster.Spec)
			return
		}
	}

	refusal := handler.Refuse(opsv1alpha1.ReasonOverruled,
		"this request is for version %s, and spec.version is now %s: a newer minor version gets a request of its own",
		approved, rc.Cluster.Spec.Version)
	if rc.state.hasStarted() {
		rc.state.Overruled = refusal.Message
	} else {
		rc.state.Refused = refusal
	}
}
