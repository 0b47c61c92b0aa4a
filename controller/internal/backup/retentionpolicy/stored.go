package retentionpolicy

import (
	"regexp"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// announcementPattern matches the policy and its start time at the beginning of the message of condition Retention.
var announcementPattern = regexp.MustCompile(`^([\w=,]+) from (\S+): `)

// readAnnouncement returns the reason and the time of a Plan's condition RetentionPolicy, or zero values if no policy is
// announced. A stored Plan may have both only in the message of Retention. Its RetentionPolicy is then missing, or does
// not repeat the beginning of that message.
func readAnnouncement(conditions []metav1.Condition) (reason string, from time.Time) {
	retention := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRetention)
	if retention == nil {
		return "", time.Time{}
	}
	policy := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRetentionPolicy)
	if policy != nil && strings.HasPrefix(retention.Message, policy.Message) {
		return policy.Reason, policy.LastTransitionTime.Time
	}

	match := announcementPattern.FindStringSubmatch(retention.Message)
	if match == nil {
		return "", time.Time{}
	}
	policyText := match[1]
	fromText := match[2]
	from, err := time.Parse(time.RFC3339, fromText)
	if err != nil {
		return "", time.Time{}
	}
	// The reason of a condition cannot contain "=".
	return strings.ReplaceAll(policyText, "=", ":"), from
}
