// Package legacy reads the state that releases up to 730a147 kept only in status messages. No other package parses
// these messages.
//
// Each function returns the state in its typed form, and prefers the stored typed form to the message. An earlier
// controller does not update the typed form, so that form is outdated after a downgrade. To detect this, the current
// controller stores a copy of the message with the state of Plans and proposals. If the copy differs from the message,
// the typed form is outdated.
package legacy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// Runs returns the conditions of a Plan in their current form. In that form, the lastTransitionTime of LastRun and of
// NextRun is the time of the run.
func Runs(conditions []metav1.Condition) []metav1.Condition {
	ready := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionReady)
	next := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionNextRun)
	if ready != nil && next != nil {
		upToDate := next.Message == ready.Message && next.ObservedGeneration == ready.ObservedGeneration
		if upToDate {
			return conditions
		}
	}

	// An earlier controller has written the times only into the messages of LastRun and Ready.
	conditions = without(conditions, backupsv1alpha1.ConditionNextRun)
	if last := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionLastRun); last != nil {
		stamp, _, _ := strings.Cut(last.Message, " ")
		if tick, err := time.Parse(time.RFC3339, stamp); err == nil {
			last.LastTransitionTime.Time = tick
		}
	}
	if ready == nil {
		return conditions
	}
	if tick, err := time.Parse("next run at "+time.RFC3339, ready.Message); err == nil {
		migrated := *ready
		migrated.Type = backupsv1alpha1.ConditionNextRun
		migrated.LastTransitionTime.Time = tick
		conditions = append(conditions, migrated)
	}
	return conditions
}

func without(conditions []metav1.Condition, kind string) []metav1.Condition {
	return slices.DeleteFunc(slices.Clone(conditions), func(c metav1.Condition) bool { return c.Type == kind })
}

// announcement matches the policy and its start time at the beginning of the message of condition Retention.
var announcement = regexp.MustCompile(`^([\w=,]+) from (\S+): `)

// RetentionPolicy returns the reason and the time of a Plan's condition RetentionPolicy, or zero values if no policy is
// announced.
func RetentionPolicy(conditions []metav1.Condition) (reason string, from time.Time) {
	retention := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRetention)
	if retention == nil {
		return "", time.Time{}
	}
	policy := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRetentionPolicy)
	if policy != nil && strings.HasPrefix(retention.Message, policy.Message) {
		return policy.Reason, policy.LastTransitionTime.Time
	}

	match := announcement.FindStringSubmatch(retention.Message)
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

var (
	kubectlAdvice  = regexp.MustCompile(`(?:\. Approve|\. Confirm|, then confirm) with: kubectl -n .*$`)
	proposedSource = regexp.MustCompile(
		`recreate the cluster from member ([a-z0-9][-a-z0-9.]*), the most up to date, at revision (\d+)`)
	restartingMember = regexp.MustCompile(
		`^(?:waiting for|waiting for the old Pod of|restarting) member ([a-z0-9][-a-z0-9.]*)`)
)

// Proposal returns status.proposal of a request. If the request proposes nothing, the summary is its message.
func Proposal(s opsv1alpha1.EtcdOpsRequestStatus) opsv1alpha1.Proposal {
	if s.Proposal != nil && strings.HasPrefix(s.Message, s.Proposal.Summary) {
		return *s.Proposal
	}
	p := opsv1alpha1.Proposal{Summary: kubectlAdvice.ReplaceAllString(s.Message, "")}
	if m := proposedSource.FindStringSubmatch(s.Message); m != nil {
		p.Member = m[1]
		p.Revision, _ = strconv.ParseInt(m[2], 10, 64)
	}
	return p
}

// Restarting returns status.restarting of a request.
func Restarting(s opsv1alpha1.EtcdOpsRequestStatus) string {
	if s.Restarting != "" {
		return s.Restarting
	}
	if match := restartingMember.FindStringSubmatch(s.Message); match != nil {
		return match[1]
	}
	return ""
}

// Blocks reports whether a failed request stops the current rollout of its cluster. current is the cluster's
// MembersCurrent condition, which describes that rollout.
func Blocks(r *opsv1alpha1.EtcdOpsRequest, current *metav1.Condition) bool {
	if r.Status.BlocksGeneration != 0 {
		return r.Status.BlocksGeneration == current.ObservedGeneration && current.Reason == string(r.Status.Phase)
	}
	return strings.Contains(current.Message, strconv.Quote(r.Name))
}

// EmptyVolume reports whether an entry in status.volumes of a request describes a volume without etcd data.
func EmptyVolume(v *opsv1alpha1.VolumeStatus) bool {
	return v.Empty || v.Message == "it holds no etcd data"
}
