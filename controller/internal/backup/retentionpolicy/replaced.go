package retentionpolicy

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// A default Plan is deleted when a tenant's Plan takes its place. The tenant's Plan then expires the default Plan's
// runs, but not by its own rules: each goes when it would have gone if the default Plan had continued.

// defaultInterval is the time between two runs of a default Plan.
const defaultInterval = 24 * time.Hour

// isOfReplacedPlan reports whether a Backup is a run of a default Plan whose place another Plan has taken.
func (s Scope) isOfReplacedPlan(backup *backupsv1alpha1.Backup) bool {
	application := backup.Spec.ApplicationRef.Name
	if !backup.IsOfDefaultPlan() || !IsRun(backup) || s.hasPlan(backup.Spec.PlanRef.Name, application) {
		return false
	}
	return slices.ContainsFunc(s.Plans, func(plan backupsv1alpha1.Plan) bool { return isPlanOf(&plan, application) })
}

// recordedPolicy returns the policy that a Backup's class had when the Backup was taken. An invalid policy or a dry run
// gives the zero value, which deletes nothing.
func recordedPolicy(backup *backupsv1alpha1.Backup) backupstrategy.Retention {
	policy, _ := backupstrategy.ParseRetention(verificationpolicy.ParametersOf(backup), nil)
	if policy.DryRun {
		return backupstrategy.Retention{}
	}
	return policy
}

// applyReplacedPolicy returns the verdict of the rules for a run of a replaced Plan. The newest of these runs decides
// the policy of all.
func (e *evaluator) applyReplacedPolicy(run Candidate) Verdict {
	if e.replaced == nil {
		policy := *run.ReplacedPolicy
		e.replaced = &evaluator{policy: policy, plan: run.Plan, now: e.now, periods: periodsOf(policy)}
		// The runs that the Plan would have taken since then count towards its limits. They are no successors.
		for missed := int(e.now.Sub(run.TakenAt) / defaultInterval); missed > 0; missed-- {
			e.replaced.countGoodRun(Candidate{TakenAt: run.TakenAt.Add(time.Duration(missed) * defaultInterval)})
		}
		e.replaced.nextRun = run.TakenAt.Add(defaultInterval)
	}
	verdict := e.replaced.applyPolicyToRun(run)
	e.replaced.noteWindowStart(run, verdict)
	return verdict
}
