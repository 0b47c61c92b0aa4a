package gitops

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/blueprint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/drift"
)

// replicasOf is the number of members that a spec asks for.
func replicasOf(spec etcdv1alpha2.EtcdClusterSpec) int32 {
	return ptr.Deref(spec.Replicas, int32(blueprint.DefaultReplicas))
}

// scales tells that a request brings the number of members: from one odd number to another. All else, such as parking, is the operator's alone.
func (p *pass) scales(want etcdv1alpha2.EtcdClusterSpec) bool {
	return p.seen.Cluster.Started && replicasOf(want)%2 == 1 && replicasOf(p.cluster.Spec)%2 == 1
}

// observeScaling looks for that request. Each commit has its own, so that another one tries again what has failed.
func (p *pass) observeScaling(step *Step, want etcdv1alpha2.EtcdClusterSpec) error {
	to := replicasOf(want)
	request, err := drift.Edit{Type: opsv1alpha1.HorizontalScaling, Wanted: []int64{int64(to), p.etcd.Generation}}.Request(p.cluster, p.requests...)
	if err != nil {
		return err
	}
	if step.Asks = true; request.UID != "" {
		step.Request = requestOf(request)
		return nil
	}
	request.Spec.HorizontalScaling, request.Spec.AllowDowntime = &opsv1alpha1.HorizontalScalingSpec{Replicas: to}, to == 1
	approve(request)
	p.asked = request
	return nil
}

// approve lets a request go: the commit is the word.
func approve(request *opsv1alpha1.EtcdOpsRequest) {
	metav1.SetMetaDataAnnotation(&request.ObjectMeta, opsv1alpha1.AnnotationApproved, opsv1alpha1.ChangesAutomatic)
}
