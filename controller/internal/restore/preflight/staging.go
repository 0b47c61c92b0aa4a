package preflight

import (
	"context"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// checkStagingClaims checks that the temporary claims fit the quotas, first beside the current members, and then beside
// the new ones.
func (r Recreation) checkStagingClaims(ctx context.Context, c *Checks) error {
	if len(r.StagingClaims) == 0 {
		return nil
	}
	limits, err := c.LimitsOf(ctx, r.Cluster.Namespace)
	if err != nil || len(limits.Quotas) == 0 {
		return err
	}
	limits.Ranges = nil // Their remedy is for members. The creation of the claims reports a LimitRange.

	existing, err := c.listObjects(ctx, r.Cluster.Namespace)
	if err != nil {
		return err
	}
	recreation, err := c.planRecreation(ctx, r.Cluster, r.ClusterExists)
	if err != nil {
		return err
	}
	template, err := c.templateOf(ctx, r.Cluster.Spec.Storage, recreation.old)
	if err != nil {
		return err
	}

	staging := Objects{who: "the temporary claims need"}
	storage := r.Cluster.Spec.Storage
	for _, storage.Size = range r.StagingClaims {
		staging.Claims = append(staging.Claims, template.claim(storage))
	}
	problem := limits.capacityProblem(staging, Objects{}, existing)
	if problem == "" {
		withMembers := staging.with(Objects{Claims: recreation.successors.Claims})
		withMembers.who = "the temporary claims and the new members need"
		problem = limits.capacityProblem(withMembers, recreation.old, existing.without(recreation.old))
	}
	if problem == "" {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonStagingClaimFailed,
		"with a private store, the restore needs temporary claims beside those of the members, but %s", problem)
}
