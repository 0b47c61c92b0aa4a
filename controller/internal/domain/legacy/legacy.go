// Package legacy reads the state that releases up to 730a147 kept only in status messages. No other package parses these messages.
//
// Each function returns the typed form, and prefers what is stored in it. An earlier controller does not update that form, so it is
// outdated after a downgrade. The current controller writes the state of Plans and proposals with a copy of the message, and a copy
// that differs reveals this.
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

// Runs returns the conditions of a Plan with the times of LastRun and NextRun.
func Runs(conditions []metav1.Condition) []metav1.Condition {
	ready := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionReady)
	next := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionNextRun)
	if ready != nil && next != nil && next.Message == ready.Message && next.ObservedGeneration == ready.ObservedGeneration {
		return conditions
	}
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
		migrated.Type, migrated.LastTransitionTime.Time = backupsv1alpha1.ConditionNextRun, tick
		conditions = append(conditions, migrated)
	}
	return conditions
}

func without(conditions []metav1.Condition, kind string) []metav1.Condition {
	return slices.DeleteFunc(slices.Clone(conditions), func(c metav1.Condition) bool { return c.Type == kind })
}

var announcement = regexp.MustCompile(`^([\w=,]+) from (\S+): `)

// RetentionPolicy returns the reason and the time of a Plan's condition RetentionPolicy, or zero values if no policy is announced.
func RetentionPolicy(conditions []metav1.Condition) (reason string, from time.Time) {
	retention := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRetention)
	if retention == nil {
		return "", time.Time{}
	}
	policy := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRetentionPolicy)
	if policy != nil && strings.HasPrefix(retention.Message, policy.Message) {
		return policy.Reason, policy.LastTransitionTime.Time
	}
	if m := announcement.FindStringSubmatch(retention.Message); m != nil {
		if from, err := time.Parse(time.RFC3339, m[2]); err == nil {
			return strings.ReplaceAll(m[1], "=", ":"), from
		}
	}
	return "", time.Time{}
}

var (
	kubectlAdvice    = regexp.MustCompile(`(?:\. Approve|\. Confirm|, then confirm) with: kubectl -n .*$`)
	proposedSource   = regexp.MustCompile(`recreate the cluster from member ([a-z0-9][-a-z0-9.]*), the most up to date, at revision (\d+)`)
	restartingMember = regexp.MustCompile(`^(?:waiting for|waiting for the old Pod of|restarting) member ([a-z0-9][-a-z0-9.]*)`)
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
	if m := restartingMember.FindStringSubmatch(s.Message); s.Restarting == "" && m != nil {
		return m[1]
	}
	return s.Restarting
}

// Blocks reports whether a failed request stops the rollout that its cluster's condition MembersCurrent describes.
func Blocks(r *opsv1alpha1.EtcdOpsRequest, current *metav1.Condition) bool {
	if r.Status.BlocksGeneration != 0 {
		return r.Status.BlocksGeneration == current.ObservedGeneration && current.Reason == string(r.Status.Phase)
	}
	return strings.Contains(current.Message, strconv.Quote(r.Name))
}

// EmptyVolume returns the field empty of an entry in status.volumes of a request.
func EmptyVolume(v *opsv1alpha1.VolumeStatus) bool {
	return v.Empty || v.Message == "it holds no etcd data"
}
