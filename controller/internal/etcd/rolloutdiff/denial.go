package rolloutdiff

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// MayRestart reports whether a cluster keeps its quorum during a rolling restart, or is annotated to allow the
// downtime.
func MayRestart(cluster *etcdv1alpha2.EtcdCluster) bool {
	replicas := Replicas(cluster.Spec)
	keepsQuorum := replicas-1 >= quorum.Of(replicas)
	return keepsQuorum || opsv1alpha1.DowntimeAllowed(cluster.Annotations)
}

// DenialLifted reports whether a denied request is worth retrying immediately. A denial for downtime is lifted once
// MayRestart is true, or the only member is stuck. Any other denial is lifted once all members serve, if one of them
// has become ready since deniedAt. deniedAt may be nil.
func DenialLifted(cluster *etcdv1alpha2.EtcdCluster, members []Member, reason string, deniedAt *metav1.Time) bool {
	if reason == opsv1alpha1.ReasonDowntimeNotAllowed {
		// The spec counts members that cannot start, but those keep no quorum.
		if slices.ContainsFunc(members, Member.NeverStarted) {
			return opsv1alpha1.DowntimeAllowed(cluster.Annotations)
		}
		return MayRestart(cluster) || OnlyMemberIsStuck(members)
	}
	if deniedAt == nil {
		return false
	}

	if _, serving := Count(members); serving < Replicas(cluster.Spec) {
		return false
	}
	return slices.ContainsFunc(members, func(m Member) bool { return m.recoveredSince(deniedAt) })
}

// recoveredSince reports whether the member is serving, and became ready at or after the given time.
func (m Member) recoveredSince(since *metav1.Time) bool {
	if !m.Serving() {
		return false
	}
	readySince := m.ReadyCondition().LastTransitionTime
	return !readySince.Before(since)
}
