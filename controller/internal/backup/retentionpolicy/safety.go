package retentionpolicy

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// The safety snapshot of a successful restore belongs to no Plan. It stays for as long as any Plan of its etcd can go
// back, so the Plan with the longest maxAge expires it, with that Plan's notice period and dry run.

// PoliciesOf returns the policy of each Plan of an etcd that is not being deleted, by the name of the Plan. An invalid
// policy is the zero value.
func PoliciesOf(
	application string, plans []backupsv1alpha1.Plan, classes []backupsv1alpha1.BackupClass,
) map[string]backupstrategy.Retention {
	policies := map[string]backupstrategy.Retention{}
	for i := range plans {
		plan := &plans[i]
		if !isPlanOf(plan, application) || !plan.DeletionTimestamp.IsZero() {
			continue
		}

		class := &backupsv1alpha1.BackupClass{}
		isOfPlan := func(c backupsv1alpha1.BackupClass) bool { return c.Name == plan.Spec.BackupClassName }
		if found := slices.IndexFunc(classes, isOfPlan); found >= 0 {
			class = &classes[found]
		}
		policies[plan.Name], _ = PolicyOf(plan, class)
	}
	return policies
}

// SafetyMaxAge returns the longest maxAge of an etcd's Plans. It returns 0 if a Plan has none, or if a Plan has
// othersMaxAge, which then says how long safety snapshots stay.
func SafetyMaxAge(policies map[string]backupstrategy.Retention) time.Duration {
	var longest time.Duration
	for _, policy := range policies {
		if policy.MaxAge == 0 || policy.OthersMaxAge > 0 {
			return 0
		}
		longest = max(longest, policy.MaxAge)
	}
	return longest
}

// ExpiresByMaxAge reports whether a Backup is a safety snapshot to which a policy applies its maxAge.
func (c Candidate) ExpiresByMaxAge(policy backupstrategy.Retention) bool {
	return c.RestoreSucceeded && policy.MaxAge > 0 && policy.MaxAge == c.SafetyMaxAge
}

// SafetyExpiry returns when a safety snapshot expires, provided that its restore has ended and a good Backup follows.
// It returns zero if no rule expires it.
func (f Forecast) SafetyExpiry(backup *backupsv1alpha1.Backup) time.Time {
	f.SafetyMaxAge = SafetyMaxAge(f.Policies)
	candidate, evaluated := f.CandidateOf(backup, nil)
	if !evaluated || candidate.Protected != "" {
		return time.Time{}
	}

	earliest := Verdict{Reason: noRule}
	for plan, policy := range f.Policies {
		e := evaluator{policy: policy, plan: plan, now: f.Now}
		verdict := e.limitDelegated(candidate, e.applyPolicy(candidate))
		if !policy.DryRun && verdict.overrides(earliest) {
			earliest = verdict
		}
	}
	return earliest.Expires
}
