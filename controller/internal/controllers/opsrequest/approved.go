package opsrequest

import (
	"k8s.io/apimachinery/pkg/util/version"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// limitToApprovedMinor keeps a request from following spec.version to a newer minor version than it was approved for: that upgrade cannot
// be undone, and its backups may not be restorable. A member that is under way is first completed or rolled back with the version it has.
func (p *reconcileContext) limitToApprovedMinor() {
	approved := p.Request.Annotations[opsv1alpha1.AnnotationForVersion]
	was, errWas := version.ParseMajorMinor(approved)
	is, errIs := version.ParseMajorMinor(p.Cluster.Spec.Version)
	if p.Request.Spec.Type != opsv1alpha1.UpdateVersion || errWas != nil || errIs != nil || !is.GreaterThan(was) {
		return
	}
	for _, n := range p.notes {
		if n.Wanted != nil {
			p.Cluster.Spec.Version = n.Wanted.Version
			p.seen.Wish = p.operation.Wish(p.Cluster.Spec)
			return
		}
	}
	refusal := handler.Refuse(opsv1alpha1.ReasonOverruled, "this request is for version %s, and spec.version is now %s: "+
		"a newer minor version gets a request of its own", approved, p.Cluster.Spec.Version)
	if p.seen.Started.IsZero() {
		p.seen.Refused = refusal
	} else {
		p.seen.Overruled = refusal.Message
	}
}
