package gitops

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// scales reports whether a request changes the number of members, which it does from one odd number to another.
// Anything else, such as scaling to or from zero, is left to the operator.
func (p *reconcileContext) scales(want etcdv1alpha2.EtcdClusterSpec) bool {
	return p.state.Cluster.Started && specdiff.Replicas(want)%2 == 1 && specdiff.Replicas(p.cluster.Spec)%2 == 1
}

// scalesOutFirst reports whether the commit adds the members without which a rolling restart would be denied.
func (p *reconcileContext) scalesOutFirst(want *etcdv1alpha2.EtcdCluster) bool {
	return !specdiff.MayRestart(p.cluster) && specdiff.MayRestart(want)
}

// scaling returns the scaling request of the current commit. Each commit has its own, so that a new commit retries a failed one.
func (p *reconcileContext) scaling() *opsv1alpha1.EtcdOpsRequest {
	to := specdiff.Replicas(p.etcd.Spec)
	edit := specdiff.Edit{Type: opsv1alpha1.HorizontalScaling, Wanted: []int64{int64(to), p.etcd.Generation}}
	request := edit.Request(p.cluster, p.requests...)
	if request.UID == "" {
		request.Spec.HorizontalScaling, request.Spec.AllowDowntime = &opsv1alpha1.HorizontalScalingSpec{Replicas: int32(to)}, to == 1
		autoApprove(request)
	}
	return request
}

// observeScaling makes that request the next step.
func (p *reconcileContext) observeScaling(step *Step) {
	p.request, step.NeedsRequest = p.scaling(), true
	if p.request.UID != "" {
		step.Request = requestOf(p.request)
	}
}

// supersededScaling reports whether a request is the scaling of an earlier commit that still waits for approval.
func (p *reconcileContext) supersededScaling(r *opsv1alpha1.EtcdOpsRequest) bool {
	return r.Spec.Type == opsv1alpha1.HorizontalScaling && r.AwaitsWord() && !r.Status.Phase.Terminal() && r.DeletionTimestamp.IsZero() &&
		r.Name != p.scaling().Name
}

// autoApprove marks a request as authorized by the commit. It is approved like any automatic change, when a slot is free.
func autoApprove(request *opsv1alpha1.EtcdOpsRequest) {
	metav1.SetMetaDataAnnotation(&request.ObjectMeta, opsv1alpha1.AnnotationAutoApprove, "true")
}
