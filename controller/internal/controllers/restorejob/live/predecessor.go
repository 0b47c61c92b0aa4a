package live

import (
	"context"
	"fmt"
	"maps"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// refuseDeletedPredecessor puts advice before one refusal: the snapshot lacks the control plane that is to be restored, or
// has only its remains. The advice names an earlier Backup or time that still has that control plane, the predecessor.
func refuseDeletedPredecessor(ctx context.Context, reviewer steps.Reviewer, findings *checkpoint.Findings) {
	scope := findings.Scope
	// The option controlPlaneUID means that a tenant restores its own application, and must not learn of a predecessor.
	mayHavePredecessor := reviewer.Checkpoint.ControlPlane != "" && reviewer.Checkpoint.ControlPlaneUID == ""
	if !mayHavePredecessor || scope.Reason != backupsv1alpha1.ReasonPrefixNotFound {
		return
	}
	if advice := reviewer.BeforePredecessorsDeletion(ctx); advice != "" {
		scope.Message = advice + ". " + steps.Capitalize(scope.Message)
	}

	// The review's own refusal asks for the option includeControlPlanes, which would not help here.
	if findings.Refusal != nil && findings.Refusal.Reason == backupsv1alpha1.ReasonControlPlaneNotNamed {
		findings.Refusal = &checkpoint.Refusal{Reason: scope.Reason, Message: scope.Message}
	}
}

// maxNamedClaims is how many claims a warning lists.
const maxNamedClaims = 20

// warnOfMissingDisks names the claims of a deleted application that return without their disks.
func warnOfMissingDisks(
	ctx context.Context, reviewer steps.Reviewer, claimsByVolume map[string]string, findings *checkpoint.Findings,
) error {
	volumes := slices.Collect(maps.Keys(claimsByVolume))
	missing, err := cozystack.MissingDisks(ctx, reviewer.Uncached, reviewer.Checkpoint.Job.Namespace, volumes)
	if err != nil || len(missing) == 0 {
		return err
	}
	var claims []string
	for _, volume := range missing {
		claims = append(claims, kube.Printable(claimsByVolume[volume]))
	}
	slices.Sort(claims)
	findings.Warn(fmt.Sprintf("Cozystack has no disk for %s: %s. "+
		"Unless a volume is stored elsewhere, its data are gone, and its Pods cannot start until the claim is recreated",
		text.Count(len(claims), "claim"), text.Some(claims, maxNamedClaims)))
	return nil
}
