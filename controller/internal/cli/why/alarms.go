package why

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// describeAlarms asks the members for their alarms, adds them to the cluster's finding, and returns them. The Pods
// would show an alarm only about 20 seconds later, when they turn unready.
func (w *walker) describeAlarms(
	ctx context.Context, f *Finding, cluster *etcdv1alpha2.EtcdCluster,
) remedies.AlarmFacts {
	membersShouldRun := cluster.Status.ClusterID != "" && cluster.DeletionTimestamp.IsZero()
	if w.disruptionExpected || !membersShouldRun {
		return remedies.AlarmFacts{}
	}

	facts, err := w.Alarms(ctx, cluster.Name)
	if err != nil {
		w.noteReadError(fmt.Errorf("ask the members for alarms: %w", err))
	}
	for _, alarm := range sets.List(alarmTypes(facts)) {
		f.addDetail("The members report the alarm " + alarm + ", so etcd rejects writes.")
	}
	return facts
}

func alarmTypes(facts remedies.AlarmFacts) sets.Set[string] {
	types := sets.New[string]()
	for _, alarm := range facts.Alarms {
		types.Insert(alarm.Type)
	}
	return types
}

// adviseOnAlarms adds the remedy for the most urgent alarm that the members report, or that their logs name. It reports
// whether there is one.
func (w *walker) adviseOnAlarms(
	ctx context.Context, f *Finding, etcd string, facts remedies.AlarmFacts, unreadyMembers []*Finding,
) bool {
	if isAlarmLogged(alarmCorrupt, unreadyMembers) && !alarmTypes(facts).Has(alarmCorrupt) {
		// A log does not say which members are corrupt.
		w.applyAdvice(f, remedies.ReplaceCorruptMember, etcd, nil)
		return true
	}
	if isAlarmLogged(alarmNoSpace, unreadyMembers) {
		facts.Alarms = append(slices.Clip(facts.Alarms), remedies.Alarm{Type: alarmNoSpace})
	}
	if alarmTypes(facts).Has(alarmNoSpace) {
		facts.SpecOwner = w.specOwnerOf(ctx, etcd)
		facts.ClaimTerminating = w.hasTerminatingClaim(ctx, etcd)
		if autoscaler := w.autoscalerOf(ctx, etcd); assessment.AutoscalerOf(autoscaler).OwnsQuota() {
			facts.QuotaOwner = autoscaler.Name
		}
	}

	all := remedies.ForAlarms(facts)
	if len(all) == 0 {
		return false
	}
	w.applyAlarmAdvice(ctx, f, etcd, all[0])
	return true
}

func (w *walker) applyAlarmAdvice(ctx context.Context, f *Finding, etcd string, advice remedies.AlarmAdvice) {
	message := advice.Problem + ". " + advice.Remedy
	switch advice.Case {
	case remedies.CorruptMinority:
		f.advise(message+":", w.Hints.Plugin(append(advice.Commands[0], "--etcd="+etcd)...))
	case remedies.FullDatabase, remedies.FullWhileClaimTerminates:
		// These commands help only after keys were deleted, so they are not offered as the next step.
		var commands []string
		for _, args := range advice.Commands {
			commands = append(commands, "'"+strings.Join(args, " ")+"'")
		}
		f.advise(message+" "+strings.Join(commands, " and ")+". See "+advice.Manual, "")
	case remedies.FullUnderAutoscaler:
		if autoscaler := w.autoscalerOf(ctx, etcd); autoscaler != nil {
			f.addCauses(w.explain(ctx, autoscaler))
		}
		f.advise(message+". To see its requests, which may wait for approval:", w.Hints.Plugin("ops", "list"))
	default:
		f.advise(message+".", "")
	}
}

// isAlarmLogged reports whether the log of a member's Pod names an alarm.
func isAlarmLogged(alarm string, unreadyMembers []*Finding) bool {
	// The cause of a member is its Pod, whose reason is the alarm in the log.
	return slices.ContainsFunc(unreadyMembers, func(member *Finding) bool {
		return len(member.Causes) > 0 && member.Causes[0].Reason == alarm
	})
}
