package opsrequest

import (
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// limitToApprovedMinor keeps a request from following spec.version to a newer minor version than it was approved for: that upgrade cannot
// be undone, and its backups may not be restorable. A restarting member is first completed or rolled back with the version it has.
func (rc *reconcileContext) limitToApprovedMinor() {
	approved := rc.Request.Annotations[opsv1alpha1.AnnotationForVersion]
	if rc.Request.Spec.Type != opsv1alpha1.UpdateVersion || !handler.NewerMinor(rc.Cluster.Spec.Version, approved) {
		return
	}
	for _, n := range rc.restarts {
		if n.Desired != nil {
			rc.Cluster.Spec.Version = n.Desired.Version
			rc.state.Desired = rc.handler.Desired(rc.Cluster.Spec)
			return
		}
	}
	refusal := handler.Refuse(opsv1alpha1.ReasonOverruled, "this request is for version %s, and spec.version is now %s: "+
		"a newer minor version gets a request of its own", approved, rc.Cluster.Spec.Version)
	if rc.state.Started.IsZero() {
		rc.state.Refused = refusal
	} else {
		rc.state.Overruled = refusal.Message
	}
}
