package autoscaler

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, effects]
	rule     = statemachine.Rule[Observed, *reconcileContext, effects]
)

// effects is what a decision adds to the status and the events.
type effects struct {
	// record replaces the values in the status. That is the only way in which the autoscaler changes an etcd's spec.
	record *values
	// keepsValues leaves them as they are, although none was observed.
	keepsValues bool
	event       bool
}

var decide statemachine.Decider[*reconcileContext, effects]

// Table lists the rules for an EtcdAutoscaler.
var Table = statemachine.Table[Observed, *reconcileContext, effects]{
	{Name: "preconditions", Rules: []rule{
		statemachine.On("Refused", func(s Observed) bool { return s.Refused != "" }, refused),
		statemachine.On("AwaitEtcd", func(s Observed) bool { return s.EtcdMissing }, awaitEtcd),
		statemachine.On("Suspended", func(s Observed) bool { return s.Suspended != "" }, suspended),
	}},
	{Name: "changes", Rules: []rule{
		statemachine.On("WithdrawMemory", Observed.withdrawsMemory, withdrawMemory),
		statemachine.On("Grow", func(s Observed) bool { return s.next() != s.recorded() }, grow),
		statemachine.On("Unavailable", func(s Observed) bool { return s.Unavailable }, unavailable),
		statemachine.On("DeleteRequest", func(s Observed) bool { return s.obsolete() != "" }, deleteRequest),
		statemachine.On("Defragment", func(s Observed) bool { return s.wantsDefrag() && s.Defrag.Open == "" && s.Down == "" }, defragment),
	}},
	{Name: "reports", Rules: []rule{
		statemachine.On("Limited", func(s Observed) bool { return s.shortage() != nil }, limited),
		statemachine.On("AwaitDefragment", func(s Observed) bool { return s.Defrag.Open != "" }, awaitDefragment),
		statemachine.On("AwaitRollout", Observed.pending, awaitRollout),
		statemachine.On("CoolDown", func(s Observed) bool { return s.ownsMemory() && s.Memory.insufficient() }, coolDown),
		statemachine.On("Watch", func(Observed) bool { return true }, watching),
	}},
}

// ready reports an autoscaler that works. Helm 4 and Flux wait for Ready, and must be able to upgrade a release whatever its etcd does.
func ready(s Observed, reason, format string, args ...any) Decision {
	return decide.Succeed(reason, format, args...).Requeue(s.interval())
}

func refused(s Observed) Decision {
	return decide.Fail(autoscalingv1alpha1.ReasonAutoscalerRefused, "%s", s.Refused)
}

func awaitEtcd(s Observed) Decision {
	return decide.Wait(0, autoscalingv1alpha1.ReasonEtcdNotFound, "spec.etcdRef.name: Etcd %q (gitops.cozy-etcd.io) does not exist. "+
		"An EtcdCluster cannot be autoscaled without one: set the chart value gitops.enabled, or correct the name", s.Etcd)
}

func suspended(s Observed) Decision {
	return decide.Succeed(autoscalingv1alpha1.ReasonSuspended, "%s", s.Suspended).With(effects{keepsValues: !s.Disabled}).
		Requeue(stuckInterval) // locks are not watched
}

func unavailable(s Observed) Decision {
	return ready(s, autoscalingv1alpha1.ReasonMembersUnavailable,
		"no member returns its metrics on port 2379. If the members are ready, check the network policies and the controller's log")
}

// withdrawMemory gives up a value that a member could not get. The Etcd would otherwise roll out nothing that follows it, such as a quota.
func withdrawMemory(s Observed) Decision {
	v := s.recorded()
	v.memory = min(s.Memory.Written, s.Memory.Running)
	return ready(s, autoscalingv1alpha1.ReasonLimited, "memory of %s could not be rolled out, so it stays at %s",
		quantity(s.Memory.Limit), quantity(v.memory)).With(effects{record: &v, event: true}).Requeue(statemachine.Immediately)
}

func grow(s Observed) Decision {
	from, to := s.recorded(), s.next()
	var changes, causes []string
	for _, c := range []struct {
		name     string
		from, to int64
	}{{"the volumes", from.size, to.size}, {"the quota", from.quota, to.quota}, {"the memory", from.memory, to.memory}} {
		if c.to != c.from {
			changes = append(changes, fmt.Sprintf("%s from %s to %s", c.name, quantity(c.from), quantity(c.to)))
		}
	}
	if to.quota != from.quota {
		causes = append(causes, s.Storage.pressure().Message)
	} else if to.size != from.size {
		causes = append(causes, "a defragmentation would soon not fit")
	}
	if to.memory != from.memory && s.Memory.insufficient() {
		causes = append(causes, s.Memory.pressure().Message)
	}
	return ready(s, autoscalingv1alpha1.ReasonScaling, "raising %s: %s", strings.Join(changes, ", "), strings.Join(causes, "; ")).
		With(effects{record: &to, event: true}).Requeue(statemachine.Immediately)
}

// obsolete returns a Defragment request to delete: one that a later one has replaced, or a proposal that is no longer needed.
func (s Observed) obsolete() string {
	if s.Defrag.AwaitsApproval && !s.wantsDefrag() {
		return s.Defrag.Open
	}
	return s.Defrag.Old
}

// deleteRequest deletes only the version that was observed, because a user may have approved the request since.
func deleteRequest(s Observed) Decision {
	remove := func(rc *reconcileContext, ctx context.Context) error {
		r := rc.defragments[s.obsolete()]
		return client.IgnoreNotFound(rc.Client.Delete(ctx, r, client.Preconditions{UID: &r.UID, ResourceVersion: &r.ResourceVersion},
			actionlog.Quiet))
	}
	return ready(s, autoscalingv1alpha1.ReasonWatching, "deleting EtcdOpsRequest %q", s.obsolete()).
		WithAction(statemachine.Action[*reconcileContext]{Name: "DeleteRequest", Do: remove}).WithoutStatus()
}

func defragment(s Observed) Decision {
	return ready(s, autoscalingv1alpha1.ReasonDefragmenting, "defragmenting: %s", s.Storage.pressure().Message).
		WithAction(statemachine.Action[*reconcileContext]{Name: "Defragment", Do: (*reconcileContext).createDefragment}).
		With(effects{event: true})
}

func limited(s Observed) Decision {
	return ready(s, autoscalingv1alpha1.ReasonLimited, "the etcd needs to grow, and cannot: %s", s.shortage().Message).
		With(effects{event: true})
}

func awaitDefragment(s Observed) Decision {
	return ready(s, autoscalingv1alpha1.ReasonDefragmenting, "waiting for EtcdOpsRequest %q", s.Defrag.Open)
}

func awaitRollout(s Observed) Decision {
	return ready(s, autoscalingv1alpha1.ReasonScaling, "%s", cmp.Or(s.Blocked, fmt.Sprintf("Etcd %q is rolling out the values", s.Etcd)))
}

func coolDown(s Observed) Decision {
	return ready(s, autoscalingv1alpha1.ReasonCoolingDown, "the memory is raised after spec.compute.cooldown: %s", s.Memory.pressure().Message)
}

func watching(s Observed) Decision {
	if s.Memory != nil && s.Memory.Disowned != nil {
		return ready(s, autoscalingv1alpha1.ReasonLimited, "spec.compute is refused: %s", s.Memory.Disowned.Message).With(effects{event: true})
	}
	return ready(s, autoscalingv1alpha1.ReasonWatching, "nothing needs to grow")
}
