package plan

import (
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// withRunTimes returns a Plan's conditions such that the lastTransitionTime of LastRun and of NextRun is the time of the
// run. A stored Plan may have these times only in the messages of LastRun and Ready. Its NextRun is then missing, or
// does not repeat the message of Ready.
func withRunTimes(conditions []metav1.Condition) []metav1.Condition {
	ready := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionReady)
	next := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionNextRun)
	if ready != nil && next != nil {
		upToDate := next.Message == ready.Message && next.ObservedGeneration == ready.ObservedGeneration
		if upToDate {
			return conditions
		}
	}

	conditions = slices.Clone(conditions)
	meta.RemoveStatusCondition(&conditions, backupsv1alpha1.ConditionNextRun)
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
