package status

import (
	"fmt"
	"slices"
	"strings"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// nearQuotaPercent is the percentage of the quota at which a database needs attention.
const nearQuotaPercent = 80

// withoutMembers are the values of the health with which members are expected to be down.
var withoutMembers = []protectionv1alpha1.Health{
	protectionv1alpha1.Restoring, protectionv1alpha1.ScaledToZero, protectionv1alpha1.Deleted,
}

// listProblems fills r.Problems with the assessment's problems, and with those that only the report's details show.
func (r *report) listProblems() {
	r.explainAlarms()
	for _, problem := range r.Attention {
		// The assessment's problem for an alarm is left out, because explainAlarms has added a more detailed problem.
		if problem.Reason != string(protectionv1alpha1.Alarm) {
			r.Problems = append(r.Problems, r.Describe(problem))
		}
	}

	membersShouldRun := !slices.Contains(withoutMembers, r.Health)
	for _, m := range r.Members {
		switch {
		case r.RollingUpdate != nil && m.Name == r.RollingUpdate.Status.Restarting:
			// The problem of the rolling update covers this member.
		case m.Problem != "" && membersShouldRun:
			r.problemf("Member %s: %s", m.Name, m.Problem)
		case r.needsQuotaWarning(m):
			r.problemf("Member %s is near its quota. %s; or delete keys, then run: %s",
				m.Name, remedies.RaiseQuotaFor(r.SpecOwner), r.joinCommands(remedies.ShrinkCommands(len(r.Members))))
		}
	}

	if failure, failed := r.FailedBackup(); failed {
		r.Problems = append(r.Problems, r.Describe(failure))
	}
}

// needsQuotaWarning reports whether a member is near its quota, and a user has to act on that. There is no warning
// during an alarm, which is more urgent. Nor is there one if an autoscaler owns the quota, because the autoscaler
// raises it.
func (r *report) needsQuotaWarning(m *member) bool {
	if len(r.Alarms) > 0 || r.Autoscaler.OwnsQuota() {
		return false
	}
	return m.Status != nil && m.quotaPercent() >= nearQuotaPercent
}

func (r *report) problemf(format string, args ...any) {
	r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
}

// explainAlarms adds a problem with a remedy for each type of alarm.
func (r *report) explainAlarms() {
	facts := r.alarmFacts()
	facts.ClaimTerminating = slices.ContainsFunc(r.Attention, isClaimTerminating)
	if r.Autoscaler.OwnsQuota() {
		facts.QuotaOwner = r.Autoscaler.Name
	}

	for _, advice := range remedies.ForAlarms(facts) {
		message := advice.Problem + ". " + advice.Remedy
		switch {
		case advice.Case == remedies.FullUnderAutoscaler:
			r.problemf("%s. See: %s", message, r.Command("why", "etcdautoscaler/"+facts.QuotaOwner))
		case len(advice.Commands) > 0:
			r.problemf("%s: %s", message, r.joinCommands(advice.Commands))
		default:
			r.problemf("%s.", message)
		}
	}
}

// alarmFacts returns what the members' answers show.
func (r *report) alarmFacts() remedies.AlarmFacts {
	facts := remedies.AlarmFacts{Members: len(r.Members), SpecOwner: r.SpecOwner}
	for _, a := range r.Alarms {
		facts.Alarms = append(facts.Alarms, remedies.Alarm(a))
	}
	return facts
}

func isClaimTerminating(problem protectionv1alpha1.Problem) bool {
	return problem.Reason == protectionv1alpha1.ProblemClaimTerminating
}

// joinCommands returns one line that runs the plugin's commands on this etcd.
func (r *report) joinCommands(commands [][]string) string {
	var lines []string
	for _, args := range commands {
		lines = append(lines, r.CommandOn(args...))
	}
	return strings.Join(lines, " && ")
}
