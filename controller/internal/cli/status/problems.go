package status

import (
	"fmt"
	"slices"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// nearQuotaPercent is the percentage of the quota at which a database needs attention.
const nearQuotaPercent = 80

// listProblems fills r.Problems with the assessment's problems, and with those that only the report's details show.
func (r *report) listProblems() {
	r.explainAlarms()
	for _, problem := range r.Attention {
		// The assessment's problem for an alarm is left out, because explainAlarms has added a more detailed problem.
		if problem.Reason != string(protectionv1alpha1.Alarm) {
			r.Problems = append(r.Problems, r.Describe(problem))
		}
	}

	membersShouldRun := r.Health != protectionv1alpha1.Restoring && r.Health != protectionv1alpha1.ScaledToZero
	for _, m := range r.Members {
		switch {
		case r.RollingUpdate != nil && m.Name == r.RollingUpdate.Status.Restarting:
			// The problem of the rolling update covers this member.
		case m.Problem != "" && membersShouldRun:
			r.problemf("Member %s: %s", m.Name, m.Problem)
		case r.needsQuotaWarning(m):
			r.problemf("Member %s is near its quota. %s; or delete keys, then run: %s",
				m.Name, remedies.RaiseQuota, r.shrinkCommands())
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

// explainAlarms adds a problem with a remedy for each alarm. NOSPACE gets only one problem, although each member may
// raise that alarm.
func (r *report) explainAlarms() {
	noSpace := false
	for _, a := range r.Alarms {
		switch {
		case a.Type == observed.AlarmNoSpace:
			noSpace = true
		case a.Type == observed.AlarmCorrupt && a.Member != "":
			// CommandOn would add --etcd, which replace-member does not need: it finds the etcd from the member.
			r.problemf("Alarm CORRUPT: the data of member %s differs from the others. Run: %s",
				a.Member, r.Command("ops", "replace-member", a.Member))
		default:
			r.problemf("Alarm %s: etcd rejects writes, and names no current member. "+
				"Restore a Backup if the data is damaged.", a.Type)
		}
	}
	if !noSpace {
		return
	}

	if slices.ContainsFunc(r.Attention, isClaimTerminating) {
		// A new quota needs a restart, which would destroy the volume.
		r.problemf("Alarm NOSPACE: etcd rejects writes. Delete keys, then run: %s", r.shrinkCommands())
		return
	}
	if r.Autoscaler.OwnsQuota() {
		r.problemf("Alarm NOSPACE: etcd rejects writes. The autoscaler owns the quota. See: %s",
			r.Command("why", "etcdautoscaler/"+r.Autoscaler.Name))
		return
	}
	r.problemf("Alarm NOSPACE: etcd rejects writes. %s, then run: %s",
		remedies.RaiseQuotaOrDeleteKeys, r.shrinkCommands())
}

func isClaimTerminating(problem protectionv1alpha1.Problem) bool {
	return problem.Reason == protectionv1alpha1.ProblemClaimTerminating
}

// shrinkCommands returns the commands that free the space of deleted keys.
func (r *report) shrinkCommands() string {
	defrag := []string{"ops", "defrag"}
	if needsEveryMember := len(r.Members) == quorum.Of(len(r.Members)); needsEveryMember {
		defrag = append(defrag, "--allow-downtime")
	}
	return r.CommandOn("ops", "compact") + " && " + r.CommandOn(defrag...)
}
