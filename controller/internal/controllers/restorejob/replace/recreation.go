package replace

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func recreate(state.Observed) step.Decision {
	return step.Do(ActionRecreate, backupsv1alpha1.ReasonRecreating, "recreating the EtcdCluster from the snapshot")
}

func (w replacing) recreate(ctx context.Context) error {
	err := w.Client.Create(ctx, clusterspec.Recreated(w.Checkpoint), client.FieldOwner(fieldmanager.Restore))
	return world.RefusedCreation(err, "recreate the EtcdCluster")
}

func bootstrapFailed(s state.Observed) step.Decision {
	return step.Conclude(state.OutcomeFacts{Reason: backupsv1alpha1.ReasonBootstrapFailed, Resume: s.Latched(), Keep: !s.Latched(), Message: fmt.Sprintf(
		"the operator gave up on the first member for good: %s%s. %s", s.Cluster.BootstrapFailed, s.Trouble(), state.Remedy(s))})
}

func whole(s state.Observed) step.Decision {
	return step.Conclude(state.OutcomeFacts{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded, Message: fmt.Sprintf(
		"%s the %s data at revision %d%s", membersHold(s), text.Form(s.Cluster.Replicas, "restored", "same"), s.Revision(), s.Keep())})
}

func membersHold(s state.Observed) string {
	if s.Cluster.Replicas == 1 {
		return fmt.Sprintf("the only member of cluster %s holds", s.Cluster.ClusterID)
	}
	return fmt.Sprintf("all %d members of cluster %s hold", s.Cluster.Replicas, s.Cluster.ClusterID)
}

func verify(s state.Observed) step.Decision {
	missing := s.Mismatch()
	if missing == "" {
		missing = "waiting for the members' answers"
	}
	return step.Wait(step.RecheckEtcd, backupsv1alpha1.ReasonVerifying, "%s", missing)
}

func waitServing(s state.Observed) step.Decision {
	again := step.RecheckEtcd
	if !s.AnyReady() {
		again = step.RecheckUnready
	}
	return step.Wait(again, backupsv1alpha1.ReasonWaitingForMembers, "%s; waiting for the first answer%s", s.Progress(), s.Trouble())
}

func waitMembers(s state.Observed) step.Decision {
	again := step.Recheck
	if s.Latched() && !s.AnyReady() {
		again = step.RecheckUnready
	}
	return step.Wait(again, backupsv1alpha1.ReasonWaitingForMembers, "%s%s", s.Progress(), s.Trouble())
}

func expiredNoQuorum(s state.Observed) step.Decision {
	return step.Conclude(state.OutcomeFacts{Reason: backupsv1alpha1.ReasonDeadlineExceeded, Keep: true, Message: fmt.Sprintf(
		"no quorum formed within %s%s. %s", s.Timeout(), s.Trouble(), state.Remedy(s))})
}

func expiredMismatch(s state.Observed) step.Decision {
	return step.Conclude(state.OutcomeFacts{Reason: backupsv1alpha1.ReasonDataMismatch, Resume: s.Latched(), Message: fmt.Sprintf(
		"the restored data are not as expected after %s: %s. The cluster was left as it is: check it, or create a new RestoreJob", s.Timeout(), s.Wrong())})
}

func expiredIncomplete(s state.Observed) step.Decision {
	return step.Conclude(state.OutcomeFacts{Reason: backupsv1alpha1.ReasonIncomplete, Resume: s.Latched(), Message: fmt.Sprintf(
		"the restored cluster serves but is not whole after %s: %s%s%s. It is kept, and its operator goes on", s.Timeout(), s.Progress(), s.Doubt(), s.Trouble())})
}
