package specdiff

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// MayRestart reports whether a cluster keeps its quorum during a rolling restart, or is annotated to allow the downtime.
func MayRestart(cluster *etcdv1alpha2.EtcdCluster) bool {
	n := Replicas(cluster.Spec)
	return n-1 >= quorum.Of(n) || opsv1alpha1.DowntimeAllowed(cluster.Annotations)
}

// DenialLifted reports whether a denied request is worth retrying immediately: the downtime that it needs is allowed now, or the members
// have recovered since the denial. deniedAt may be nil.
func DenialLifted(cluster *etcdv1alpha2.EtcdCluster, members []Member, reason string, deniedAt *metav1.Time) bool {
	if reason == opsv1alpha1.ReasonDowntimeNotAllowed {
		return MayRestart(cluster)
	}
	if _, serving := Count(members); deniedAt == nil || serving < Replicas(cluster.Spec) {
		return false
	}
	return slices.ContainsFunc(members, func(m Member) bool {
		return m.Serving() && !meta.FindStatusCondition(m.Status.Conditions, etcdv1alpha2.ConditionReady).LastTransitionTime.Before(deniedAt)
	})
}
