package rollout

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// desiredState is the result of comparing a cluster's spec with its members.
type desiredState struct {
	// compared reports that the members were compared with the spec. They are not compared if the policy for changes is
	// Off, or if the cluster keeps its data in memory. A member without a volume would lose its data in a rolling
	// restart.
	compared bool
	// automatic is true if the controller approves the requests.
	automatic bool
	// version is the etcd version in the spec.
	version string
	members []rolloutdiff.Member
	// requests has one entry for each edit that has not reached the members, in rollout order. A request that is still
	// to be created has no UID.
	requests []*opsv1alpha1.EtcdOpsRequest
	// inProgress is a request that has started and not ended. It may be missing from requests: after all members have
	// the edit, a request still waits for them to become healthy.
	inProgress *opsv1alpha1.EtcdOpsRequest
	// autoscaler names the VerticalPodAutoscaler that owns the members' resources, if these differ from the spec.
	autoscaler string
}

// desiredStateOf compares a cluster's spec with its members, and finds or builds the request for each difference.
func (r *Reconciler) desiredStateOf(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest,
) (desiredState, error) {
	// Members uses the writer only for dry runs, which show whether admission changes the resources of a Pod.
	checks := &preflight.Checks{Reader: r.Uncached, Writer: r.Client}
	members, err := checks.Members(ctx, cluster)
	if err != nil {
		return desiredState{}, err
	}

	policy := policyOf(cluster)
	hasVolumes := cluster.Spec.Storage.Medium == etcdv1alpha2.StorageMediumDisk
	want := desiredState{
		compared:  policy != opsv1alpha1.ChangesOff && hasVolumes,
		automatic: policy == opsv1alpha1.ChangesAutomatic,
		version:   cluster.Spec.Version,
		members:   members,
	}
	if !want.compared {
		return want, nil
	}

	want.inProgress = requestInProgress(existing)
	for _, edit := range rolloutdiff.Edits(cluster.Spec, rolloutdiff.Active(cluster, members)) {
		if edit.Type == opsv1alpha1.VerticalScaling {
			want.autoscaler, err = r.autoscalerOf(ctx, cluster, members)
			if err != nil {
				return desiredState{}, err
			}
			if want.autoscaler != "" {
				// The VerticalPodAutoscaler would undo a rollout of the resources, so no request is created.
				continue
			}
		}
		want.requests = append(want.requests, edit.Request(cluster, existing...))
	}
	return want, nil
}

// policyOf returns the cluster's policy for changes. The default is Manual, which also applies to an unknown value.
func policyOf(cluster client.Object) string {
	policy := opsv1alpha1.ChangesPolicy(cluster.GetAnnotations()[opsv1alpha1.AnnotationChanges])
	if policy == opsv1alpha1.ChangesAutomatic || policy == opsv1alpha1.ChangesOff {
		return policy
	}
	return opsv1alpha1.ChangesManual
}

// requestInProgress returns a request that has started and not ended, or nil. If several requests share one rolling
// restart, it prefers the carrier, which is the request that restarts the members.
func requestInProgress(existing []opsv1alpha1.EtcdOpsRequest) *opsv1alpha1.EtcdOpsRequest {
	var found *opsv1alpha1.EtcdOpsRequest
	for i := range existing {
		request := &existing[i]
		if request.Status.StartedAt == nil || request.Status.Phase.Terminal() {
			continue
		}
		isCarried := request.Status.CarriedBy != ""
		if found == nil || !isCarried {
			found = request
		}
	}
	return found
}

// autoscalerOf names the VerticalPodAutoscaler that owns the resources of a cluster, or returns "". If there is one,
// it also starts the watch that notices the autoscaler's removal.
func (r *Reconciler) autoscalerOf(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members []rolloutdiff.Member,
) (string, error) {
	name, err := rolloutdiff.ActiveAutoscaler(ctx, r.Uncached, cluster, members)
	if err != nil {
		return "", err
	}
	if name == "" || r.watchAutoscalers == nil {
		return name, nil
	}
	return name, r.watchAutoscalers()
}

// needs reports whether an existing request belongs to an edit that has not reached the members.
func (want desiredState) needs(request *opsv1alpha1.EtcdOpsRequest) bool {
	for _, wanted := range want.requests {
		if wanted.UID == request.UID {
			return true
		}
	}
	return false
}

// awaitedRequest returns the request that the members are waiting for, or nil. A denied request blocks no other
// request, so it is returned only if all requests were denied.
func (want desiredState) awaitedRequest() *opsv1alpha1.EtcdOpsRequest {
	if want.inProgress != nil {
		return want.inProgress
	}
	for _, request := range want.requests {
		if request.Status.Phase != opsv1alpha1.Denied {
			return request
		}
	}
	if len(want.requests) > 0 {
		return want.requests[0]
	}
	return nil
}
