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
	// newValues replace the values in the status. That is the only way in which the autoscaler changes an etcd's spec.
	newValues *values
	// keepsValues leaves the values in the status as they are. Otherwise a reconcile that has not observed any values
	// would remove them.
	keepsValues bool
	// event asks for an event if the status changes.
	event bool
}

var decide statemachine.Decider[*reconcileContext, effects]

// Table lists the rules for an EtcdAutoscaler.
var Table = statemachine.Table[Observed, *reconcileContext, effects]{
	{Name: "preconditions", Rules: []rule{
		statemachine.On("Refused", func(s Observed) bool { return s.Refused != "" }, failRefused),
		statemachine.On("AwaitEtcd", func(s Observed) bool { return s.EtcdMissing }, awaitEtcd),
		statemachine.On("Suspended", func(s Observed) bool { return s.Suspended != "" }, reportSuspended),
	}},
	{Name: "changes", Rules: []rule{
		statemachine.On("WithdrawMemory", Observed.shouldWithdrawMemory, withdrawMemory),
		statemachine.On("Grow", Observed.wantsGrowth, grow),
		statemachine.On("Unavailable", func(s Observed) bool { return s.Unavailable }, reportUnavailable),
		statemachine.On("DeleteRequest", func(s Observed) bool { return s.obsoleteDefragment() != "" }, deleteRequest),
		statemachine.On("Defragment", Observed.shouldCreateDefragment, defragment),
	}},
	{Name: "reports", Rules: []rule{
		statemachine.On("Limited", func(s Observed) bool { return s.shortage() != nil }, reportLimited),
		statemachine.On("AwaitDefragment", Observed.hasOpenDefragment, awaitDefragment),
		statemachine.On("AwaitRollout", Observed.pending, awaitRollout),
		statemachine.On("CoolDown", Observed.lacksMemory, awaitCooldown),
		statemachine.On("Watch", func(Observed) bool { return true }, reportWatching),
	}},
}

// ready reports an autoscaler that works, and schedules the next check. Even an autoscaler that waits or has reached a
// limit is Ready. Helm 4 and Flux wait for that condition, and they must be able to upgrade a release whatever state
// its etcd is in.
func ready(s Observed, reason, format string, args ...any) Decision {
	return decide.Succeed(reason, format, args...).Requeue(s.interval())
}

func failRefused(s Observed) Decision {
	return decide.Fail(autoscalingv1alpha1.ReasonAutoscalerRefused, "%s", s.Refused)
}

func awaitEtcd(s Observed) Decision {
	const noPolling = 0 // The Etcd's creation triggers a reconcile.
	return decide.Wait(noPolling, autoscalingv1alpha1.ReasonEtcdNotFound,
		"spec.etcdRef.name: Etcd %q (gitops.cozy-etcd.io) does not exist. "+
			"An EtcdCluster cannot be autoscaled without one: set the chart value gitops.enabled, or correct the name",
		s.Etcd)
}

// reportSuspended polls, because the lock that a restore holds is not watched. A suspended autoscaler keeps its values
// for later. A disabled autoscaler drops its values, so that commits control those fields again.
func reportSuspended(s Observed) Decision {
	d := decide.Succeed(autoscalingv1alpha1.ReasonSuspended, "%s", s.Suspended)
	return d.With(effects{keepsValues: !s.Disabled}).Requeue(stuckInterval)
}

func reportUnavailable(s Observed) Decision {
	return ready(s, autoscalingv1alpha1.ReasonMembersUnavailable,
		"no member returns its metrics on port 2379. "+
			"If the members are ready, check the network policies and the controller's log")
}

// withdrawMemory gives up a memory limit that a member could not get. The Etcd rolls out its fields in order, so the
// failed limit would otherwise block later fields, such as the quota.
func withdrawMemory(s Observed) Decision {
	next := s.recordedValues()
	next.memory = min(s.Memory.Written, s.Memory.Running)
	d := ready(s, autoscalingv1alpha1.ReasonLimited,
		"memory of %s could not be rolled out, so it stays at %s", quantity(s.Memory.Limit), quantity(next.memory))
	return d.With(effects{newValues: &next, event: true}).Requeue(statemachine.Immediately)
}

