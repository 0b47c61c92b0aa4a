package assessment

import (
	"fmt"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// findRollingUpdate returns the request whose restarts explain a Degraded etcd, or nil. A request explains only one
// member, and only while it neither rolls back nor is stuck.
func (e *Etcd) findRollingUpdate() *opsv1alpha1.EtcdOpsRequest {
	if e.Health != protectionv1alpha1.Degraded || e.ReadyMembers < e.Replicas-1 {
		return nil
	}
	for _, request := range e.requests {
		restarts := request.Spec.Type == opsv1alpha1.Restart || rolloutdiff.Restarts(request.Spec.Type)
		running := request.Status.StartedAt != nil && !request.Status.Phase.Terminal() && request.Status.CarriedBy == ""
		if !restarts || !running || status.ReadyReason(request.Status.Conditions) == opsv1alpha1.ReasonMemberNotBack {
			continue
		}
		if _, stuck := e.stuckSince(request); !stuck {
			return request
		}
	}
	return nil
}

// rollingUpdateProblem describes the progress of e.RollingUpdate. It counts as a problem, because no other member may
// be taken down meanwhile.
func (e *Etcd) rollingUpdateProblem() problem {
	done := 0
	for _, member := range e.RollingUpdate.Status.Members {
		if member.Current {
			done++
		}
	}
	message := fmt.Sprintf("Rolling update, %d of %d done. One member at a time is restarting.", done, e.Replicas)
	p := newProblem(e.Health, message, "follow", "etcdops/"+e.RollingUpdate.Name)
	p.Warning = true
	return p
}
