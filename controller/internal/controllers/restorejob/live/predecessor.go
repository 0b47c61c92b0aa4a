package live

import (
	"context"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// refuseDeletedPredecessor adds an earlier state to the refusal of a restore whose snapshot has no control plane below fromPrefix. That
// refusal replaces the one that asks for includeControlPlanes, which would not help.
func refuseDeletedPredecessor(ctx context.Context, reviewer steps.Reviewer, found *checkpoint.Findings) {
	scope := found.Scope
	if reviewer.Checkpoint.FromPrefix == "" || scope.Reason != backupsv1alpha1.ReasonPrefixNotFound {
		return
	}
	if advice := reviewer.BeforePredecessorsDeletion(ctx); advice != "" {
		scope.Message += ". " + advice
	}
	if found.Refusal != nil && found.Refusal.Reason == backupsv1alpha1.ReasonControlPlaneNotNamed {
		found.Refusal = &checkpoint.Refusal{Reason: scope.Reason, Message: scope.Message}
	}
}
