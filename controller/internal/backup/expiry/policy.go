package expiry

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/legacy"
)

// NoticePeriod is how long a new policy is announced before it takes effect, so that a mistake can be corrected.
const NoticePeriod = time.Hour

// PolicyOf returns the policy of a Plan's class with the Plan's overrides. The class is empty if it does not exist.
func PolicyOf(plan *backupsv1alpha1.Plan, class *backupsv1alpha1.BackupClass) (backupstrategy.Retention, error) {
	entry, _ := backupstrategy.Resolve(class, plan.Spec.ApplicationRef) // without an entry there are no parameters
	return backupstrategy.ParseRetention(entry.Parameters, plan.Annotations)
}

// ReportedPolicyOf is PolicyOf for a reader without access to the class. It relies on what the controller has reported in the Plan.
func ReportedPolicyOf(plan *backupsv1alpha1.Plan) (backupstrategy.Retention, error) {
	parameters := map[string]string{}
	if c := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetention); c != nil {
		if c.Reason == backupsv1alpha1.ReasonRetentionInvalid {
			return backupstrategy.Retention{}, errors.New(c.Message)
		}
		rules, _ := legacy.RetentionPolicy(plan.Status.Conditions)
		for rule := range strings.SplitSeq(rules, ",") {
			if name, value, found := strings.Cut(rule, ":"); found {
				parameters["retention."+name] = value
			}
		}
		parameters["retention.dryRun"] = fmt.Sprint(c.Reason == backupsv1alpha1.ReasonWouldRemove)
	}
	return backupstrategy.ParseRetention(parameters, plan.Annotations)
}

// EffectiveFrom returns when a policy takes effect: at the time that the Plan has announced for it, or else after the notice period.
func EffectiveFrom(policy string, plan *backupsv1alpha1.Plan, now time.Time) time.Time {
	latest := now.Add(NoticePeriod)
	if announced, from := legacy.RetentionPolicy(plan.Status.Conditions); announced == PolicyReason(policy) && from.Before(latest) {
		return from
	}
	return latest
}

// PolicyReason returns a policy as the reason of the RetentionPolicy condition. A reason cannot contain "=".
func PolicyReason(policy string) string { return strings.ReplaceAll(policy, "=", ":") }
