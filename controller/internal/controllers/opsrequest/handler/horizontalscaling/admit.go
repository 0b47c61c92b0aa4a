package horizontalscaling

import (
	"context"
	"fmt"

	"k8s.io/utils/ptr"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// most is the size beyond which etcd only gets slower: each write has to reach more than half of the members.
const most = 7

func admit(ctx context.Context, w *handler.Context) (*handler.Refusal, error) {
	const field = "spec.horizontalScaling.replicas"
	to := target(w)
	refuse := func(reason, format string, args ...any) (*handler.Refusal, error) {
		return &handler.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}, nil
	}
	switch {
	case to == 0:
		return refuse(opsv1alpha1.ReasonReplicas, "%s is 0, which would park the etcd: ask for 1, 3, 5 or 7; to park it, set replicas to 0 in the release", field)
	case to < 0 || to > most:
		return refuse(opsv1alpha1.ReasonReplicas, "%s is %d: ask for 1, 3, 5 or 7", field, to)
	case to%2 == 0:
		return refuse(opsv1alpha1.ReasonReplicas, "%s is %d, which bears the loss of no more members than %d do: ask for %d or %d", field, to, to-1, to-1, to+1)
	case to == 1 && w.Size > 1 && !w.Request.Spec.AllowDowntime:
		return refuse(opsv1alpha1.ReasonDowntimeNotAllowed, "%s is 1: such an etcd does not answer while its member restarts, and has its data in one place. Set spec.allowDowntime to true to accept that", field)
	}
	if wish, err := w.InGit(ctx); err != nil || wish != nil && int(ptr.Deref(wish.Replicas, int32(to))) != to {
		if err != nil {
			return nil, err
		}
		return refuse(opsv1alpha1.ReasonFollowsGit, "%s is %d, and Etcd %q, which the EtcdCluster follows, says %d: commit spec.replicas there", field, to, w.Cluster.Name, *wish.Replicas)
	}
	if to <= w.Size {
		return nil, nil
	}
	if refusal := w.VersionRefused(); refusal != nil { // new members come with spec.version
		return refusal, nil
	}
	larger := w.Cluster.DeepCopy()
	larger.Spec.Replicas = ptr.To(int32(to))
	err := w.Preflight.CheckLimits(ctx, larger, true, 0)
	if fault.ClassOf(err) == fault.Terminal {
		return refuse(opsv1alpha1.ReasonMembersNotAdmitted, "%v", err)
	}
	return nil, err
}
