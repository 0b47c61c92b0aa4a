package disturb

import (
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

func (r *run) newRequest(name string, kind opsv1alpha1.Type) *opsv1alpha1.EtcdOpsRequest {
	return &opsv1alpha1.EtcdOpsRequest{
		Namespace: r.tenant.Namespace, Name: name,
		Spec: opsv1alpha1.EtcdOpsRequestSpec{ClusterRef: corev1.LocalObjectReference{Name: harness.ReleaseName}, Type: kind},
	}
}

func (r *run) cluster() *etcdv1alpha2.EtcdCluster {
	cluster, err := r.tenant.Cluster(r.Context())
	assert.NoError(r, err)
	return cluster
}

func (r *run) edit(spec string) {
	assert.NoError(r, platform.Client.Patch(r.Context(), r.cluster(), client.RawPatch(types.MergePatchType, []byte(`{"spec":`+spec+`}`))))
}

func (r *run) members() []etcdv1alpha2.EtcdMember {
	list := &etcdv1alpha2.EtcdMemberList{}
	assert.NoError(r, platform.Client.List(r.Context(), list, client.InNamespace(r.tenant.Namespace)))
	return list.Items
}

func (r *run) pods() []corev1.Pod {
	list := &corev1.PodList{}
	require.NoError(r, platform.Client.List(r.Context(), list, client.InNamespace(r.tenant.Namespace),
		client.HasLabels{etcdv1alpha2.LabelRole}))
	require.Len(r, list.Items, 3)
	return list.Items
}

func (r *run) kill(member string) {
	if platform.Operator.KillMember(r.tenant.Namespace, member) == nil { // it may have exited already
		r.memberKills++
	}
}

// keepDown makes the selected members crash whenever they start.
func (r *run) keepDown(down func(member string) bool) {
	platform.Operator.Faults.Update(func(p *etcdoperator.Plan) {
		p.HoldContainer = func(namespace, pod, container string) bool {
			return namespace == r.tenant.Namespace && container == "etcd" && down(pod)
		}
	})
}

// awaitHealthy waits until both etcd and the operator report all members healthy.
func (r *run) awaitHealthy() (now view) {
	require.Eventually(r, func() bool {
		cluster, err := r.tenant.Cluster(r.Context())
		now = r.observer.probe()
		if err != nil || !now.healthy() {
			return false
		}
		return len(now.voters) == int(*cluster.Spec.Replicas) && cluster.Status.ReadyMembers == *cluster.Spec.Replicas
	}, waitTimeout, harness.Poll, "the cluster did not become healthy")
	return now
}
