package gitops

import (
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// scalesByRequest reports whether a change of replicas is made by a HorizontalScaling request. A request scales only
// from one odd number to another. Any other change, such as scaling to or from zero, is left to the operator.
func (rc *reconcileContext) scalesByRequest(want etcdv1alpha2.EtcdClusterSpec) bool {
	if rc.dropsStuckMembers(want) {
		return false
	}
	fromOdd := rolloutdiff.Replicas(rc.cluster.Spec)%2 == 1
	toOdd := rolloutdiff.Replicas(want)%2 == 1
	return rc.state.Cluster.Started && fromOdd && toOdd
}

// scalesOutFirst reports whether a rolling restart would be denied now, but allowed with the desired cluster. An
// example is a commit that scales from one member to three.
func (rc *reconcileContext) scalesOutFirst(want *etcdv1alpha2.EtcdCluster) bool {
	return !rolloutdiff.MayRestart(rc.cluster) && rolloutdiff.MayRestart(want)
}

// dropsStuckMembers reports whether a commit lowers a number of members that the cluster cannot reach, and keeps the
// quorum. Such a number is written at once, because every request would wait for the members that cannot start.
func (rc *reconcileContext) dropsStuckMembers(want etcdv1alpha2.EtcdClusterSpec) bool {
	replicas := rolloutdiff.Replicas(want)
	return replicas < rolloutdiff.Replicas(rc.cluster.Spec) && rolloutdiff.OnlyStuckMembersBlock(rc.members, replicas)
}

// scalingRequest returns the existing or new HorizontalScaling request of the current commit. Each commit has its own
// request, so that a new commit retries a scaling that has failed.
func (rc *reconcileContext) scalingRequest() *opsv1alpha1.EtcdOpsRequest {
	replicas := rolloutdiff.Replicas(rc.etcd.Spec)
	edit := rolloutdiff.Edit{Type: opsv1alpha1.HorizontalScaling, Wanted: []int64{int64(replicas), rc.etcd.Generation}}
	request := edit.Request(rc.cluster, rc.requests...)
	if isNew(request) {
		request.Spec.HorizontalScaling = &opsv1alpha1.HorizontalScalingSpec{Replicas: int32(replicas)}
		// Scaling down to one member would be denied without this consent, which the commit gives.
		request.Spec.AllowDowntime = replicas == 1
		autoApprove(request)
	}
	return request
}

// observeScaling makes the step use the scaling request, instead of a write to the EtcdCluster.
func (rc *reconcileContext) observeScaling(step *Step) {
	rc.nextRequest = rc.scalingRequest()
	step.NeedsRequest = true
	if !isNew(rc.nextRequest) {
		step.Request = requestOf(rc.nextRequest)
	}
}

// isSupersededScaling reports whether a request is the unfinished scaling of an earlier commit. An approved request
// continues for as long as it has the committed number of members.
func (rc *reconcileContext) isSupersededScaling(request *opsv1alpha1.EtcdOpsRequest) bool {
	scaling := request.Spec.HorizontalScaling
	if scaling == nil || !request.DeletionTimestamp.IsZero() || request.Status.Phase.Terminal() {
		return false
	}
	if request.AwaitsApproval() {
		return request.Name != rc.scalingRequest().Name
	}
	return int(scaling.Replicas) != rolloutdiff.Replicas(rc.etcd.Spec)
}
