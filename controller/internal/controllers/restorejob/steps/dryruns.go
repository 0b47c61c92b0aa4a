package steps

import (
	"context"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Preflight returns the checks that precede a scale-down or a deletion. Their warnings become events of the job.
func (rc *Context) Preflight() *preflight.Checks {
	checks := &preflight.Checks{Reader: rc.Uncached, Writer: rc.Client, Images: rc.OperatorImages}
	// The job of a precheck is only a placeholder. The real job gets the same warnings later.
	if jobExists := !rc.Job.CreationTimestamp.IsZero(); jobExists {
		checks.Warn = func(message string) {
			rc.Warn(backupsv1alpha1.ReasonDryRunSkipped, "%s", statemachine.EventNote(message))
		}
	}
	return checks
}

// ClusterPreflight is Preflight without the dry runs, if they are turned off or the EtcdCluster does not exist.
func (rc *Context) ClusterPreflight() *preflight.Checks {
	if rc.Cluster == nil {
		return &preflight.Checks{Reader: rc.Uncached}
	}
	if rc.Checkpoint.SkipAdmissionChecks {
		return rc.Preflight().WithoutDryRuns()
	}
	return rc.Preflight().For(rc.Cluster.GetAnnotations())
}

// CheckScaleDown tries the writes that stop and start all control planes in dry runs, and the write to the EtcdCluster
// that follows. A terminal error is a refusal.
func (rc *Context) CheckScaleDown(ctx context.Context) error {
	if rc.Cluster == nil {
		return nil
	}
	checks := rc.ClusterPreflight()
	if !rc.Checkpoint.Live() {
		// Replace stops only control planes that then stay stopped. The checks of a recreation cover the EtcdCluster.
		return checks.CheckScaling(ctx, rc.Scaler(), rc.ControlPlanes)
	}

	if err := checks.CheckScaleDown(ctx, rc.Scaler(), rc.ControlPlanes); err != nil {
		return err
	}
	return checks.CheckHistory(ctx, rc.Cluster)
}

// CheckAPIServer checks that a control plane would get a new API server. name is its namespace/name.
func (rc *Context) CheckAPIServer(ctx context.Context, name string) error {
	controlPlane, err := rc.Scaler().Get(ctx, name)
	if err != nil || controlPlane == nil {
		return err
	}
	return rc.ClusterPreflight().CheckAPIServer(ctx, controlPlane)
}

// ObserveScaleDownRefusal runs CheckScaleDown before the report is written, so that a dry run shows the refusal, and a
// refused restore ends early. The actions that stop control planes repeat the check.
func ObserveScaleDownRefusal(ctx context.Context, rc *Context) error {
	s := rc.State
	if !state.Reversible(s) || !s.Gates.Verified {
		return nil
	}
	// A dry run ends after its report, and needs the refusal again for its outcome.
	if s.Reported && !s.Checkpoint.DryRun {
		return nil
	}

	err := rc.CheckScaleDown(ctx)
	if retry := rc.Collect(nil, err); !preflight.IsInconclusive(err) {
		return retry
	}
	// A user who skips the dry runs must know whether the controller's own write would be refused too.
	return rc.Collect(nil, rc.ClusterPreflight().CheckHistory(ctx, rc.Cluster))
}
