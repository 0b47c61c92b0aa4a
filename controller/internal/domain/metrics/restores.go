package metrics

import (
	"k8s.io/apimachinery/pkg/api/meta"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// RestoreEffect is what a failed restore has done to its tenant.
type RestoreEffect string

// Values of RestoreEffect.
const (
	// NothingChanged means that the restore has neither deleted the cluster nor written a key.
	NothingChanged RestoreEffect = "None"
	// Changed means that the restore has deleted the cluster or written keys, but has caused no outage that lasts.
	Changed RestoreEffect = "Changed"
	// Outage means that the restore has left the etcd or a control plane down, or with the wrong data.
	Outage RestoreEffect = "Outage"
)

// EffectOfFailedRestore derives the effect from the job's conditions, which outlast its checkpoint.
func EffectOfFailedRestore(job *backupsv1alpha1.RestoreJob) RestoreEffect {
	reason := status.ReadyReason(job.Status.Conditions)
	switch reason {
	case backupsv1alpha1.ReasonWriteUnfinished, backupsv1alpha1.ReasonControlPlaneNotReady:
		return Outage
	case backupsv1alpha1.ReasonUndeleteUnfinished, backupsv1alpha1.ReasonTargetLost:
		return Changed
	}

	// The condition Deleted exists once the restore has saved its intent to delete. It is False until the cluster is
	// gone.
	if meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted) == nil {
		return NothingChanged
	}
	switch reason {
	case backupsv1alpha1.ReasonRolledBack, backupsv1alpha1.ReasonIncomplete:
		return Changed // a quorum serves
	case backupsv1alpha1.ReasonAborted:
		return Changed // a user has deleted the release or the namespace
	}
	return Outage
}
