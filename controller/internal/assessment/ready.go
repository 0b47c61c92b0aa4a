package assessment

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// ReadyCondition returns the condition Ready of an EtcdProtection or a KubernetesProtection. It is False, with the
// first problem, if anything needs attention. Warnings about older Backups and refused requests do not count: the
// newest good Backup is not affected, and health checks of Flux wait for this condition.
func ReadyCondition(protection protectionv1alpha1.Protection, attention []protectionv1alpha1.Problem) metav1.Condition {
	const ready = backupsv1alpha1.ConditionReady
	if protection == protectionv1alpha1.Retained {
		// Nothing needs attention, but a client that waits for the next application of this name must keep waiting.
		return metav1.Condition{
			Type: ready, Status: metav1.ConditionFalse, Reason: string(protectionv1alpha1.Deleted),
			Message: "The Kubernetes application was deleted. status.deletedApplications says how it can return.",
		}
	}
	for _, p := range attention {
		olderIsOutOfReach := p.Warning && p.Reason == protectionv1alpha1.ProblemStoreUnreadable
		olderHoldsLog := p.Reason == protectionv1alpha1.ProblemChangeLogHeld
		harmlessDenial := p.Warning && p.Reason == protectionv1alpha1.ProblemStoreDenied
		if !olderIsOutOfReach && !olderHoldsLog && !harmlessDenial {
			return metav1.Condition{Type: ready, Status: metav1.ConditionFalse, Reason: p.Reason, Message: p.Message}
		}
	}
	return metav1.Condition{Type: ready, Status: metav1.ConditionTrue, Reason: string(protection)}
}
