package cron

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// NewJob returns a BackupJob for a run of the Plan.
func NewJob(plan *backupsv1alpha1.Plan, name string) *backupsv1alpha1.BackupJob {
	owner := metav1.NewControllerRef(plan, backupsv1alpha1.GroupVersion.WithKind("Plan"))
	return &backupsv1alpha1.BackupJob{
		Name:            name,
		Namespace:       plan.Namespace,
		OwnerReferences: []metav1.OwnerReference{*owner},
		Spec: backupsv1alpha1.BackupJobSpec{
			PlanRef:         &corev1.LocalObjectReference{Name: plan.Name},
			ApplicationRef:  plan.Spec.ApplicationRef,
			BackupClassName: plan.Spec.BackupClassName,
		},
	}
}

// LastDueRun returns the last scheduled time that a Plan has handled, from the Plan's conditions. It returns zero if
// the Plan has handled none, or if the etcd was scaled to zero at that time, so that no run was due.
func LastDueRun(conditions []metav1.Condition) time.Time {
	last := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionLastRun)
	if last == nil || last.Reason == backupsv1alpha1.ReasonClusterParked {
		return time.Time{}
	}
	return last.LastTransitionTime.Time
}
