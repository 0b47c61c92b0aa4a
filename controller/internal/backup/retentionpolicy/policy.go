package retentionpolicy

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// NoticePeriod is how long a new policy is announced before it takes effect, so that a mistake can be corrected.
const NoticePeriod = time.Hour

// PolicyOf returns the policy of a Plan's class with the Plan's overrides. If the class does not exist, pass an empty
// BackupClass.
func PolicyOf(plan *backupsv1alpha1.Plan, class *backupsv1alpha1.BackupClass) (backupstrategy.Retention, error) {
	// If the class has no entry for the application, there are no parameters, and only the Plan's overrides apply.
	entry, _ := backupstrategy.Resolve(class, plan.Spec.ApplicationRef)
	return backupstrategy.ParseRetention(entry.Parameters, plan.Annotations)
}

// ReportedPolicyOf is PolicyOf for a user who may not read the class. It relies on what the controller has reported in
// the Plan's conditions.
func ReportedPolicyOf(plan *backupsv1alpha1.Plan) (backupstrategy.Retention, error) {
	parameters := map[string]string{}
	condition := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetention)
	if condition == nil {
		return backupstrategy.ParseRetention(parameters, plan.Annotations)
	}
	if condition.Reason == backupsv1alpha1.ReasonRetentionInvalid {
		return backupstrategy.Retention{}, errors.New(condition.Message)
	}

	// The rules are in the format of PolicyReason, such as "maxCount:3,daily:7".
	rules, _ := readAnnouncement(plan.Status.Conditions)
	for rule := range strings.SplitSeq(rules, ",") {
		if name, value, found := strings.Cut(rule, ":"); found {
			parameters["retention."+name] = value
		}
	}
	parameters["retention.dryRun"] = strconv.FormatBool(condition.Reason == backupsv1alpha1.ReasonWouldRemove)
	return backupstrategy.ParseRetention(parameters, plan.Annotations)
}

// EffectiveFrom returns when a policy takes effect. That is one notice period from now, unless the Plan's conditions
// have announced an earlier time for the same policy.
func EffectiveFrom(policy string, plan *backupsv1alpha1.Plan, now time.Time) time.Time {
	afterNotice := now.Add(NoticePeriod)
	announcedPolicy, announcedTime := readAnnouncement(plan.Status.Conditions)
	if announcedPolicy == PolicyReason(policy) && announcedTime.Before(afterNotice) {
		return announcedTime
	}
	return afterNotice
}

// readAnnouncement returns the reason and the time of a Plan's condition RetentionPolicy, or zero values if no policy is
// announced. An announcement counts only beside the condition Retention, which says whether the policy was paused.
func readAnnouncement(conditions []metav1.Condition) (reason string, from time.Time) {
	policy := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRetentionPolicy)
	if policy == nil || meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRetention) == nil {
		return "", time.Time{}
	}
	return policy.Reason, policy.LastTransitionTime.Time
}

// PolicyReason returns a policy as the reason of the RetentionPolicy condition. A reason cannot contain "=".
func PolicyReason(policy string) string { return strings.ReplaceAll(policy, "=", ":") }
