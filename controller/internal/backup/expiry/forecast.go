package expiry

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Forecast predicts what the retention of all Plans of an application does with its Backups.
type Forecast struct {
	Scope
	Restores []backupsv1alpha1.RestoreJob
	// Policies has the policy of each Plan of the application that is not being deleted. An invalid policy is the zero value.
	Policies map[string]backupstrategy.Retention
	Now      time.Time
}

// Verdicts returns the verdict for each Backup, by name. It adds to Evaluate what holds a deletion back: a dry run, the notice period,
// and a missing cluster.
func (f Forecast) Verdicts(backups []backupsv1alpha1.Backup) map[string]Verdict {
	verdicts := make(map[string]Verdict, len(backups))
	var candidates []Candidate
	for i := range backups {
		c, evaluated := f.CandidateOf(&backups[i], f.Restores)
		_, reviewed := f.Policies[c.MarkedBy] // only the Plan that set a mark removes it
		verdicts[backups[i].Name] = Verdict{Reason: noRule}
		if !evaluated || c.MarkedBy != "" && !reviewed {
			verdicts[backups[i].Name] = Verdict{f.Now, "marked for deletion"}
		}
		if evaluated {
			candidates = append(candidates, c)
		}
	}
	for i := range f.Plans {
		if f.Policies[f.Plans[i].Name].On() {
			f.apply(&f.Plans[i], candidates, verdicts)
		}
	}
	return verdicts
}

// apply adds the verdicts of one Plan. Any Plan may delete a Backup, so the earliest deletion wins.
func (f Forecast) apply(plan *backupsv1alpha1.Plan, candidates []Candidate, verdicts map[string]Verdict) {
	policy := f.Policies[plan.Name]
	from := EffectiveFrom(policy.String(), plan, f.Now)
	own := Evaluate(policy, plan.Name, candidates, f.Now).Verdicts
	for _, c := range candidates {
		v := own[c.Name]
		switch {
		case f.Cluster == nil:
			v = Verdict{Reason: "the etcd does not exist"}
		case v.Expires.IsZero():
		case policy.DryRun && v.Expires.After(f.Now):
			v = Verdict{Reason: "dry run"}
		case policy.DryRun:
			v = Verdict{Reason: "would be deleted, but for the dry run"}
		case v.Expires.Before(from) && (c.MarkedBy != plan.Name || v.Expires.After(f.Now)):
			v.Expires = from
		}
		if v.overrides(verdicts[c.Name]) {
			verdicts[c.Name] = v
		}
	}
}

func (v Verdict) overrides(other Verdict) bool {
	if v.Expires.IsZero() {
		return other.Reason == noRule
	}
	return other.Expires.IsZero() || v.Expires.Before(other.Expires)
}