// grow records the next values, and says what is raised and why.
func grow(s Observed) Decision {
	from, to := s.recordedValues(), s.nextValues()

	var changes []string
	addChange := func(name string, before, after int64) {
		if after != before {
			changes = append(changes, fmt.Sprintf("%s from %s to %s", name, quantity(before), quantity(after)))
		}
	}
	addChange("the volumes", from.size, to.size)
	addChange("the quota", from.quota, to.quota)
	addChange("the memory", from.memory, to.memory)

	var causes []string
	if to.quota != from.quota {
		causes = append(causes, s.Storage.pressure().Message)
	} else if to.size != from.size {
		causes = append(causes, "a defragmentation would soon not fit")
	}
	if to.memory != from.memory && s.Memory.insufficient() {
		causes = append(causes, s.Memory.pressure().Message)
	}

	d := ready(s, autoscalingv1alpha1.ReasonScaling,
		"raising %s: %s", strings.Join(changes, ", "), strings.Join(causes, "; "))
	return d.With(effects{newValues: &to, event: true}).Requeue(statemachine.Immediately)
}

// deleteRequest deletes an obsolete Defragment request. It deletes only the version that was observed, because a user
// may have approved the request since.
func deleteRequest(s Observed) Decision {
	name := s.obsoleteDefragment()
	remove := func(rc *reconcileContext, ctx context.Context) error {
		request := rc.defragments[name]
		unchanged := client.Preconditions{UID: &request.UID, ResourceVersion: &request.ResourceVersion}
		return client.IgnoreNotFound(rc.Client.Delete(ctx, request, unchanged, actionlog.Quiet))
	}
	action := statemachine.Action[*reconcileContext]{Name: "DeleteRequest", Do: remove}
	d := ready(s, autoscalingv1alpha1.ReasonWatching, "deleting EtcdOpsRequest %q", name)
	return d.WithAction(action).WithoutStatus()
}

func defragment(s Observed) Decision {
	action := statemachine.Action[*reconcileContext]{Name: "Defragment", Do: (*reconcileContext).createDefragment}
	d := ready(s, autoscalingv1alpha1.ReasonDefragmenting, "defragmenting: %s", s.Storage.pressure().Message)
	return d.WithAction(action).With(effects{event: true})
}

func reportLimited(s Observed) Decision {
	d := ready(s, autoscalingv1alpha1.ReasonLimited, "the etcd needs to grow, and cannot: %s", s.shortage().Message)
	return d.With(effects{event: true})
}

func awaitDefragment(s Observed) Decision {
	return ready(s, autoscalingv1alpha1.ReasonDefragmenting, "waiting for EtcdOpsRequest %q", s.Defrag.OpenRequest)
}

func awaitRollout(s Observed) Decision {
	message := cmp.Or(s.Blocked, fmt.Sprintf("Etcd %q is rolling out the values", s.Etcd))
	return ready(s, autoscalingv1alpha1.ReasonScaling, "%s", message)
}

func awaitCooldown(s Observed) Decision {
	return ready(s, autoscalingv1alpha1.ReasonCoolingDown,
		"the memory is raised after spec.compute.cooldown: %s", s.Memory.pressure().Message)
}

// reportWatching reports that nothing needs to grow, or else that the autoscaler cannot own the memory.
func reportWatching(s Observed) Decision {
	if s.Memory != nil && s.Memory.NotOwned != nil {
		d := ready(s, autoscalingv1alpha1.ReasonLimited, "spec.compute is refused: %s", s.Memory.NotOwned.Message)
		return d.With(effects{event: true})
	}
	return ready(s, autoscalingv1alpha1.ReasonWatching, "nothing needs to grow")
}
